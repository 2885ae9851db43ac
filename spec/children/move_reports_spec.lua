-- Hooks, counters and the log call a move a move, and nothing else.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(storage)
  local server = { events = {} }
  function server.start() return phub.gen_server.start_link(server) end
  function server.init() return {} end
  function server.handle_call(_, stays)
    phub.process.stay(stays)
    return true
  end
  function server.prepare_handover_state(state)
    assert(not server.is_broken, "cannot pack")
    phub.process.stay(server.stays == true)
    return state
  end
  package.loaded.server = server
  local hooks = {}
  for _, name in ipairs { "children_migrated", "forwarded_migration" } do
    hooks[phub.hook[name]] = { { id = "note", fn = function() table.insert(server.events, name) end } }
  end
  local migration = phub.strategy.migration.cold_swap { handover = true }
  assert(phub.start_link { hub_id = "h", storage = storage, hooks = hooks, migration_strategy = migration })
end

local SLEEPER = { id = "s", start = { "server", "start" }, durable = true, sleep_after = 1000 }

local function move_to(node)
  node:run(function() assert(phub.migrate_child("h", "s", phub.node.self())) end)
end

local function take_events(node)
  return node:run(function()
    local events = package.loaded.server.events
    package.loaded.server.events = {}
    return events
  end)
end

it("each move of a sleeper calls the hook `children_migrated`", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = setup }
  cluster[1]:run(function() assert(phub.call("h", SLEEPER, false)) end)
  move_to(cluster[1])
  cluster:sleep(5000)
  for _, from in ipairs { 1, 2, 1 } do
    take_events(cluster[from])
    move_to(cluster[3 - from])
    cluster:settle()
    assert.same({ "children_migrated" }, take_events(cluster[from]))
  end
end)

for _, storage in ipairs { false, "postgresql://db/app" } do
  it("a waking does not count as a move" .. (storage and ", with PostgreSQL" or ""), function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function() setup(storage or nil) end }
    assert.equal(0, cluster[1]:run(function()
      for _ = 1, 3 do
        assert(phub.call("h", SLEEPER, false))
        phub.process.sleep(5000)
        assert(not phub.get_pid("h", "s"))
      end
      return phub.metrics().child_moves_total
    end))
  end)
end

it("the first instances of a replicated child do not count as moves", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = function()
    setup()
    assert(phub.start_link { hub_id = "pair", redundancy_strategy = phub.strategy.redundancy.replication {} })
  end }
  cluster[1]:run(function()
    local future = assert(phub.start_child("pair", { id = "s", start = { "server", "start" } }, { awaitable = true }))
    assert(future:await().status == "ok")
  end)
  for _, node in ipairs(cluster) do
    assert.equal(0, node:run(function() return phub.metrics().child_moves_total end))
  end
end)

for _, was_deferred in ipairs { false, true } do
  it("a move that keeps failing warns once" .. (was_deferred and ", also after it was called off" or ""), function()
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    cluster[1]:run(function() assert(phub.call("h", { id = "s", start = { "server", "start" } }, false)) end)
    move_to(cluster[1])
    cluster[1]:run(function()
      local server = package.loaded.server
      server.stays = was_deferred
      server.is_broken = not was_deferred
      phub.process.spawn(phub.drain, "h")
      phub.process.sleep(1000)
      server.is_broken = true
      assert(phub.call("h", "s", false))
    end)
    cluster:sleep(20000)
    local _, warnings = cluster:log():gsub("warn: hub h: child s does not move", "")
    assert.equal(1, warnings)
  end)
end
