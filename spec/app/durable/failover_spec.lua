-- The recommended settings for one data centre, on simulated nodes and in their time. PHUB_SPEC_FULL=1: with 50 seeds.
local testing = require "phub.testing"
local phub = require "phub"

local SEEDS = os.getenv "PHUB_SPEC_FULL" and 50 or 3
local QUORUMS = {
  static_quorum = { quorum_size = 2, startup_confirm = true },
  majority_quorum = { initial_cluster_size = 3 },
}
local FAULTS = {
  killed = { most_ms = 200, inject = function(cluster) cluster[3]:kill() end },
  paused = { most_ms = 2500, inject = function(cluster) cluster[3]:pause() end },
  silenced = { most_ms = 2500, inject = function(cluster) cluster:cut({ 1, 2 }, { 3 }) end },
}

local function start_hub(name, options, leases)
  options.leases = leases
  local strategy = phub.strategy.partition_tolerance[name](options)
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = strategy })
end

local function start_writers() require "spec.app.support.writers".start(12, 100) end

local function finish_writers(victim) return require "spec.app.support.writers".finish(victim) end

local function write_through(fault, quorum, leases)
  local cluster <close> = testing.cluster { nodes = 3, node = { heartbeat_timeout = 2000 } }
  for i = 1, 3 do cluster[i]:run(start_hub, quorum, QUORUMS[quorum], leases) end
  cluster:settle()
  for i = 1, 2 do cluster[i]:run(start_writers) end
  cluster:sleep(200)
  fault.inject(cluster)
  return { cluster[1]:run(finish_writers, cluster[3].name), cluster[2]:run(finish_writers, cluster[3].name) }
end

describe("with heartbeat_timeout = 2000", function()
  it("leases outlast a network with delays of up to 300 ms", function()
    local cluster <close> = testing.cluster { nodes = 3, node = { heartbeat_timeout = 2000 } }
    for i = 1, 3 do cluster[i]:run(start_hub, "static_quorum", QUORUMS.static_quorum, true) end
    cluster[1]:run(start_writers)
    cluster:slow(1, 300)
    cluster:sleep(60000)
    assert.same({}, cluster[1]:run(finish_writers, "").errors)
    assert.is_nil(cluster:log():match "warn: [^\n]*")
  end)

  for name, fault in pairs(FAULTS) do
    for quorum in pairs(QUORUMS) do
      it(("and %s without leases, no call with a key fails when a node is %s"):format(quorum, name), function()
        testing.seeds(SEEDS, function()
          for _, waits in ipairs(write_through(fault, quorum, false)) do
            assert.same({}, waits.errors)
            assert(waits.affected < fault.most_ms, waits.affected)
            assert(waits.others < math.min(fault.most_ms, 1000), waits.others)
          end
        end)
      end)
    end

    it("and leases, calls wait for the lease of a node that is " .. name, function()
      for _, waits in ipairs(write_through(fault, "static_quorum", true)) do
        assert.same({}, waits.errors)
        assert(waits.affected > 1000, waits.affected)
      end
    end)
  end
end)

describe("the option leases", function()
  it("has to be a boolean", function()
    local strategy = phub.strategy.partition_tolerance.majority_quorum { leases = "false" }
    local _, err = phub.start_link { hub_id = "h", partition_tolerance_strategy = strategy }
    assert.equal("partition_tolerance_strategy.leases", err.key)
  end)
end)
