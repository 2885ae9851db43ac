-- An active replica leaves while its only standby starts. Its process ends in time, and its state waits.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 6
local HANGS = 1e9

local function setup(strategy, stop_ms, init_ms)
  local process, migration = phub.process, phub.strategy.migration
  local holder = { terminated = 0 }
  function holder.start() return phub.gen_server.start_link(holder) end
  function holder.init()
    process.trap_exit(true)
    process.sleep(init_ms)
    return { origin = phub.node.self() }
  end
  function holder.handle_call(state) return state.origin end
  function holder.terminate()
    process.sleep(stop_ms // 40)
    holder.terminated = holder.terminated + 1
  end
  package.loaded.holder = holder

  local swap, custom = migration.hot_swap { handover = true }, {}
  function custom.one_by_one(_, hub, children, ...)
    process.sleep(stop_ms // 2)
    for _, child in ipairs(children) do swap:handle_migration(hub, { child }, ...) end
  end
  function custom.terminating(_, hub, children, _, synchronization)
    local ids = {}
    for i, child in ipairs(children) do ids[i] = child.spec.id end
    phub.distributor.children_terminate(hub, ids, synchronization)
  end
  local own = { name = "own", version = 1, handover = true, init = function() end, handle_migration = custom[strategy] }
  local replicas = { replication_factor = 2, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    dsup_shutdown_timeout = stop_ms,
    migration_strategy = custom[strategy] and own or migration[strategy] { handover = true },
    redundancy_strategy = phub.strategy.redundancy.replication(replicas),
  })
end

local function origins(count)
  local list = {}
  for i = 1, count do list[i] = assert(phub.call("h", { id = "c" .. i, start = { "holder", "start" } }, "origin")) end
  return list
end

-- Returns the children's states.
local function start(cluster, strategy, stop_ms, init_ms)
  cluster:add():run(setup, strategy, stop_ms, 0)
  local states = cluster[1]:run(origins, CHILDREN)
  cluster:add():run(setup, strategy, stop_ms, init_ms)
  cluster:sleep(1000)
  return states
end

local function assert_clean_stop(cluster, losses)
  assert.equal(CHILDREN, cluster[1]:run(function()
    assert(phub.stop "h")
    return package.loaded.holder.terminated
  end))
  assert.is_nil(cluster:log():find "not everything could be handed over")
  assert.equal(losses, select(2, cluster:log():gsub("loses? its state", "")))
end

for seed = FIRST_SEED, FIRST_SEED + 1 do
  for _, strategy in ipairs { "hot_swap", "cold_swap", "one_by_one", "terminating" } do
    describe(("with seed %d and %s, a stop"):format(seed, strategy), function()
      it("keeps the states for a standby that needs most of its time", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        local states = start(cluster, strategy, 30000, 25000)
        assert_clean_stop(cluster, 0)
        assert.same(states, cluster[2]:run(origins, CHILDREN))
      end)

      it("keeps the states for a standby that is soon ready", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        local states = start(cluster, strategy, 8000, 2000)
        assert_clean_stop(cluster, 0)
        assert.same(states, cluster[2]:run(origins, CHILDREN))
      end)

      for _, stop_ms in ipairs { 2000, 30000 } do
        it(("of %d ms gives up on a hanging standby before its deadline"):format(stop_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          start(cluster, strategy, stop_ms, HANGS)
          assert_clean_stop(cluster, CHILDREN)
        end)
      end

      it("goes on without states that cannot be captured", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        start(cluster, strategy, 30000, 0)
        cluster[1]:run(function()
          function package.loaded.holder.prepare_handover_state() return { print } end
        end)
        assert_clean_stop(cluster, CHILDREN)
      end)
    end)
  end
end
