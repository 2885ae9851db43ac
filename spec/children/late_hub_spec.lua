-- A hub that the program starts while its node stops does not outlive that stop in the cluster.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local CHILDREN = 24

local function start_hub(id)
  local swap = phub.strategy.migration.cold_swap { handover = true }
  return assert(phub.start_link { hub_id = id, migration_strategy = swap })
end

local function setup()
  local tally = {}
  function tally.start(closing) return phub.gen_server.start_link(tally, closing) end
  function tally.init(closing)
    phub.process.trap_exit(true)
    return { sum = 0, closing = closing }
  end
  function tally.handle_call(state, amount)
    state.sum = state.sum + amount
    return state.sum
  end
  function tally.terminate(state) phub.process.sleep(state.closing) end
  package.loaded.tally = tally
  start_hub "quick"
  start_hub "slow"
end

local function add_to_all(hub, closing)
  local sum = 0
  for i = 1, CHILDREN do sum = sum + phub.call(hub, { id = "t" .. i, start = { "tally", "start", { closing } } }, 1) end
  return sum
end

it("loses no state to a hub that is restarted whenever it is down", function()
  local cluster <close> = testing.cluster { nodes = 2, seed = SEED, setup = setup, delays = { network = 5 } }
  cluster[1]:run(add_to_all, "quick", 0)
  cluster[1]:run(add_to_all, "slow", 2000)
  cluster[2]:run(function()
    phub.process.spawn(function()
      while true do
        if not phub.is_alive "quick" then start_hub "quick" end
        phub.process.sleep(1)
      end
    end)
    assert(phub.node.stop())
    phub.process.sleep(10)
    assert(phub.is_alive "quick")
  end)
  assert.equal(2 * CHILDREN, cluster[1]:run(add_to_all, "quick", 0))
end)
