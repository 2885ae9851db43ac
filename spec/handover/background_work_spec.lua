-- The background coroutines of a server rest while its state is on its way to another instance.
local phub = require "phub"
local testing = require "phub.testing"

local CALLS = 50

local function setup()
  local gen_server = phub.gen_server
  local counter = {}
  function counter.start() return gen_server.start_link(counter) end
  function counter.init() return { count = 0 } end
  function counter.handle_call(state, delay, from)
    if delay == "get" then return state.count end
    coroutine.wrap(function()
      phub.process.sleep(delay)
      state.count = state.count + 1
      gen_server.reply(from, true)
    end)()
    return gen_server.noreply
  end
  function counter.alter_handover_state(_, state)
    assert(not counter.refuses, "refused")
    return state
  end
  package.loaded.counter = counter
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration.hot_swap { handover = true } })
end

--- Moves the child while one of its coroutines ends in each millisecond.
---@return integer acknowledged
---@return integer count
local function move(is_refused)
  local cluster <close> = testing.cluster { nodes = 2, delays = { network = 5 }, setup = setup }
  cluster[1]:run(function()
    assert(phub.call("h", { id = "c", start = { "counter", "start" } }, "get"))
    assert(phub.migrate_child("h", "c", phub.node.self()))
  end)
  cluster[2]:run(function() package.loaded.counter.refuses = is_refused end)
  return cluster[1]:run(function(other)
    local acknowledged = 0
    for delay = 1, CALLS do
      phub.process.spawn(function()
        if phub.call("h", "c", delay) then acknowledged = acknowledged + 1 end
      end)
    end
    phub.process.sleep(1)
    phub.migrate_child("h", "c", other)
    phub.process.sleep(2000)
    return acknowledged, phub.call("h", "c", "get")
  end, cluster[2].name)
end

describe("a background coroutine of a server that moves", function()
  it("acknowledges no change after the state was handed over", function()
    local acknowledged, count = move(false)
    assert.equal(count, acknowledged)
    assert.is_true(0 < count and count < CALLS)
  end)

  it("goes on if the move fails", function() assert.same({ CALLS, CALLS }, { move(true) }) end)
end)
