-- A start succeeds although its child exits before the requester has seen it in the registry.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 12

local function setup(replicas)
  package.loaded.job = { start = function(reason) return phub.process.spawn_link(phub.process.exit, reason) end }
  assert(phub.start_link {
    hub_id = "h",
    redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = replicas },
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
    end
  end)
end
