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

describe("in a hub without a storage or a quorum, while a node that `join` names is absent", function()
  local function start_two_of_three(founding_timeout)
    local join = {}
    local cluster = testing.cluster { nodes = 0, timeout = 200000, node = { join = join } }
    for i = 1, 3 do join[i] = ("n%d@seed%d"):format(i, cluster.seed) end
    for _ = 1, 2 do
      cluster:add():run(function(ms)
        local slow = {}
        function slow.start() return phub.gen_server.start_link(slow) end
        function slow.init() return {} end
        function slow.handle_call(_, delay)
          phub.process.sleep(delay)
          return "done"
        end
        package.loaded.slow = slow
        assert(phub.start_link { hub_id = "h", founding_timeout = ms })
      end, founding_timeout)
    end
    return cluster
  end

  -- Returns the reply or the error's code, and the simulated ms that the call has taken.
  local function call(delay, timeout)
    local began = phub.process.now()
    local reply, err = phub.call("h", { id = "a", start = { "slow", "start" }, durable = true }, delay, timeout)
    return reply or err.code, phub.process.now() - began
  end

  it("a call outlasts the wait for that node", function()
    local cluster <close> = start_two_of_three(10000)
    local result, ms = cluster[1]:run(call, 1000, 2000)
    assert.equal("done", result)
    assert.is_true(ms > 10000)
  end)

  it("a short wait extends a timeout only a little", function()
    local cluster <close> = start_two_of_three(500)
    local result, ms = cluster[1]:run(call, 60000, 100)
    assert.equal("timeout", result)
    assert.near(750, ms, 250)
  end)
end)
