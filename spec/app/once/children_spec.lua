-- exactly_once together with the rest of a child's life: starts, timers, deploys, sleep, ends and operators.
--
-- PHUB_SPEC_CALLERS=n: how many children call one child.
-- timeout: 600
local once = require "spec.support.once"
local core = require "phub.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local CALLERS = tonumber(os.getenv "PHUB_SPEC_CALLERS") or 1000
local FAILOVER_MS = 20000

local start = once.placed

local function error_of(c, id, ...)
  local _, err = c:call(id, ...)
  assert.equal("exit", err and err.code)
  return tostring(type(err.reason[2]) == "table" and err.reason[2].message or err.reason[2])
end

describe("the start of an exactly_once child", function()
  local function divergence(config) config.partition_tolerance_strategy = nil end
  local function try(fields) return phub.call("h", once.spec("a", fields), { "add", 1 }) end

  it("needs a quorum strategy (rule 1)", function()
    local c <close> = once.cluster(nil, { hub = divergence })
    local _, err = c[1]:run(try)
    assert.equal("incompatible_strategies", err and err.code)
    assert.matches("a quorum strategy or with PostgreSQL", err.message)
    _, err = c[1]:run(function() return phub.start_link { hub_id = "static", child_specs = { once.spec "a" } } end)
    assert.equal("incompatible_strategies", err and err.code)
  end)

  for name, has_quorum in pairs { ["refused without"] = false, ["allowed with"] = true } do
    it("is " .. name .. " the members' quorum strategy on an observer (rule 1)", function()
      local c <close> = once.cluster(nil, { hub = function(config)
        config.runs_children = not phub.node.self():find "^n3"
        if config.runs_children ~= has_quorum then divergence(config) end
      end })
      local reply, err = c[3]:run(try)
      assert.equal(has_quorum and 1 or "incompatible_strategies", reply or err.code)
    end)
  end

  it("is refused by the member if the observer that asks has met no member yet (rule 1)", function()
    local c <close> = once.cluster(nil, { nodes = 1, hub = function(config)
      config.runs_children = not phub.node.self():find "^n1"
      divergence(config)
    end })
    c[1]:run(function()
      local spec = once.spec "a"
      process.spawn(function()
        package.loaded.outcome = table.pack(phub.call("h", spec, { "add", 1 }, FAILOVER_MS))
      end)
    end)
    c:add()
    c:sleep(FAILOVER_MS)
    local reply, err = c[1]:run(function() return table.unpack(package.loaded.outcome, 1, 2) end)
    assert.is_nil(reply)
    assert.equal("start_failed", err.code)
    assert.matches("a quorum strategy or with PostgreSQL", tostring(err.reason))
  end)

  it("needs durable = true and a gen_server, and a restart cannot remove the field", function()
    local c <close> = start(function() function once.loop() return process.spawn_link(process.sleep, math.huge) end end,
      { b = 2 })
    assert.matches("needs durable = true", select(2, c[1]:run(try, { durable = false })).message)
    assert.matches("true or false", select(2, c[1]:run(try, { exactly_once = "yes" })).message)
    assert.matches("must be a gen_server", select(2, c[1]:run(try, { start = { "spec.support.once", "loop" } })).reason)
    local _, err = c[1]:run(phub.restart_child, "h", once.spec("b", { exactly_once = false }))
    assert.matches("cannot remove `exactly_once`", err.message)
  end)

  it("can be added to a durable child by a restart", function()
    local c <close> = start(function(code) function code.step() return gen_server.step("work", function() end) end end,
      { a = 2 }, nil, { exactly_once = false })
    c[1]:run(phub.call, "h", "a", { "add", 1 }, { key = "k" })
    assert.matches("exactly_once = true", error_of(c, "a", "step"))
    assert(c[1]:run(phub.restart_child, "h", once.spec "a"))
    assert.same({ 1 }, { c[1]:run(phub.call, "h", "a", { "add", 1 }, { key = "k" }) })
    assert.same({}, { c:call("a", "step") })
  end)
end)

