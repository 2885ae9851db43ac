-- Callbacks that fail: which are rolled back, what that costs, and how the suspended ones get out.
local once = require "spec.support.once"
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local function keyed(c, ...) return c[1]:run(phub.call, "h", "a", { ... }, { key = "k", timeout = 100000 }) end

local function notes(c, node) return c[node]:run(function() return { table.unpack(once.node) } end) end

describe("a callback that fails after", function()
  local function fail_after(action)
    return once.placed(function(code)
      function code.try(state)
        state.n = 1
        action()
        assert(once.node.fixed, "a bug")
      end
    end, { a = 2, b = 3, c = 3 })
  end

  for name, action in pairs {
    readings = function() return gen_server.step(os.time), gen_server.step(os.date), gen_server.step(math.random) end,
    ["a call that changed nothing"] = function() once.call("b", "get") end,
    ["an unsent cast"] = function() return once.cast("b", "add", 1), once.call("c", "get") end,
    ["a stop"] = function() phub.stop_child("h", "c") end,
  } do
    it(name .. " is rolled back for good", function()
      local c <close> = fail_after(action)
      assert.is_true(select(2, c:call("a", "try")).rolled_back)
      assert.is_true(select(2, keyed(c, "try")).rolled_back)
      c[2]:kill()
      c:set("fixed", true, 1, 3)
      assert.is_true(select(2, keyed(c, "try")).rolled_back)
      assert.same({ 0, 0 }, { c:state "a".n, c:state "b".n })
    end)
  end

  for name, action in pairs {
    ["a step"] = function() gen_server.step("mail", function() end) end,
    ["a sent cast"] = function() return once.cast("b", "add", 1), once.call("b", "get") end,
    ["a failed call"] = function() once.call("b", "unknown") end,
  } do
    it(name .. " is suspended", function()
      local c <close> = fail_after(action)
      local _, err = c:call("a", "try")
      assert.same({ "exit", true }, { err.code, err.suspended, err.rolled_back })
      c:set("fixed", true, 2)
      assert.equal(1, c:state "a".n)
    end)
  end

  it("the refusal of a deadlock lets the other callback complete", function()
    local c <close> = once.placed(function(code)
      function code.transfer(state, to)
        state.n = state.n - 1
        process.sleep(100)
        assert(once.call(to, "add", 1))
      end
    end)
    c:cast("a", "transfer", "b")
    c:cast("b", "transfer", "a")
    for _, id in ipairs { "a", "b" } do c:state(id) end -- waits for both callbacks, since either may be refused
    assert.equal(-1, c:state "a".n * c:state "b".n)
  end)
end)

