-- A message whose spec has exactly_once, for a child that runs without it.
local once = require "spec.support.once"
local phub = require "phub"

local REMEDY = "Restart the children with the new spec, as restart_child does, and then deploy their callers"
local WARNING = "runs without exactly_once, but gets a message whose spec has it"

local function code(callbacks)
  function callbacks.charge(_, id) return once.call(id, "add", 10) end
  function callbacks.tip(_, id) return once.cast(id, "add", 1) end
end

local function add(id, options) return phub.call("h", once.spec(id), { "add", 10 }, options) end

local function assert_refused(id, reply, err)
  assert.is_nil(reply)
  assert.same({ "invalid_child_spec", "exactly_once" }, { err.code, err.key })
  assert.matches(("child %s runs without it. %s"):format(id, REMEDY), err.message, 1, true)
end

for kind, fields in pairs {
  durable = { exactly_once = false },
  plain = { exactly_once = false, durable = false },
} do
  describe("a " .. kind .. " child", function()
    local function start()
      local c = once.placed(code, { order = 1 })
      c:place({ near = 1, far = 2 }, fields)
      return c
    end

    it("gets no call with that spec, until a restart has given it the field", function()
      local c <close> = start()
      for _, id in ipairs { "near", "far" } do
        assert_refused(id, c[1]:run(add, id))
        assert_refused(id, c[1]:run(add, id, { key = "k" }))
        assert.equal(0, c:state(id).n)
        assert(c[1]:run(phub.restart_child, "h", once.spec(id)))
        assert.equal(10, c[1]:run(add, id, { key = "k" }))
        assert.equal(20, c:call("order", "charge", id))
      end
    end)

    it("fails the callback that makes such a call", function()
      local c <close> = start()
      local _, err = c:call("order", "charge", "far")
      assert.is_true(err.rolled_back)
      assert_refused("far", nil, err.reason[2])
    end)

    it("gets casts with that spec, of which the first is logged", function()
      local c <close> = start()
      assert(c:call("order", "tip", "far"))
      c:sleep(1000)
      assert.equal(1, c:logged(WARNING))
      for _, id in ipairs { "near", "far" } do assert(c[1]:run(once.cast, id, "add", 1)) end
      c:sleep(1000)
      assert.same({ 1, 2 }, { c:state "near".n, c:state "far".n })
      assert.equal(1, c:logged(WARNING))
    end)

    it("is followed by a child of that spec after a stop", function()
      local c <close> = start()
      assert.equal(11, c[1]:run(function()
        phub.stop_child("h", "far")
        _G.assert(once.cast("far", "add", 1))
        return add "far"
      end))
      assert.equal(0, c:logged(WARNING))
    end)
  end)
end

for storage, options in pairs(once.storages) do
  describe("a sleeper in " .. storage, function()
    it("gets no such call either, from outside or from a callback", function()
      local c <close> = once.placed(code, { order = 1 }, options)
      c:place({ a = 2, b = 2 }, { exactly_once = false, sleep_after = 1000 })
      c:sleep(20000)
      assert_refused("a", c[1]:run(add, "a", { key = "k" }))
      assert_refused("b", nil, select(2, c:call("order", "charge", "b")).reason[2])
      c:sleep(20000)
      assert(c[1]:run(phub.restart_child, "h", once.spec "a"))
      assert.same({ 10, 0 }, { c[1]:run(add, "a"), c:state "b".n })
    end)
  end)
end
