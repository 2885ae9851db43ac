-- A lost quorum is a warning, unless the whole cluster is being stopped.
local command = require "spec.support.simulated_command"
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 }
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
  package.loaded.idle = { start = function() return phub.process.spawn_link(phub.process.receive) end }
end

-- The levels at which the last node logs the loss, after `last_steps`.
local function levels(last_steps)
  local cluster <close> = testing.cluster { nodes = 2, setup = setup }
  cluster[1]:run(function()
    local specs = {}
    for i = 1, 30 do specs[i] = { id = "c" .. i, start = { "idle", "start" } } end
    assert(phub.start_children("h", specs, { awaitable = true }):await():format())
  end)
  last_steps(cluster)
  cluster:sleep(20000)
  local found = {}
  for line in cluster:log():gmatch "%d  1 [^\n]*there is no quorum, its children are stopped" do
    table.insert(found, line:match "warn" or "info")
  end
  return found
end

describe("the loss of a quorum", function()
  it("is a warning at once after a crash", function()
    assert.same({ "warn" }, levels(function(cluster) cluster[2]:kill() end))
  end)

  it("is a warning if the node is not stopped soon after another has left", function()
    assert.same({ "info", "warn" }, levels(function(cluster) cluster[2]:stop() end))
  end)

  it("is no warning if the nodes are stopped in turn", function()
    assert.same({ "info" }, levels(function(cluster)
      cluster[2]:stop()
      cluster:sleep(100)
      cluster[1]:stop()
    end))
  end)
end)

describe("a quorum that is never reached", function()
  local function start(name, options, nodes)
    return testing.cluster { nodes = nodes, setup = function()
      local quorum = phub.strategy.partition_tolerance[name](options)
      assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
    end }
  end

  for name, options in pairs {
    static_quorum = { quorum_size = 3, startup_confirm = true },
    majority_quorum = { initial_cluster_size = 5 },
  } do
    it(name .. " warns, and says how many nodes it has and needs", function()
      local cluster <close> = start(name, options, 2)
      cluster:sleep(20000)
      assert.not_matches("warn[^\n]*quorum", cluster:log())
      cluster:sleep(15000)
      assert.matches("warn[^\n]*no quorum[^\n]*has 2 of the 3 nodes", cluster:log())
      local _, text = command(cluster[1], { "status" })
      assert.matches("has no quorum, with 2 of the 3 nodes", text)
    end)

    it(name .. " does not warn if the last node is only late", function()
      local cluster <close> = start(name, options, 2)
      cluster:sleep(10000)
      cluster:add()
      cluster:sleep(60000)
      assert.not_matches("warn[^\n]*quorum", cluster:log())
    end)
  end
end)
