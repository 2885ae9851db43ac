-- A lost quorum is a warning, unless the whole cluster is being stopped.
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