describe("a rollback", function()
  local function code(callbacks)
    function callbacks.init() table.insert(once.node, "init") end
    function callbacks.terminate(state) table.insert(once.node, "terminate " .. state.n) end
    function callbacks.spoil(state)
      state.n = 100
      gen_server.timer("spoil", 10)
      error "a bad request"
    end
    function callbacks.send() for i = 1, 100 do once.cast("b", "note", i) end end
  end

  it("calls terminate and init, and reads no outbox, receipt or key", function()
    local c <close> = once.placed(code)
    keyed(c, "add", 1)
    c[2]:run(function() once.node, core.once_add_messages, core.once_unanswered_keys = {}, nil, nil end)
    c:call("a", "spoil")
    c:sleep(100)
    assert.same({ { "terminate 100", "init" }, 1, 1 }, { notes(c, 2), keyed(c, "add", 1), c:state "a".n })
  end)

  for role, id in pairs { sender = "a", target = "b" } do
    it("of the " .. role .. ", more often than a round trip, does not hold casts up", function()
      local c <close> = once.placed(code)
      c:slow(3, 3)
      c:call("a", "send")
      local delivered = c[id == "a" and 2 or 3]:run(function()
        for _ = 1, 500 do
          phub.call("h", id, { "spoil" })
          process.sleep(13)
        end
        return once.call("b", "get").log
      end)
      for i = 1, 100 do assert.equal(i, delivered[i]) end
      assert.equal(100, #delivered)
    end)
  end
end)

describe("a suspended callback", function()
  for name, case in pairs {
    ["runs a last step again that has returned an error"] = { after = function() end, runs = 2 },
    ["keeps the error of a step that a spawn has followed"] =
      { after = function() process.spawn(os.time) end, runs = 1 },
    ["keeps the error of a step that a stop has followed"] =
      { after = function() phub.stop_child("h", "b") end, runs = 1 },
  } do
    it(name, function()
      local c <close> = once.placed(function(code)
        function code.ship()
          local label, err = gen_server.step("label", function(key)
            table.insert(once.node, key)
            return once.node[2], "unavailable"
          end)
          case.after()
          assert(label, err)
        end
      end)
      c:call("a", "ship")
      c:sleep(5000)
      local keys = notes(c, 2)
      assert.same({ case.runs, keys[1], case.runs == 1 }, { #keys, keys[#keys], c:why "a".suspended ~= nil })
    end)
  end

  for name, work in pairs {
    ["whose linked process crashes"] = function() process.spawn_link(error, "cannot parse") end,
    ["whose step hangs"] = function() end,
  } do
    it(name .. " can be abandoned", function()
      local c <close> = once.placed(function(code)
        function code.import(state)
          state.n = 1
          gen_server.step("import", function() return work(), process.sleep(math.huge) end)
        end
      end)
      c[1]:run(phub.call, "h", "a", { "import" }, { key = "k" })
      local status = c:why "a"
      assert.truthy(status.step and status.step.name == "import" or status.suspended.error:find "cannot parse")
      assert(c:abandon "a")
      assert.same({ "abandoned", 0 }, { select(2, keyed(c, "import")).code, c:state "a".n })
    end)
  end
end)

for name, fields in pairs { exactly_once = {}, durable = { exactly_once = false } } do
  describe("the state of a child with " .. name, function()
    local function code()
      function once.handle_call(state, message)
        if message[1] == "forward" then return phub.call("h", "a", 1) end
        if message[1] == "refuse" then return nil, "no funds" end
        return state
      end
    end

    it("is not replaced by an error", function()
      local c <close> = once.placed(code, { a = 2 }, nil, fields)
      assert.is_true(select(2, c:call("a", "forward")).forwarded)
      assert.is_true(select(2, keyed(c, "forward")).forwarded)
      assert.equal("a", c:state "a".id)
    end)

    it("is not replaced by the reason of a refusal", function()
      local c <close> = once.placed(code, { a = 2 }, nil, fields)
      assert.equal("no funds", select(2, c:call("a", "refuse")).reason)
      assert.equal("no funds", select(2, keyed(c, "refuse")).reason)
      assert.equal("a", c:state "a".id)
    end)
  end)
end

-- A sender that gives up a call kills its courier, which would otherwise go on to deliver that call.
describe("the signal kill", function()
  it("reaches a local process while memory is short", function()
    local VICTIMS = 100
    local c <close> = once.cluster(nil, { nodes = 1 })
    c[1]:run(function()
      once.node.signals = 0
      for _ = 1, VICTIMS do
        local victim = process.spawn(process.sleep, math.huge)
        process.spawn(function()
          process.sleep(1000)
          local has_returned, is_sent
          repeat has_returned, is_sent = pcall(process.kill, victim, "kill") until has_returned
          if is_sent then once.node.signals = once.node.signals + 1 end
        end)
      end
    end)
    c:sleep(900)
    c[1]:refuse_memory(0.1)
    c:sleep(200)
    c[1]:refuse_memory(0)
    assert.equal(VICTIMS, c[1]:run(function() return once.node.signals end))
  end)
end)

describe("a child that has ended", function()
  it("goes away although there was no memory for its last timer", function()
    local c <close> = once.placed(function(code)
      function code.leave()
        assert(once.cast("b", "add", 1, 100))
        return gen_server.stopping("normal", true)
      end
    end)
    c:call("a", "leave")
    c[2]:run(function()
      local send_after = core.send_after
      function core.send_after()
        core.send_after = send_after
        return nil, core.error("no_memory", "out of memory")
      end
    end)
    c:sleep(20000)
    assert.is_nil((c[1]:run(phub.get_pid, "h", "a")))
    assert.equal(1, c:state "b".n)
  end)
end)

describe("a checkpoint that fails for lack of memory", function()
  it("ends the instance, whose changes of records are lost", function()
    local c <close> = once.placed(nil, { a = 2 })
    c[2]:run(function()
      local pid = phub.get_pid("h", "a")
      once.node.survives = "no checkpoint has failed"
      process.spawn(function()
        process.sleep(1000)
        repeat until not pcall(core.once_checkpoint, pid)
        once.node.survives = core.once_instance(pid) ~= nil
      end)
    end)
    c[2]:refuse_memory(0.01)
    c:sleep(20000)
    c[2]:refuse_memory(0)
    assert.is_false(c[2]:run(function() return once.node.survives end))
  end)
end)
