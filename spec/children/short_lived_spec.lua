-- A start succeeds although its child exits before the requester has seen it in the registry.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 12

local function setup(replicas, synchronization)
  package.loaded.job = { start = function(reason) return phub.process.spawn_link(phub.process.exit, reason) end }
  assert(phub.start_link {
    hub_id = "h",
    redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = replicas },
    synchronization_strategy = phub.strategy.synchronization[synchronization or "pubsub"] {},
  })
end

local function start_jobs(count, reason)
  local specs = {}
  for i = 1, count do specs[i] = { id = "j" .. i, start = { "job", "start", { reason } }, restart = "transient" } end
  local result = assert(phub.start_children("h", specs, { awaitable = true })):await()
  for _, entry in ipairs(result.started) do assert(next(entry.instances)) end
  return result.errors, #result.started
end

for seed = FIRST_SEED, FIRST_SEED + 2 do
  describe("with seed " .. seed .. ", the start of a child that exits at once succeeds", function()
    for replicas = 1, 2 do
      for reason, stays in pairs { crash = true, normal = false } do
        it(("with the reason %s and factor %d"):format(reason, replicas), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          for _ = 1, 3 do cluster:add():run(setup, replicas) end
          cluster:settle()
          assert.same({ {}, CHILDREN }, { cluster[1]:run(start_jobs, CHILDREN, reason) })
          cluster:sleep(20000)
          assert.equal(stays, cluster[2]:run(function() return phub.child_lookup("h", "j1") ~= nil end))
        end)
      end

      for _, synchronization in ipairs { "pubsub", "gossip" } do
        it(("if other nodes relay its end first: %s, factor %d"):format(synchronization, replicas), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          for _ = 1, 6 do cluster:add():run(setup, replicas, synchronization) end
          cluster:settle()
          cluster:slow(1, 200)
          for _, node in ipairs(cluster) do
            assert.same({ {}, CHILDREN }, { node:run(start_jobs, CHILDREN, "normal") })
            cluster:sleep(5000)
          end
        end)
      end
    end
  end)
end
