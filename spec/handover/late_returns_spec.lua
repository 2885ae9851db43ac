-- A moving child's unread casts return to their sender just as that node runs out of time to leave.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local server = {}
  function server.start() return phub.gen_server.start_link(server) end
  function server.init() return { log = {} } end
  function server.handle_call(state) return state.log end
  function server.handle_cast(state, what)
    if what == "block" then phub.process.sleep(3000) else table.insert(state.log, what) end
  end
  package.loaded.server = server
  assert(phub.start_link {
    hub_id = "h",
    dsup_shutdown_timeout = 2000,
    migration_strategy = phub.strategy.migration.cold_swap { handover = true },
  })
end

local function cast(what) assert(phub.cast("h", "c", what)) end

--- The fourth node holds up both the move and the third node's leave, until the last tenth of that leave.
local function leave_during_move(seed)
  local cluster <close> = testing.cluster { nodes = 4, seed = seed, setup = setup }
  cluster[1]:run(function()
    assert(phub.call("h", { id = "c", start = { "server", "start" } }, "log"))
    assert(phub.migrate_child("h", "c", phub.node.self()))
  end)
  cluster:settle()
  cluster:slow(1, 15)
  cluster[3]:run(cast, "block")
  cluster[3]:run(cast, "unread")
  cluster:sleep(60)
  cluster[4]:pause()
  cluster[1]:run(function(target)
    phub.process.spawn(function() phub.migrate_child("h", "c", target) end)
  end, cluster[2].name)
  cluster:sleep(60)
  cluster[3]:run(cast, "held")
  cluster[3]:run(function() phub.process.spawn(function() phub.stop "h" end) end)
  cluster:sleep(1790)
  cluster[4]:resume()
  cluster:sleep(4000)
  return cluster[1]:run(function() return phub.call("h", "c", "log") end)
end

describe("a node that leaves while a move returns its casts", function()
  it("passes them on in their order", function()
    -- The returned cast can cross the held one only with rare latencies.
    for seed = 1, 60 do assert.same({ "unread", "held" }, leave_during_move(seed), "seed " .. seed) end
  end)
end)