describe("a callback of an exactly_once child", function()
  it("is told what to do instead of each misuse", function()
    local c <close> = start(function(code)
      function code.key() phub.call("h", "b", { "get" }, { key = "k" }) end
      function code.exit() process.exit "normal" end
      function code.stop() gen_server.stop { hub = "h", child = "b" } end
      function code.arguments() gen_server.step(math.random, 1, 6) end
      function code.timer()
        return gen_server.step("work", function() return select(2, pcall(gen_server.timer, "t", 1)).message end)
      end
      function code.hub() phub.call("nowhere", "b", { "get" }) end
      function code.nested()
        return gen_server.step("work", function() return select(2, pcall(gen_server.step, os.time)).message end)
      end
      function code.parallel()
        coroutine.wrap(function() once.call("b", "add", 1, 100) end)()
        local _, err = pcall(once.call, "b", "get")
        process.sleep(1000)
        return err.message
      end
    end)
    assert.matches("leave out the option key", error_of(c, "a", "key"))
    assert.matches("gen_server.stopping", error_of(c, "a", "exit"))
    assert.matches("or use stop_child", error_of(c, "a", "stop"))
    assert.matches("wrap the call in a function", error_of(c, "a", "arguments"))
    assert.matches("change it after the step", c:call("a", "timer"))
    assert.matches("start it on every node", error_of(c, "a", "hub"))
    assert.matches("call the function directly", c:call("a", "nested"))
    assert.matches("one after the other", c:call("a", "parallel"))
  end)

  it("gets errors that mean no effect", function()
    local c <close> = start(function(code)
      function code.init(id) assert(id ~= "broken", "it cannot start") end
      function code.bad_reply(state) state.n = 1 return print end
      function code.bad_state(state) state.n = print end
      function code.try()
        local codes = {}
        for i, case in ipairs {
          { "nobody", { "get" } }, { "a", { "get" } }, { once.spec "broken", { "get" } }, { "b", { print } },
          { once.spec("x", { colour = 1 }), { "get" } }, { once.spec("x", { restart = "never" }), { "get" } },
          { "b", { "bad_reply" } }, { "b", { "bad_state" } },
        } do codes[i] = select(2, phub.call("h", case[1], case[2])).code end
        assert(phub.cast("h", "nobody", { "get" }))
        return table.concat(codes, " ")
      end
    end)
    assert.equal("no_child calling_self start_failed not_serialisable invalid_child_spec invalid_child_spec exit exit",
      c:call("a", "try"))
    c:sleep(1000)
    assert.same({ 0, 1 }, { c:state "b".n, c:logged "drops a cast to nobody" })
    assert.is_nil(c:why "a".outbox)
  end)

  it("makes a failed call again if it has raised its error, and so recovers with the target", function()
    local c <close> = start(function(code)
      function code.picky(state) state.n = state.n + assert(once.node.fixed, "a bug") end
      function code.pay(state)
        once.call("b", "add", 10)
        local _, err = once.call("b", "picky")
        assert(not err, err)
        state.n = -1
      end
    end)
    c:cast("a", "pay")
    c:sleep(10000)
    assert.matches("failed with exit", c:why "a".suspended.journal[3])
    c:set("fixed", 1, 3)
    assert.same({ -1, 11 }, { c:state "a".n, c:state "b".n })
  end)

  it("gets the same refusal in a replay, if it has caught that", function()
    local c <close> = start(function(code)
      function code.try(state)
        state.log = { (pcall(phub.call, "h", "plain", { "add", 1 })), (pcall(phub.cast, "late", "b", { "add", 1 })) }
        once.call("b", "add", 1)
        once.gate "commit"
      end
    end)
    c:place({ plain = 3 }, { exactly_once = false })
    c:cast("a", "try")
    c:sleep(500)
    c[2]:run(function()
      process.spawn(function() process.sleep(assert(phub.start_link { hub_id = "late" }) and math.huge) end)
    end)
    c:crash("a")
    c:set("commit", true, 2)
    assert.same({ { false, false }, 1, 0 }, { c:state "a".log, c:state "b".n, c:state "plain".n })
  end)

  it("has saved the result of a step before it spawns a process", function()
    local c <close> = start(function(code)
      function code.pay()
        local key = gen_server.step("work", function() return tostring(math.random(1 << 40)) end)
        process.spawn(phub.call, "h", "b", { "add", 1 }, { key = key })
        once.gate "commit"
      end
    end)
    c:cast("a", "pay")
    c:sleep(500)
    c:set("commit", true, 2)
    c:crash("a")
    c:sleep(500)
    assert.equal(1, c:state "b".n)
  end)

  it("can stop a child that it has called", function()
    local c <close> = start(function(code)
      function code.close()
        once.call("b", "add", 1)
        return phub.stop_child("h", "b", { awaitable = true }):await().status
      end
    end)
    assert.equal("ok", c:call("a", "close"))
  end)

  it("passes the error of a late reply on to the caller", function()
    local c <close> = start(function(code)
      function code.ask() return select(2, once.call("b", "later")).code end
      function code.later(state)
        state.from = once.node.from
        gen_server.timer("answer", 100)
        return gen_server.noreply
      end
      function code.answer(state) state.log = { select(2, gen_server.reply(state.from, print)).code } end
    end)
    assert.same({ "not_serialisable", { "not_serialisable" } }, { c:call("a", "ask"), c:state "b".log })
    assert.equal("not_serialisable", select(2, c:call("b", "later")).code)
  end)

  it("gets the same error from a step in a replay, if it has caught that", function()
    local c <close> = start(function(code)
      function code.try(state)
        local _, err = pcall(gen_server.step, "work", function() return assert(once.node.commit and "up", "down") end)
        once.call("b", "note", err)
        once.gate "commit"
        state.log = { gen_server.step("work", function() return nil, "two", nil end) }
      end
    end)
    c:cast("a", "try")
    c:sleep(500)
    c:set("commit", true, 2)
    c:crash("a")
    assert.same({ nil, "two" }, c:state "a".log)
    assert.matches("down$", table.concat(c:state "b".log, "+"))
  end)

  for _, every in ipairs { false, true } do
    it("runs once for a timer's tick that a crash interrupts, every = " .. tostring(every), function()
      local c <close> = start(function(code)
        function code.arm() gen_server.timer("tick", 100000, { every = every }) end
        function code.tick(state)
          state.n = state.n + 1
          once.call("b", "add", 1)
          once.gate "commit"
        end
      end)
      c:call("a", "arm")
      c:sleep(101000)
      c:set("commit", true, 1, 3)
      c[2]:kill()
      c:sleep(FAILOVER_MS)
      assert.same({ 1, 1 }, { c:state "a".n, c:state "b".n })
      c:sleep(100000)
      assert.equal(every and 2 or 1, c:state "b".n)
    end)
  end

  it("is completed although its caller has got an error from the crash", function()
    local c <close> = start(function(code)
      function code.pay(state) state.n = -once.call("b", "add", 1, 1000) end
    end)
    assert.equal("timeout", select(2, c[1]:run(phub.call, "h", "a", { "pay" }, 500)).code)
    c[2]:kill()
    c:sleep(FAILOVER_MS)
    assert.same({ -1, 1 }, { c:state "a".n, c:state "b".n })
  end)

  it("is completed after a crash, whatever `restart` says", function()
    local c <close> = start(function(code)
      function code.pay(state) state.n = -once.call("b", "add", 1, 1000) end
    end, nil, nil, { restart = "temporary" })
    c:cast("a", "pay")
    c:sleep(500)
    c:crash("a")
    assert.same({ -1, 1 }, { c:state "a".n, c:state "b".n })
  end)

  it("is replayed on a state that went through the handover callbacks and a migration", function()
    local c <close> = start(function(code)
      function once.prepare_handover_state(state) return { saved = state.n } end
      function once.alter_handover_state(state, saved) state.n, state.file = saved.saved, io.stderr end
      function once.migrate_state(saved) return { saved = saved.saved * 10 } end
      function code.n(state) return state.n end
      function code.pay(state)
        state.n = state.n - 1
        once.call("b", "add", 1)
        once.gate "commit"
      end
    end)
    c:call("a", "add", 5)
    c:cast("a", "pay")
    c:sleep(500)
    c[2]:run(function() once.state_version = 2 end)
    c:crash("a")
    c:set("commit", true, 2)
    assert.same({ 49, 1 }, { c:call("a", "n"), (c:call("b", "n")) })
  end)

  it("cannot fill the outbox without limit", function()
    local c <close> = start(function(code)
      function code.block() once.gate "open" end
      function code.send(_, n, size) for _ = 1, n do once.cast("b", "add", 1, nil, ("x"):rep(size)) end end
    end, { a = 2, b = 3, big = 2 })
    c:cast("b", "block")
    c:call("a", "send", 10000, 0)
    c:call("big", "send", 16, 1 << 20)
    assert.matches("the outbox is full with 10000 casts", select(2, c:call("a", "send", 1, 0)).message)
    assert.matches("the outbox is full with 16 casts", select(2, c:call("big", "send", 1, 0)).message)
    c:set("open", true, 3)
    repeat c:sleep(5000) until not c:why "a".outbox
    c:call("a", "send", 1, 0)
    c:sleep(100)
    assert.equal(10017, c:state "b".n)
  end)
end)

