-- dynamic_quorum and the nodes that it counts.
local command = require "spec.support.simulated_command"
local phub = require "phub"
local testing = require "phub.testing"

local function start(forget_leavers)
  return testing.cluster { node = { heartbeat_timeout = 2000 }, setup = function()
    local counter = {}
    function counter.start() return phub.gen_server.start_link(counter) end
    function counter.init() return { n = 0 } end
    function counter.handle_call(state)
      state.n = state.n + 1
      return state.n
    end
    package.loaded.counter = counter
    local quorum = phub.strategy.partition_tolerance.dynamic_quorum {
      quorum_size = 51, forget_leavers = forget_leavers,
    }
    assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
  end }
end

local function count(node)
  return node:run(function()
    return (phub.call("h", { id = "a", start = { "counter", "start" }, durable = true }, "add", 20000))
  end)
end

local function is_partitioned(node) return node:run(function() return phub.is_partitioned "h" end) end

local function replace_all(cluster)
  for i = 1, 3 do
    cluster:add()
    cluster:settle()
    cluster[i]:stop()
    cluster:sleep(5000)
  end
end

describe("dynamic_quorum", function()
  it("is refused with a size that both sides of a partition can reach", function()
    for _, size in ipairs { 50, 25, 0.6 } do
      local quorum = phub.strategy.partition_tolerance.dynamic_quorum { quorum_size = size }
      local hub, err = phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum }
      assert.is_nil(hub)
      assert.same({ "invalid_config", "partition_tolerance_strategy.quorum_size" }, { err.code, err.key })
      assert.matches("a percentage above 50 expected", tostring(err))
    end
  end)

  it("counts leavers with forget_leavers = false, and says how many nodes it needs", function()
    local cluster <close> = start(false)
    replace_all(cluster)
    local _, text = command(cluster[4], { "status" })
    assert.matches("has no quorum, with 3 of the 4 nodes", text)
  end)

  it("survives the replacement of all names", function()
    local cluster <close> = start()
    assert.equal(1, count(cluster[1]))
    replace_all(cluster)
    assert.equal(2, count(cluster[4]))
  end)

  it("shrinks to one node and grows again, with its durable children", function()
    local cluster <close> = start()
    assert.equal(1, count(cluster[1]))
    cluster[1]:stop()
    assert.equal(2, count(cluster[3]))
    cluster[2]:stop()
    assert.equal(3, count(cluster[3]))
    cluster[1]:start()
    cluster[2]:start()
    cluster:sleep(10000)
    cluster[3]:kill()
    cluster:sleep(5000)
    assert.equal(4, count(cluster[1]))
  end)

  it("still counts a node that crashes", function()
    local cluster <close> = start()
    cluster[1]:stop()
    cluster[2]:kill()
    cluster:sleep(5000)
    assert.is_true(is_partitioned(cluster[3]))
  end)

  it("counts a node that leaves without a quorum", function()
    local cluster <close> = start()
    cluster:add()
    cluster:settle()
    cluster:cut({ 1, 2 }, { 3, 4 })
    cluster:sleep(5000)
    cluster[4]:stop()
    cluster:sleep(60000)
    local _, text = command(cluster[3], { "status" })
    assert.matches("has no quorum, with 1 of the 3 nodes", text)
  end)
end)
