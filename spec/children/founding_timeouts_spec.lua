-- The founding of a cluster extends timeouts, but a node that hangs meanwhile does not prolong that.
local phub = require "phub"
local testing = require "phub.testing"

local HEARTBEAT_MS = 60000

local function start(name, names)
  local silent = {}
  function silent.start() return phub.process.spawn_link(phub.process.sleep, math.huge) end
  package.loaded.silent = silent
  assert(phub.node.stop())
  assert(phub.node.start { name = name, join = names, heartbeat_timeout = HEARTBEAT_MS })
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 }
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum, founding_timeout = 500 })
  phub.process.spawn(phub.call, "h", { id = name, start = { "silent", "start" }, durable = true }, "ping")
end

it("a call times out before a node that hangs during the founding is declared down", function()
  local cluster <close> = testing.cluster { nodes = 2, timeout = 200000 }
  local names = { cluster[1].name, cluster[2].name, "absent@" .. cluster[1].name:match "@(.*)" }
  for i = 1, 2 do cluster[i]:run(start, names[i], names) end
  cluster:sleep(200)
  cluster[2]:pause()
  local code, peers = cluster[1]:run(function()
    local _, err = phub.call("h", { id = "a", start = { "silent", "start" }, durable = true }, "ping", 100)
    return err.code, #phub.node.list()
  end)
  assert.equal("timeout", code)
  assert.equal(1, peers)
end)
