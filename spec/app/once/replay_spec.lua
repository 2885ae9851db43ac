-- What a callback may do, by the table in "Writing callbacks", each with a crash before its commit; and replays on
-- changed code. rules_spec.lua has calls, casts, held sends and noreply, and stops_spec.lua has starts and stops.
-- quick: replays
local once = require "spec.support.once"
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

-- Runs `work` in child a, which is killed before its commit. In the replay, `work` gets true as its second argument.
local function replayed(work, code)
  local c = once.placed(function(callbacks)
    if code then code(callbacks) end
    function callbacks.work(state)
      work(state, once.node.commit)
      once.call("c", "add", 1)
      once.gate "commit"
    end
  end, { a = 2, b = 3, c = 3 })
  c:cast("a", "work")
  c:sleep(2000)
  c:crash "a"
  c:sleep(1)
  c:set("commit", true, 2)
  c:crash "a"
  c:sleep(5000)
  return c
end

local function suspension(c) return (c:why "a".suspended or {}).error end

describe("a replay on changed code", function()
  local function step(name, result)
    local function fn() return table.insert(once.node, result) or result end
    if name then return gen_server.step(name, fn) end
    return gen_server.step(fn)
  end

  for title, names in pairs { ["another name"] = { "charge", "check" }, ["no name"] = { "charge" } } do
    it("gives no result to a step that has " .. title .. " instead", function()
      local c <close> = replayed(function(_, is_new)
        if is_new then step(names[2], "checked") end
        step(names[1], "charged")
      end)
      assert.matches("entry 1 was .*step", suspension(c))
      assert.equal("charged", c[2]:run(function() return table.concat(once.node) end))
    end)
  end

  -- The first step is an effect, after which a step without a name is only logged.
  it("gives a named step the result of one that was recorded without a name", function()
    local c <close> = replayed(function(state, is_new)
      step("open", "opened")
      state.log = { step(is_new and "charge", is_new and "again" or "charged") }
    end)
    assert.same({ "charged" }, c:state "a".log)
  end)

  for name, take in pairs { reading = function() gen_server.step(os.time) end,
    query = function() require "phub.crypto".random(4) end } do
    it("gives a " .. name .. " no result of a step without a name", function()
      local c <close> = replayed(function(_, is_new)
        step("open", "opened")
        if is_new then take() end
        step(nil, "charged")
      end)
      assert.matches("entry 2 was a step", suspension(c))
      assert.equal("openedcharged", c[2]:run(function() return table.concat(once.node) end))
    end)
  end

  it("gives any step the result of one that 0.2.0 has recorded", function()
    local c <close> = replayed(function(state, is_new) state.log = { step(is_new and "charge", is_new or "first") } end,
      function()
        local record = core.once_record
        function core.once_record(pid, name, value)
          if name == "j1" and value then value = { kind = value.kind, id = value.id, outcome = value.outcome } end
          return record(pid, name, value)
        end
      end)
    assert.same({ "first" }, c:state "a".log)
  end)

  it("accepts a step for the time that went into an unsent cast", function()
    local c <close> = replayed(function(_, is_new)
      once.cast("b", "note", is_new and gen_server.step(os.time) or os.time())
    end)
    assert.same({ 1, 1 }, { #c:state "b".log, c:state "c".n })
  end)

  it("advises phub abandon for a time that went into a call", function()
    local c <close> = replayed(function() once.call("b", "note", os.time()) end)
    assert.matches("phub abandon", suspension(c))
  end)
end)

describe("through a crash, a callback", function()
  it("gets the sorted pairs in a module that has saved the function", function()
    local c <close> = replayed(function(state)
      for key in once.pairs { b = 1, a = 1, ab = 1, [2] = 1, [1.5] = 1, [true] = 1, [-1] = 1 } do
        table.insert(state.log, (gen_server.step("key", function() return key end)))
      end
    end, function() once.pairs = pairs end)
    assert.same({ true, -1, 1.5, 2, "a", "ab", "b" }, c:state "a".log)
  end)

  for kind, fields in pairs { exactly_once = {}, plain = { exactly_once = false, durable = false } } do
    it("keeps the order of its casts and sends to one " .. kind .. " child", function()
      local c <close> = replayed(function()
        for i = 1, 8, 2 do
          phub.send("h", once.spec("log", fields), tostring(i))
          phub.cast("h", once.spec("log", fields), { "note", tostring(i + 1) })
        end
      end)
      assert.equal("12345678", table.concat(c:state "log".log))
    end)
  end

  it("sets and cancels its timers with its commit", function()
    local c <close> = replayed(function()
      for _, name in ipairs { "ring", "cancelled" } do gen_server.timer(name, 10) end
      gen_server.cancel_timer "cancelled"
    end, function(code) function code.ring(state) state.n = state.n + 1 end end)
    assert.equal(1, c:state "a".n)
  end)

  it("gets the same results from cancel_timer, before and after its first call", function()
    local c <close> = replayed(function(state, is_new)
      for _ = 1, 2 do
        for _, name in ipairs { "x", "x", "y" } do
          gen_server.timer(name, 1000)
          process.sleep(is_new and 1 or 50 + 10 * #state.log)
          table.insert(state.log, gen_server.cancel_timer(name))
          table.insert(state.log, gen_server.cancel_timer(name))
        end
        once.call("b", "note", state.log)
      end
    end)
    assert.is_nil(suspension(c))
    local log = c:state "a".log
    assert.same(c:state "b".log[2], log)
    assert.same({ 12, false }, { #log, log[12] })
    for i = 3, #log, 2 do assert.is_true(log[i] < log[i - 2]) end
  end)

  it("gets the same results from process.cancel_timer, and the message of a timer that had fired", function()
    local c <close> = replayed(function(state, is_new)
      local results = {}
      for _ = 1, 2 do
        local early = process.send_after(50, process.self(), { "early" })
        local late = process.send_after(1000, process.self(), { "late" })
        process.sleep(is_new and 1 or 100)
        for _, timer in ipairs { early, late, late } do table.insert(results, process.cancel_timer(timer)) end
        once.call("b", "note", results)
      end
      state.results = results
    end)
    assert.is_nil(suspension(c))
    local state = c:state "a"
    assert.same(c:state "b".log[2], state.results)
    assert.same({ false, "number", false }, { state.results[4], type(state.results[5]), state.results[6] })
    assert.same({ { "early" }, { "early" } }, state.log)
  end)

  it("spawns, signals and sets send_after in each attempt", function()
    local c <close> = replayed(function(_, is_new)
      local witness = process.whereis "witness"
      process.spawn(process.send, witness, { "spawn", is_new })
      process.send_after(1, witness, { "later", is_new })
      process.kill(witness, is_new and "second" or "first")
    end, function()
      process.register("witness", process.spawn(function()
        process.trap_exit(true)
        for message in function() return process.receive() end do
          once.node[message[3] or message[1] .. (message[2] and 2 or 1)] = true
        end
      end))
    end)
    for _, name in ipairs { "spawn1", "spawn2", "later1", "later2", "first", "second" } do
      assert.is_true(c[2]:run(function() return once.node[name] end), name)
    end
  end)

  it("makes the calls of its coroutines once", function()
    local c <close> = replayed(function()
      local done = phub.future.new()
      coroutine.wrap(function() done:resolve((once.call("b", "add", 1))) end)()
      once.call("b", "add", done:await())
    end)
    assert.same({ 2, 1 }, { c:state "b".n, c:state "c".n })
  end)
end)

describe("the timers of a durable child", function()
  it("fire in the order of their due times after a failover", function()
    local c <close> = once.placed(function(code)
      function code.arm() for i = 1, 20 do gen_server.timer(tostring(i * 7 % 20), 1000 + i * 7 % 20 * 10) end end
      function once.handle_info(state, message) table.insert(state.log, tonumber(message[2])) end
    end)
    c:call("a", "arm")
    c[2]:pause()
    c:sleep(30000)
    local fired = c:state "a".log
    for i = 1, 20 do assert.equal(i - 1, fired[i]) end
  end)
end)

describe("the release of a receipt", function()
  it("rides with the target's next save, and is saved alone only if none follows", function()
    local c <close> = once.placed(function(code) function code.pay() once.call("b", "add", 1) end end)
    local function saved_receipts()
      local count = 0
      for _ in pairs(core.once_add_messages(phub.get_pid("h", "b"), {})) do count = count + 1 end
      return count
    end
    for _ = 1, 5 do
      c:call("a", "pay")
      c:sleep(4000)
      assert.equal(1, c[3]:run(saved_receipts))
    end
    c:sleep(10000)
    assert.equal(0, c[3]:run(saved_receipts))
  end)
end)
