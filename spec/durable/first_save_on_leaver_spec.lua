-- The first state of a hub with a quorum strategy is saved on a node that is already leaving.
local phub = require "phub"
local testing = require "phub.testing"
local folders = require "spec.support.folders"

local SEED = require "spec.support.seed"

local function setup(migration, folder)
  local saver = {}
  package.loaded.saver = saver
  local function save(state)
    phub.process.sleep(50) -- until all nodes know of the leave
    assert(phub.process.saved() == nil)
    assert(phub.process.save(state.count))
  end
  function saver.start()
    phub.process.sleep(saver.start_ms or 0)
    return phub.gen_server.start_link(saver)
  end
  function saver.init()
    phub.process.trap_exit(true)
    return { count = 0 }
  end
  function saver.handle_call(state, request)
    if request == "add" then state.count = state.count + 1 end
    if request == "saved" then return phub.process.saved() or "nothing" end
    return state.count
  end
  saver.handle_cast = save
  function saver.terminate(state)
    if saver.saves_at_end then save(state) end
  end
  assert(phub.start_link {
    hub_id = "h",
    storage = folder and folder .. "/" .. phub.node.self(),
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 },
  })
end

local function start_here(id)
  assert(phub.call("h", { id = id, start = { "saver", "start" } }, "add"))
  assert(phub.migrate_child("h", id, phub.node.self()))
end

local function set(key, value) package.loaded.saver[key] = value end
local function ask(id, request) return assert(phub.call("h", id, request)) end

local SAVES = {
  ["a callback"] = function(id) phub.cast("h", id, "save") end,
  terminate = function() package.loaded.saver.saves_at_end = true end,
}

-- After a hot move, `terminate` is too late for a first save.
local MIGRATIONS = { ["a callback"] = { "hot_swap", "cold_swap" }, terminate = { "cold_swap" } }

-- The first `leavers` nodes have one child each, and leave at once.
local function leave(cluster, leavers, begin_save)
  cluster:settle()
  for i = 1, leavers do cluster[i]:run(start_here, "c" .. i) end
  cluster:settle()
  for _, node in ipairs(cluster) do node:run(set, "start_ms", 1000) end
  for i = 1, leavers do cluster[i]:run(begin_save, "c" .. i) end
  for i = 2, leavers do cluster.world:call(i, "stop") end
  cluster[1]:stop()
  for i = 2, leavers do
    if cluster.world:is_up(i) then cluster[i]:stop() end
  end
  assert.not_matches("handed over in time", cluster:log(), 1, true)
end

describe("the first save of a hub, on a leaving node,", function()
  after_each(folders.remove)

  for place, begin_save in pairs(SAVES) do
    for _, migration in ipairs(MIGRATIONS[place]) do
      for leavers = 1, 2 do
        it(("succeeds in %s, with %s and %d leaving"):format(place, migration, leavers), function()
          local cluster <close> = testing.cluster { nodes = leavers + 2, seed = SEED, timeout = 200000 }
          for _, node in ipairs(cluster) do node:run(setup, migration) end
          leave(cluster, leavers, begin_save)
          for i = 1, leavers do
            assert.equal(1, cluster[#cluster]:run(ask, "c" .. i, "count"))
            assert.equal(1, cluster[#cluster]:run(ask, "c" .. i, "saved"))
          end
        end)
      end
    end

    it(("in %s outlives a stop of all nodes"):format(place), function()
      local folder = folders.new()
      local cluster <close> = testing.cluster { nodes = 3, seed = SEED, timeout = 200000 }
      for _, node in ipairs(cluster) do node:run(setup, "cold_swap", folder) end
      leave(cluster, 3, begin_save)
      for _, node in ipairs(cluster) do node:start() end
      for _, node in ipairs(cluster) do node:run(setup, "cold_swap", folder) end
      cluster:settle()
      for i = 1, 3 do assert.equal(1, cluster[1]:run(ask, "c" .. i, "saved")) end
    end)
  end
end)
