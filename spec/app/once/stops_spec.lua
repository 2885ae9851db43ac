-- Stops of exactly_once children, and the starts and stops that their callbacks make.
local once = require "spec.support.once"
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local FAILOVER_MS = 20000
local AWAITED = { awaitable = true, timeout = 60000 }

local function begin_stop(c, id)
  c[1]:run(function() once.node.stop = phub.stop_child("h", id, AWAITED) end)
  c:sleep(1500)
end

local function stop_status(c) return c[1]:run(function() return once.node.stop:await().status end) end

local function next_spec() return once.spec("a", { start = { "spec.support.once", "start", { "next" } } }) end

local function lingering(code)
  function code.init(id) table.insert(once.node, id) end
  function code.block() once.gate "open" end
  function code.pay() once.cast("b", "add", 1) end
  function code.relay(_, how) phub[how]("h", next_spec(), { "add", 1 }, { metadata = { tag = "next" } }) end
end

for storage, options in pairs(once.storages) do
  describe("with " .. storage .. ", a stop of an exactly_once child", function()
    local function start_lingering()
      local c = once.placed(lingering, { a = 2, b = 3, sender = 1 }, options)
      c:cast("b", "block")
      c[1]:run(phub.call, "h", "a", { "add", 7 }, { key = "k" })
      c:call("a", "pay")
      begin_stop(c, "a")
      return c
    end

    for name, send in pairs {
      ["a call"] = function() once.code.relay(nil, "call") end,
      ["a cast"] = function() once.code.relay(nil, "cast") end,
      ["a call with a key"] = function()
        phub.call("h", next_spec(), { "add", 1 }, { key = "new", metadata = { tag = "next" } })
      end,
      ["a child's call"] = function() once.call("sender", "relay", "call") end,
      ["a child's cast"] = function() once.call("sender", "relay", "cast") end,
    } do
      it("succeeds when " .. name .. " starts the next child, which inherits the outbox and no key", function()
        local c <close> = start_lingering()
        assert.equal("no_child", select(2, c:call("a", "get")).code)
        c[1]:run(send)
        assert.equal("ok", stop_status(c))
        c:sleep(1000)
        assert.same({ id = "next", n = 1, log = {} }, c:state "a")
        assert.same({ tag = "next" }, (select(3, c[1]:run(phub.child_lookup, "h", "a", { with_metadata = true }))))
        local inits = ""
        for _, node in ipairs(c) do inits = inits .. node:run(function() return table.concat(once.node) end) end
        assert.equal(1, select(2, inits:gsub("next", "")))
        c:crash "a"
        assert.equal(8, c[1]:run(phub.call, "h", "a", { "add", 7 }, { key = "k" }))
        c:set("open", true, 3)
        c:sleep(1000)
        assert.same({ "next", 1 }, { c:state "a".id, c:state "b".n })
      end)
    end

    it("delivers a cast once if its reply comes while the next child takes over", function()
      local BUSY_MS = 200
      for ms = 0, 40, 4 do
        local c <close> = once.placed(lingering, nil, options)
        c:set_delays { network = 1, sync = 10 }
        c[1]:run(function()
          local idle_at = process.now() + BUSY_MS
          for i = 1, 100 do -- lookups get between two writes to the database
            process.spawn(function()
              process.sleep(BUSY_MS + i)
              phub.call("h", "absent " .. i, { "get" })
            end)
          end
          assert(once.cast("b", "add", 0, BUSY_MS))
          once.call("a", "pay")
          phub.stop_child("h", "a")
          process.sleep(idle_at + ms - process.now())
          phub.call("h", next_spec(), { "get" }) -- fails if the stop is over while it waits
        end)
        c:sleep(10000)
        assert.same({ ms = ms, n = 1 }, { ms = ms, n = c:state "b".n })
      end
    end)

    it("finishes if the target of its cast sends it a call and a cast with a spec without exactly_once", function()
      local c <close> = once.placed(function(code)
        lingering(code)
        function code.block(state)
          once.gate "open"
          local plain = once.spec("a", { exactly_once = false })
          state.log = { select(2, phub.call("h", plain, { "add", 10 })).code }
          phub.cast("h", plain, { "add", 1 })
        end
      end, nil, options)
      c:cast("b", "block")
      c:call("a", "pay")
      begin_stop(c, "a")
      c:set("open", true, 3)
      assert.equal("ok", stop_status(c))
      c:sleep(5000)
      assert.same({ { id = "b", n = 1, log = { "no_child" } }, 1 }, { c:state "b", c:state "a".n })
    end)

    local function plain_casts(code)
      lingering(code)
      function code.tell(_, id, calls)
        once.gate "tell"
        for i = 1, 3 do phub.cast("h", once.spec(id, { exactly_once = false }), { "append", i }) end
        if calls then phub.call("h", id, { "get" }) end
      end
      function code.append(state, digit) state.n = 10 * state.n + digit end
    end

    for name, targets in pairs { ["its own id"] = { a = "a" }, ["a stopped cycle"] = { a = "b", b = "a" } } do
      it("finishes, and then delivers casts with a spec without exactly_once to " .. name, function()
        local c <close> = once.placed(plain_casts, nil, options)
        for id, target in pairs(targets) do c:cast(id, "tell", target) end
        for id in pairs(targets) do begin_stop(c, id) end
        c:set("tell", true, 2, 3)
        assert.equal("ok", stop_status(c))
        c:sleep(5000)
        for id in pairs(targets) do assert.equal(123, c:state(id).n) end
      end)
    end

    it("finishes if the target of its cast has a call behind such casts", function()
      local c <close> = once.placed(plain_casts, nil, options)
      c:cast("b", "tell", "a", true)
      c:call("a", "pay")
      begin_stop(c, "a")
      c:set("tell", true, 3)
      assert.equal("ok", stop_status(c))
      c:sleep(5000)
      assert.same({ 123, 1 }, { c:state "a".n, c:state "b".n })
    end)

    it("logs such casts if it takes too long for them", function()
      local c <close> = once.placed(plain_casts, nil, options)
      c:cast("b", "block")
      c:call("a", "pay")
      c:cast("a", "tell", "a")
      begin_stop(c, "a")
      c:set("tell", true, 2)
      c:sleep(65000)
      assert.equal(3, c:logged "drops a cast to a")
    end)

    it("loses no cast and ends no later child if its node dies while the next child starts", function()
      for delay = 0, 70, 10 do
        local c <close> = start_lingering()
        c:slow(5, 5)
        c[1]:run(function()
          process.spawn(phub.call, "h", next_spec(), { "add", 1 }, { key = "new", timeout = 60000 })
        end)
        c:sleep(delay)
        c[2]:kill()
        c:sleep(FAILOVER_MS)
        c:set("open", true, 1, 3)
        c:sleep(1000)
        assert.same({ "ok", "next", 1, 1 }, { stop_status(c), c:state "a".id, c:state "a".n, c:state "b".n }, delay)
      end
    end)

    it("goes on if a message's spec is invalid, or could not inherit the outbox", function()
      local c <close> = start_lingering()
      local function try(fields) return select(2, c[1]:run(phub.call, "h", once.spec("a", fields), { "get" })).code end
      assert.same({ "invalid_child_spec", "no_child" }, { try { restart = "never" }, try { exactly_once = false } })
      c:set("open", true, 3)
      assert.same({ "ok", 1 }, { stop_status(c), c:state "b".n })
    end)

    it("finishes although the child casts to its own spec", function()
      local c <close> = once.placed(function(code)
        function code.work(state)
          process.sleep(100)
          if state.n > 0 then once.cast("a", "work") end
        end
      end, { a = 2 }, options)
      c:call("a", "add", 1)
      c:call("a", "work")
      begin_stop(c, "a")
      assert.same({ "ok", 0 }, { stop_status(c), c:state "a".n })
    end)

    it("finishes while a caller's callback goes on for long", function()
      local c <close> = once.placed(function(code)
        function code.slow() once.gate(once.call("b", "add", 1) and "never") end
      end, nil, options)
      c:cast("a", "slow")
      c:sleep(500)
      begin_stop(c, "b")
      assert.equal("ok", stop_status(c))
    end)

    it("finishes if the child cannot start, unless it has casts to deliver", function()
      local c <close> = once.placed(function(code)
        lingering(code)
        function code.init() assert(not once.node.broken) end
      end, { a = 2, b = 3, idle = 2 }, options)
      c:cast("b", "block")
      c:call("a", "pay")
      c:set("broken", true, 1, 2, 3)
      for id, status in pairs { idle = "ok", a = "error" } do
        c:crash(id)
        begin_stop(c, id)
        assert.equal(status, stop_status(c), id)
      end
    end)

    it("logs the casts that it drops because no node has the module", function()
      local c <close> = once.placed(lingering, { b = 3 }, options)
      c[2]:run(function() package.loaded.rare = once end)
      c:cast("b", "block")
      c[2]:run(phub.call, "h", once.spec("a", { start = { "rare", "start" } }), { "pay" })
      c[2]:stop()
      c:sleep(FAILOVER_MS)
      begin_stop(c, "a")
      assert.same({ "ok", 1 }, { stop_status(c), c:logged "drops 1 committed casts" })
    end)
  end)

  describe("with " .. storage .. ", a replay", function()
    local function replay(c)
      c:crash "a"
      c:set("commit", true, 2)
      c:sleep(3000)
      assert.is_nil(c:why "a".suspended)
      return c:state "a".log
    end

    for kind, fields in pairs { exactly_once = {}, plain = { exactly_once = false, durable = false } } do
      for _, is_saved in ipairs { false, true } do
        it(("does not stop the next %s child, %s a saved result"):format(kind, is_saved and "with" or "without"),
          function()
            local c <close> = once.placed(function(code)
              function code.close(state)
                local result = phub.stop_children("h", { "b", "absent" }, AWAITED):await()
                state.log = { result.stopped[1].id, result.errors[1].reason }
                if is_saved then gen_server.step("save", function() end) end
                once.gate "commit"
              end
            end, { a = 2 }, options)
            c:place({ b = 3 }, fields)
            c:call("b", "add", 10)
            c:cast("a", "close")
            c:sleep(3000)
            for _, id in ipairs { "b", "absent" } do c[1]:run(phub.call, "h", once.spec(id, fields), { "add", 1 }) end
            assert.same({ "b", "not_found" }, replay(c))
            assert.same({ 1, 1 }, { c:state "b".n, c:state "absent".n })
          end)
      end
    end

    it("gets the results of its starts, and starts no child again that it has stopped", function()
      local c <close> = once.placed(function(code)
        function code.open(state)
          state.log[1] = phub.start_child("h", once.spec "brief")
          state.log[2] = phub.stop_child("h", "brief", AWAITED):await().status
          state.log[3] = select(2, phub.start_child("h", once.spec "b")).code
          state.log[4] = phub.start_child("h", once.spec "new", { async_wait = true }):await().id
          once.gate "commit"
        end
      end, nil, options)
      c:cast("a", "open")
      c:sleep(3000)
      assert.same({ "start_initiated", "ok", "already_started", "new" }, replay(c))
      assert.equal("no_child", select(2, c:call("brief", "get")).code)
    end)

    it("misses a result as often as the first attempt did", function()
      local c <close> = once.placed(function(code)
        function code.init(id) if id == "slow" then process.sleep(1000) end end
        function code.open(state)
          local start = phub.start_child("h", once.spec "slow", AWAITED)
          state.log = { start:is_done(), select(2, start:await(10)).code,
            select(2, phub.future.all({ start }, 10)).code, start:await().status }
          once.call("b", "note", state.log)
          once.gate "commit"
        end
      end, nil, options)
      c:cast("a", "open")
      c:sleep(3000)
      assert.same({ false, "timeout", "timeout", "ok" }, replay(c))
    end)
  end)
