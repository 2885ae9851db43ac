-- A child crashes while `hot_swap` waits for its state, and restarts on its old node.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local server = { pids = {} }
  function server.start() return phub.gen_server.start_link(server) end
  function server.init()
    table.insert(server.pids, phub.process.self())
    return {}
  end
  function server.handle_cast()
    phub.process.sleep(300)
    return phub.gen_server.stopping "shutdown"
  end
  package.loaded.server = server
  local migration = phub.strategy.migration.hot_swap { handover = true }
  assert(phub.start_link { hub_id = "h", migration_strategy = migration })
end

-- The request to migrate is withdrawn before the crash, so the child belongs on its old node again.
local function crash_during_move(first, second)
  assert(phub.start_child("h", { id = "c", start = { "server", "start" } }, { awaitable = true }):await())
  local target = phub.get_pid("h", "c").node == first and second or first
  assert(phub.cast("h", "c", "crash"))
  phub.migrate_child("h", "c", target, { timeout = 100 })
  phub.migrate_child("h", "c", nil, { timeout = 100 })
  return target
end

local function count_instances()
  local count = 0
  for _, pid in ipairs(package.loaded.server.pids) do
    if phub.process.alive(pid) then count = count + 1 end
  end
  return count
end

it("the new node gives up its instance if the child has begun anew on the old one", function()
  local cluster <close> = testing.cluster { seed = 1, nodes = 2, delays = { network = 1 }, setup = setup }
  local name = cluster[1]:run(crash_during_move, cluster[1].name, cluster[2].name)
  local target = cluster[name == cluster[1].name and 1 or 2]
  target:pause() -- so that it hears of the end and the new start at once
  cluster:sleep(500)
  target:resume()
  cluster:sleep(30000)
  assert.equal(1, target:run(function() return #package.loaded.server.pids end))
  assert.equal(1, cluster[1]:run(count_instances) + cluster[2]:run(count_instances))
end)
