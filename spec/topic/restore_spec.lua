-- skip: valgrind (simulated clusters take too long)
-- A durable subscriber whose instance ends just after it has restored its state, before any message.
local testing = require "phub.testing"
local phub = require "phub"

local SEEDS = os.getenv "PHUB_SPEC_FULL" and 100 or 12

local function start_hub()
  local counter = {}
  package.loaded.counter = counter
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init()
    phub.topic.subscribe "numbers"
    return { numbers = {}, missed = 0 }
  end
  function counter.handle_call(state) return state end
  function counter.handle_info(state, message)
    if message[1] == "topic_missed" then
      state.missed = state.missed + message[3]
    else
      table.insert(state.numbers, message[3])
    end
  end
  function counter.prepare_handover_state(state)
    local interruption = counter.interruption
    counter.interruption = nil
    if interruption then interruption() end
    return state
  end
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 }
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
end

local function start_cluster()
  local cluster = testing.cluster { nodes = 3, setup = start_hub }
  cluster[1]:run(function() assert(phub.call("h", { id = "c", start = { "counter", "start" }, durable = true }, 0)) end)
  cluster:settle()
  return cluster
end

-- The node that runs the child, as `observer` sees it.
local function find_host(cluster, observer)
  local name = observer:run(function()
    local pid = phub.get_pid("h", "c")
    return pid and pid.node
  end)
  for _, node in ipairs(cluster) do
    if node.name == name then return node end
  end
end

local function state() return assert(phub.call("h", "c", 0)) end

local DEPARTURES = {
  ["is drained"] = function() phub.process.spawn(phub.drain, "h") end,
  ["leaves"] = function() phub.process.spawn(phub.node.stop) end,
}

describe("a durable subscriber that has just restored its state", function()
  for name, depart in pairs(DEPARTURES) do
    -- The next claim needs no answer from that node, so it finds only what was committed.
    it("is not told of a gap when its new node " .. name, function()
      testing.seeds(SEEDS, function()
        local cluster <close> = start_cluster()
        local first = find_host(cluster, cluster[1])
        first:run(DEPARTURES["is drained"])
        local second
        repeat
          cluster:sleep(0.05)
          second = find_host(cluster, first)
        until second and second ~= first
        second:run(depart)
        cluster:sleep(5000)
        assert.are_not.equal(second, find_host(cluster, first))
        assert.same({ numbers = {}, missed = 0 }, first:run(state))
      end)
    end)
  end

  it("gets its unread messages if it is stopped before its first save", function()
    local cluster <close> = start_cluster()
    local result = find_host(cluster, cluster[1]):run(function()
      local me = phub.process.self()
      package.loaded.counter.interruption = function()
        phub.process.send(me, phub.process.self())
        phub.process.sleep(60000)
      end
      assert(phub.restart_child("h", "c"))
      local instance = assert(phub.process.receive(1000))
      for i = 1, 3 do phub.topic.publish("numbers", i) end
      phub.process.sleep(100)
      phub.process.kill(instance, "kill")
      phub.process.sleep(5000)
      return assert(phub.call("h", "c", 0))
    end)
    assert.same({ 1, 2, 3 }, result.numbers)
  end)
end)