end

describe("a callback that fails after a start", function()
  local function code(callbacks)
    function callbacks.init(id) assert(id ~= "new" or once.node.fixed, "not yet") end
    function callbacks.open(state, pays)
      if pays then once.call("b", "add", 1) end
      state.log = { assert(phub.start_child("h", once.spec "new", { async_wait = true }):await()).id }
    end
    function callbacks.fire() phub.start_child("h", once.spec "new") end
  end

  it("is rolled back, or else makes the failed start again", function()
    local c <close> = once.placed(code)
    assert.is_true(select(2, c:call("a", "open")).rolled_back)
    assert.is_true(select(2, c:call("a", "open", true)).suspended)
    assert.matches("a start of new: failed", c:why "a".suspended.journal[3])
    c:set("fixed", true, 1, 2, 3)
    assert.same({ { "new" }, 1 }, { c:state "a".log, c:state "b".n })
  end)

  it("has the failure logged if it does not wait for the result", function()
    local c <close> = once.placed(code)
    c:call("a", "fire")
    c:sleep(1000)
    assert.equal(1, c:logged "a start of new that has failed")
  end)
end)

describe("a journal that 0.2.0 has begun", function()
  it("has no entries for starts and stops, also in its replay", function()
    local c <close> = once.placed(function(code)
      require "spec.app.support.old_rules".follow(2)
      function code.open()
        phub.start_child("h", once.spec "new")
        once.call("b", "add", 1)
        assert(once.node.commit)
      end
    end)
    c:call("a", "open")
    assert.equal(2, #c:why "a".suspended.journal)
    c:set("commit", true, 2)
    assert.same({ 0, 1 }, { c:state "a".n, c:state "b".n })
  end)
end)

describe("a receipt for a sender whose hub runs only on other nodes", function()
  it("is dropped although its release was lost", function()
    local c <close> = once.placed(lingering, { b = 3 }, once.storages.PostgreSQL)
    c[1]:run(function()
      function core.server_cast() end
      assert(phub.start_link { hub_id = "other", storage = "postgresql://simulated" })
      phub.call("other", once.spec "a", { "pay" })
    end)
    c:sleep(500)
    assert.equal(1, c:why "b".receipts)
    begin_stop(c, "b")
    assert.equal("ok", stop_status(c))
  end)
end)

describe("a program that is no node", function()
  it("passes the outbox of a stopped child on as well", function()
    lingering(once.code)
    local hub = assert(phub.start_link { hub_id = "h" })
    finally(function() hub:stop() end)
    once.cast("b", "block")
    once.call("a", "pay")
    local stop = hub:stop_child("a", AWAITED)
    repeat until not hub:call("a", { "get" })
    assert.same({ "next", "ok" }, { hub:call(next_spec(), { "get" }).id, stop:await().status })
    once.node.open = true
    assert.same({ "ok", 1 }, { hub:stop_child("a", AWAITED):await().status, once.call("b", "get").n })
  end)
end)

describe("a message from a callback to another hub", function()
  for _, kind in ipairs { "cast", "call" } do
    local function start()
      return once.cluster(function(code)
        function code.pay()
          process.sleep(1000)
          return assert(phub[kind]("other", once.spec "b", { "add", 1 })) and "paid"
        end
      end, { hub = function() return { hub_id = "other", storage = "postgresql://simulated" } end })
    end

    local function pay(c, timeout) return c[1]:run(phub.call, "h", "a", { "pay" }, { key = "k", timeout = timeout }) end

    it("is delivered if that hub stops first as the node leaves: " .. kind, function()
      local c <close> = start()
      c:place { a = 2 }
      pay(c, 100)
      c[2]:stop()
      assert.same({ "paid" }, { pay(c, 60000) })
      c:sleep(1000)
      assert.equal(1, c[1]:run(phub.call, "other", "b", { "get" }).n)
    end)

    it("is refused on a node that stays without that hub: " .. kind, function()
      local c <close> = start()
      c:place { a = 2 }
      c[2]:run(phub.stop, "other")
      assert.matches("hub other does not run on this node", tostring(select(2, pay(c, 60000))))
    end)
  end
end)