describe("a node that leaves", function()
  local function code(callbacks)
    function callbacks.pay(state, ms)
      state.began_on = phub.node.self()
      once.call("b", "add", 1)
      process.sleep(ms)
    end
  end

  for name, handover in pairs { ["cold_swap"] = false, ["hot_swap with handover"] = true } do
    local options = { hub = function(config)
      config.migration_strategy = handover and phub.strategy.migration.hot_swap { handover = true } or nil
    end }

    it("lets a running callback finish, with " .. name, function()
      local c <close> = start(code, nil, options)
      c:cast("a", "pay", 4000)
      c:sleep(100)
      c[2]:stop()
      assert.same({ c[2].name, 1 }, { c:state "a".began_on, c:state "b".n })
    end)

    it("waits no longer than `shutdown` for it, with " .. name, function()
      local c <close> = start(code, nil, options, { shutdown = 1000 })
      c:cast("a", "pay", 4000)
      c:sleep(100)
      c[2]:stop()
      assert.are_not.equal(c[2].name, assert(c:state "a".began_on))
      assert.equal(1, c:state "b".n)
    end)
  end

  it("lets a callback finish its calls to other children as the last one", function()
    local c <close> = start(function(callbacks)
      function callbacks.pay(_, ms)
        process.sleep(ms)
        core.log("warn", "has paid " .. once.call("b", "add", 1))
      end
    end, { a = 1, b = 1, slow = 1 }, { nodes = 1 })
    c:cast("a", "pay", 1000)
    c:cast("slow", "pay", 7000)
    c:sleep(100)
    c[1]:stop()
    assert.same({ 1, 0 }, { c:logged "has paid 1", c:logged "has paid 2" })
  end)

  it("drops no cast as the last one", function()
    local folders = require "spec.support.folders"
    local folder = folders.new()
    finally(folders.remove)
    local c <close> = start(function(callbacks)
      function callbacks.send() for _ = 1, 100 do phub.cast("h", "b", { "add", 1, 200 }) end end
    end, { a = 1, b = 1 }, { nodes = 1, hub = function(config) config.storage = folder end })
    c:call("a", "send")
    c[1]:stop()
    c[1]:start()
    c:sleep(60000)
    assert.equal(100, c:state "b".n)
  end)
end)

