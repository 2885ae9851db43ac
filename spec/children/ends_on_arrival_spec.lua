-- A child that finishes as soon as it has moved, while its old node still has its row or its register.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(migration, storage)
  local job = { finished = 0 }
  function job.start(saves) return phub.gen_server.start_link(job, saves) end
  function job.init(saves)
    if job.is_target then phub.process.send(phub.process.self(), "finish") end
    return { saves = saves }
  end
  function job.handle_call(state) return not state.saves or assert(phub.process.save(1)) end
  function job.handle_info()
    job.finished = job.finished + 1
    return phub.gen_server.stopping "normal"
  end
  package.loaded.job = job
  local strategy = phub.strategy.migration[migration] { handover = true }
  assert(phub.start_link { hub_id = "h", migration_strategy = strategy, storage = storage })
end

local function start_at(id, node, saves)
  assert(phub.call("h", { id = id, restart = "transient", start = { "job", "start", { saves } } }, "work"))
  assert(phub.migrate_child("h", id, node))
end

local function set_target(is_target) package.loaded.job.is_target = is_target end

local CHILDREN = {
  { name = "a child in a database", storage = "postgresql://simulated/test", saves = false },
  { name = "a child that saves", saves = true },
}

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  for _, child in ipairs(CHILDREN) do
    it(("%s that finishes right after a %s has ended"):format(child.name, migration), function()
      local cluster <close> = testing.cluster {
        nodes = 3, delays = { network = 5 }, timeout = 200000, setup = function() setup(migration, child.storage) end,
      }
      for from, to in ipairs { 2, 1 } do
        local id = "job" .. from
        cluster[3]:run(start_at, id, cluster[from].name, child.saves)
        cluster[to]:run(set_target, true)
        cluster[3]:run(function(node) phub.migrate_child("h", id, node, { timeout = 1000 }) end, cluster[to].name)
        cluster:sleep(30000)
        cluster[to]:run(set_target, false)
        assert.equal(1, cluster[to]:run(function() return package.loaded.job.finished end))
        assert.is_nil(cluster[3]:run(function() return (phub.child_lookup("h", id)) end))
      end
    end)
  end
end
