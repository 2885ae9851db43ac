-- After a partition, two nodes may be about to start one child, and only one of them holds its row.
local phub = require "phub"
local testing = require "phub.testing"

local INIT_MS, CRASHES, HEARTBEAT_TIMEOUT = 500, 4, 8000

local function setup()
  local counter = {}
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init()
    phub.process.sleep(INIT_MS)
    return { count = 0 }
  end
  function counter.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.counter = counter
  assert(phub.start_link {
    hub_id = "h",
    storage = "postgresql://simulated/test",
    migration_strategy = phub.strategy.migration.cold_swap { handover = true },
  })
end

local function start_on(node)
  assert(phub.call("h", { id = "c", start = { "counter", "start" } }, "count", { timeout = 30000 }))
  assert(phub.migrate_child("h", "c", node))
end

local function crash_until_it_backs_off()
  for _ = 1, CRASHES do
    local pid = phub.get_pid("h", "c")
    if pid then phub.process.kill(pid, "kill") end
    phub.process.sleep(INIT_MS + 10)
  end
end

for _, direction in ipairs { { 1, 2 }, { 2, 1 } } do
  it(("a child whose move from node %d was cut runs again after the heal"):format(direction[1]), function()
    local cluster <close> = testing.cluster { seed = 1, nodes = 2, timeout = 200000, setup = setup }
    local from, to = cluster[direction[1]], cluster[direction[2]]
    from:run(start_on, from.name)
    cluster:sleep(2000)
    from:run(function(node) phub.process.spawn(phub.migrate_child, "h", "c", node) end, to.name)
    cluster:sleep(INIT_MS / 2)
    cluster:cut({ from.number }, { to.number })
    cluster:sleep(HEARTBEAT_TIMEOUT - 1000)
    from:pause() -- so that the other node claims the row first
    cluster:sleep(2000)
    from:resume()
    cluster:sleep(20000)
    to:run(crash_until_it_backs_off)
    cluster:heal()
    cluster:sleep(60000)
    assert.is_number(to:run(function() return phub.call("h", "c", "count") end))
  end)
end