describe("an exactly_once child that has ended", function()
  local function code(callbacks)
    function callbacks.init(id) if id == "a" then gen_server.timer("rung", 5000) end end
    function callbacks.rung(state) table.insert(state.log, "rung") end
    function callbacks.terminate(state, reason) table.insert(once.node, state.n .. " " .. tostring(reason)) end
    function callbacks.block() once.gate "open" end
    function callbacks.send() once.cast("a", "add", 10) end
    function callbacks.close()
      once.cast("b", "add", 1)
      gen_server.timer("unknown", 1000)
      return gen_server.stopping("normal", true)
    end
  end

  for _, crashes in ipairs { false, true } do
    it("gets a fresh state from a message with a spec" .. (crashes and ", also after a crash" or ""), function()
      local c <close> = start(code)
      c:call("a", "add", 7)
      c:cast("b", "block")
      c:call("a", "close")
      assert.same({ "7 normal" }, c[2]:run(function() return { table.unpack(once.node) } end))
      if crashes then c:crash("a") end
      c:sleep(10000)
      assert.matches("has ended", (select(2, c:why "a")))
      assert.equal(1, c[1]:run(once.call, "a", "add", 1))
      c:crash("a")
      c:set("open", true, 3)
      c:sleep(10000)
      assert.same({ { id = "a", n = 1, log = { "rung" } }, 1 }, { c:state "a", c:state "b".n })
    end)
  end

  it("is replayed on the state that `init` has given it anew", function()
    local c <close> = start(function(callbacks)
      code(callbacks)
      function once.init() return { n = 0, log = {}, born = process.now() } end
      function callbacks.report(state)
        once.call("c", "note", state.born)
        once.gate "commit"
      end
    end, { a = 2, b = 3, c = 3 })
    c:cast("b", "block")
    c:call("a", "close")
    c[1]:run(once.cast, "a", "report")
    c:sleep(500)
    c:crash("a")
    c:set("commit", true, 2)
    assert.same({ c:state "a".born }, c:state "c".log)
  end)

  it("tells a caller that it has ended without a reply", function()
    local c <close> = start(function(callbacks)
      code(callbacks)
      function callbacks.leave()
        once.cast("b", "add", 1)
        return gen_server.stopping "normal"
      end
    end)
    c:cast("b", "block")
    local _, err = c:call("a", "leave")
    assert.same({ "exit", "normal" }, { err.code, err.reason })
  end)

  it("is gone with its reply if nothing needs it, and restarts with its state if it is permanent", function()
    local c <close> = start(function(callbacks)
      function callbacks.close() return gen_server.stopping("normal", true) end
    end, { a = 2 })
    c:place({ b = 2 }, { restart = "permanent" })
    c:call("b", "add", 1)
    assert.same({ true, true }, { c:call("a", "close"), (c:call("b", "close")) })
    assert.is_nil(c[2]:run(phub.child_lookup, "h", "a"))
    assert.equal(1, c:state "b".n)
  end)
end)

