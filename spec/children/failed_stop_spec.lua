-- The result of a stop that fails, for a child with several instances.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

local function setup()
  package.loaded.idle = { start = function() return phub.gen_server.start_link { init = function() return {} end } end }
  assert(phub.start_link { hub_id = "h", redundancy_strategy = phub.strategy.redundancy.replication {} })
end

it("a stop of a replicated child that is not confirmed in time is an error", function()
  local cluster <close> = testing.cluster { nodes = 2, seed = SEED, setup = setup, delays = { network = 20 } }
  local result = cluster[1]:run(function()
    assert(phub.start_child("h", { id = "a", start = { "idle", "start" } }, { awaitable = true }):await():format())
    local stop = phub.stop_child("h", "a", { awaitable = true, timeout = 1 }):await()
    return { stop.status, #stop.stopped, #stop.errors, stop.errors[1] and stop.errors[1].reason }
  end)
  assert.same({ "error", 0, 1, "node_receive_timeout" }, result)
end)
