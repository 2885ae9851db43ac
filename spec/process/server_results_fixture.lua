-- What server_results_spec.lua shares with its counterpart in spec/app.
local phub = require "phub"
local testing = require "phub.testing"

-- A message names the results of its callback.
local function setup(kind)
  local gen_server = phub.gen_server
  local RESULTS = {
    reason = function() return nil, "no funds", { missing = 5 } end,
    failure = function() return phub.call("h", "nobody", 1) end,
    late_refusal = function() return nil, gen_server.refusing "closed" end,
    refusal_after_reply = function() return 1, gen_server.refusing "closed" end,
    count = function() return ("a b"):gsub(" ", "-") end,
    word = function() return "done", "busy" end,
    error_after_reply = function() return 1, select(2, phub.call("h", "nobody", 1)) end,
    table = function() return nil, { n = 2 } end,
    error_table = function() return nil, { code = "no_funds" } end,
    empty_table = function() return nil, {} end,
    other_table = function() return true, { code = "new" } end,
    only_word = function() return "busy" end,
    only_false = function() return false end,
    only_number = function() return 7 end,
    published = function() return phub.topic.publish("news", 1) end,
    tag = function() return "noreply", { n = 3 } end,
    noreply = function() return gen_server.noreply, { n = 3 } end,
    counted_ok = function() return ("o k"):gsub(" ", "") end,
  }
  local box = {}
  function box.start(state) return gen_server.start_link(box, state) end
  function box.init(state) return state end
  function box.handle_call(state, name)
    if name == "get" then return state end
    return RESULTS[name]()
  end
  function box.handle_cast(_, name) return RESULTS[name]() end
  package.loaded.box = box
  assert(phub.start_link { hub_id = "h", storage = "postgresql://simulated/db" })
  function box.new(id, state)
    local spec = { id = id, start = { "box", "start", { state } }, durable = kind ~= "plain",
      exactly_once = kind == "exactly_once" }
    assert(assert(phub.start_child("h", spec, { awaitable = true })):await():format())
  end
end

-- Returns the reply, the error's fields and the state afterwards.
local function try(how, name, state)
  local id = how .. name .. type(state)
  package.loaded.box.new(id, state)
  local reply, err = phub[how]("h", id, name)
  local reason = err and err.code == "refused" and err.reason or nil
  local fields = err and { code = err.code, reason = reason, details = err.details }
  return { reply = reply, err = fields, state = phub.call("h", id, "get") }
end

local function describe_kind(kind)
  describe("a server that is " .. kind, function()
    local cluster
    before_each(function()
      cluster = testing.cluster { nodes = 1 }
      cluster[1]:run(setup, kind)
    end)
    after_each(function() cluster:close() end)

    local function seen(...) return cluster[1]:run(try, ...) end
    local function log() return tostring(cluster:log()) end
    local SAME = { n = 1 }

    it("refuses a call with nil and a reason, and keeps its table", function()
      local refused = { code = "refused", reason = "no funds", details = { missing = 5 } }
      assert.same({ err = refused, state = SAME }, seen("call", "reason", SAME))
      assert.same({ err = { code = "no_child" }, state = SAME }, seen("call", "failure", SAME))
      assert.same({ err = { code = "refused", reason = "closed" }, state = SAME }, seen("call", "late_refusal", SAME))
      assert.not_matches("warn:", log())
    end)

    it("lets only a table replace its table", function()
      assert.same({ state = { n = 2 } }, seen("call", "table", SAME))
      assert.same({ reply = "a-b", state = SAME }, seen("call", "count", SAME))
      for _, name in ipairs { "only_number", "published" } do assert.same(SAME, seen("cast", name, SAME).state) end
      assert.not_matches("warn:", log())
      assert.same({ reply = "done", state = SAME }, seen("call", "word", SAME))
      assert.same({ reply = 1, state = SAME }, seen("call", "error_after_reply", SAME))
      for _, name in ipairs { "only_word", "only_false" } do assert.same(SAME, seen("cast", name, SAME).state) end
      for _, text in ipairs { "call has returned a string", "call has returned an error", "cast has returned a string",
        "cast has returned false" } do
        assert.matches("handle_" .. text .. " in the place of a new state", log())
      end
    end)

    it("fails a call that returns nil and a table without any key of the state", function()
      local after = seen("call", "error_table", SAME)
      assert.equal("exit", after.err.code)
      assert.same(SAME, after.state)
      assert.matches("results_fixture.lua:%d+: handle_call has returned nil and a table .*gen_server.refusing", log())
    end)

    it("takes such a table after a reply, or if it or the state is empty", function()
      assert.same({ reply = true, state = { code = "new" } }, seen("call", "other_table", SAME))
      assert.same({ state = {} }, seen("call", "empty_table", SAME))
      assert.same({ state = { code = "no_funds" } }, seen("call", "error_table", {}))
    end)

    it("takes any new state if it has begun with another value", function()
      assert.same({ state = "no funds" }, seen("call", "reason", 0))
      assert.equal(7, seen("cast", "only_number", 0).state)
      assert.equal("ok", seen("cast", "counted_ok", "o k").state)
      assert.same({ err = { code = "refused", reason = "closed" }, state = 0 }, seen("call", "late_refusal", 0))
      assert.same({ state = { n = 2 } }, seen("call", "table", 0))
      assert.equal("busy", cluster[1]:run(function()
        phub.cast("h", "calltablenumber", "only_word")
        return phub.call("h", "calltablenumber", "get")
      end))
    end)

    it("fails a cast that returns gen_server.noreply before a state", function()
      seen("cast", "noreply", SAME)
      assert.matches('handle_cast has returned the tag "noreply" before its state', log())
    end)

    it("fails a callback whose results are certainly a mistake", function()
      assert.equal("exit", seen("call", "refusal_after_reply", SAME).err.code)
      assert.matches("results_fixture.lua:%d+: handle_call has returned gen_server.refusing after a reply", log())
      if kind ~= "plain" then
        local is_suspended = kind == "exactly_once" -- the callback has made a call
        assert.equal(not is_suspended and 0 or nil, seen("call", "failure", 0).state)
        assert.matches("handle_call has returned an error as its new state", log())
      end
      seen("cast", "tag", SAME)
      assert.matches('handle_cast has returned the tag "noreply" before its state', log())
    end)
  end)
end

return { describe_kind = describe_kind }