describe("an exactly_once child with sleep_after", function()
  local function is_asleep(c, id)
    return select(4, c[1]:run(phub.child_lookup, "h", id, { with_metadata = true })) == "asleep"
  end

  it("sleeps only without a journal, an outbox and receipts, and is woken by calls and stops", function()
    local c <close> = start(function(code)
      function code.picky() assert(once.node.fixed) end
      function code.send() once.cast("b", "picky") end
      function code.pay()
        once.call("d", "add", 1)
        assert(once.node.fixed)
      end
    end, { a = 2, b = 3, c = 2, d = 3 }, nil, { sleep_after = 1000 })
    c:sleep(5000)
    assert.is_true(is_asleep(c, "d"))
    c:cast("a", "send")
    c:cast("c", "pay")
    c:sleep(100000)
    for _, id in ipairs { "a", "c" } do assert.is_false(is_asleep(c, id), id) end
    c:set("fixed", true, 2, 3)
    c:sleep(60000)
    for _, id in ipairs { "a", "b", "c", "d" } do assert.is_true(is_asleep(c, id), id) end
    assert.equal("ok", c[1]:run(function() return phub.stop_child("h", "a", { awaitable = true }):await().status end))
    assert.equal(1, c:state "d".n)
  end)
end)

describe("an operator", function()
  local function code(callbacks)
    function callbacks.pay(state)
      state.n = -1
      once.call("b", "add", 1)
      once.cast("b", "add", 100)
      error "a bug"
    end
    function callbacks.ask(state) state.log = { select(2, once.call("a", "pay")).code } end
    function callbacks.arm() gen_server.timer("fail", 1) end
    function callbacks.fail() error "a bug" end
    function callbacks.send()
      once.cast("b", "fail")
      once.cast("b", "add", 1)
    end
  end

  local function gauges(c)
    return c[2]:run(function() return { require "phub.app.operator.stuck".count() } end)
  end

  it("sees a suspended callback, and abandons it", function()
    local c <close> = start(code, { a = 2, b = 3, caller = 1 })
    c:cast("caller", "ask")
    c:sleep(5000)
    assert.matches('is suspended after 3 attempts: .*a bug; .* 1%. a call to b with %["add",1]: 1; .*phub abandon',
      (select(2, c:why "a")))
    assert.same({ 1, 0 }, gauges(c))
    assert.matches("a bug", c:abandon("a").suspended.error)
    assert.same({ 0, 1, { "abandoned" } }, { c:state "a".n, c:state "b".n, c:state "caller".log })
    assert.same({ 0, 0 }, gauges(c))
    assert.equal(1, c:logged "abandons its suspended callback")
    assert.equal("not_found", select(2, c:abandon("a")).code)
  end)

  it("cannot replace the state under a journal, or that of a child that has ended", function()
    local c <close> = start(function(callbacks)
      code(callbacks)
      function callbacks.close() return gen_server.stopping("normal", true) end
    end)
    local function replace(id)
      return c[1]:run(function()
        local change = { packed = core.once_pack({ n = 77, log = {} }, "state") }
        return require "phub.hub.states".replace("h", id, change, 5000)
      end)
    end
    c:cast("a", "pay")
    c:sleep(500)
    assert.matches("phub abandon", select(2, replace "a").message)
    assert(c:abandon("a"))
    assert.same({ true, 77 }, { replace "a", c:state "a".n })
    c[1]:run(phub.call, "h", "b", { "close" }, { key = "k" })
    assert.matches("has ended", select(2, replace "b").message)
  end)

  it("abandons the callback of a timer, which does not fire again", function()
    local c <close> = start(code)
    c:call("a", "arm")
    c:sleep(5000)
    assert(c:abandon("a"))
    c:crash("a")
    c:sleep(5000)
    assert.is_nil(c:why "a".suspended)
  end)

  it("sees a failing cast, and abandons it", function()
    local c <close> = start(code)
    c:call("a", "send")
    c:sleep(5000)
    assert.matches('retries a cast to b of hub h with %["fail"].*a bug', (select(2, c:why "a")))
    assert.same({ 0, 1 }, gauges(c))
    assert.equal("b", c:abandon("a").failing_casts[1].child)
    c:crash("a")
    c:sleep(1000)
    assert.same({ 1, { 0, 0 } }, { c:state "b".n, gauges(c) })
  end)
end)

describe("a child that many others have called once each", function()
  it(("holds no record of %d callers"):format(CALLERS), function()
    local c <close> = start(function(code)
      function code.visit()
        once.call("b", "add", 1)
        return gen_server.stopping("normal", true)
      end
    end, { b = 2 })
    for first = 1, CALLERS, 200 do
      c[1]:run(function()
        local me = process.self()
        for i = first, first + 199 do
          process.spawn(function() process.send(me, assert(once.call("v" .. i, "visit"))) end)
        end
        for _ = 1, 200 do process.receive() end
      end)
    end
    c:sleep(3000)
    assert.is_nil(c:why "b".receipts)
    c[2]:kill() -- the next instance has what was saved
    c:sleep(FAILOVER_MS)
    assert.equal((CALLERS + 199) // 200 * 200, c:state "b".n)
    assert.same({}, (c:why "b"))
  end)
end)
