-- A state that waits for a slow start survives further joins and graceful stops, and keeps the active role.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 12
local HANGS = 1e9

local function setup(factor, migration, init_ms)
  local tally = { init_ms = init_ms }
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init()
    assert(tally.init_ms, "cannot start here")
    phub.process.sleep(tally.init_ms)
    return { count = 0 }
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.tally = tally
  local options = { replication_factor = factor, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    redundancy_strategy = factor > 1 and phub.strategy.redundancy.replication(options) or nil,
  })
end

local function set_init(ms) package.loaded.tally.init_ms = ms end

local function increment_all(count)
  local sum = 0
  for i = 1, count do sum = sum + assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, "add")) end
  return sum
end

local function assert_kept(cluster)
  cluster:sleep(200000)
  assert.equal(2 * CHILDREN, cluster[#cluster]:run(increment_all, CHILDREN))
  assert.is_nil(cluster:log():match "[^\n]*loses[^\n]*")
end

for seed = FIRST_SEED, FIRST_SEED + 2 do
  for _, migration in ipairs { "hot_swap", "cold_swap" } do
    describe(("with seed %d and %s"):format(seed, migration), function()
      for _, init_ms in ipairs { 20000, HANGS } do
        it(("a later standby does not overtake a start of %d ms"):format(init_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          cluster:add():run(setup, 1, migration, 0)
          cluster[1]:run(increment_all, CHILDREN)
          cluster:add():run(setup, 2, migration, init_ms)
          cluster:sleep(1000)
          cluster[1]:run(set_init, HANGS)
          cluster[1]:stop()
          cluster:add():run(setup, 2, migration, 0)
          assert_kept(cluster)
        end)
      end

      it("a node that leaves passes on the states that wait for its starts", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 1, migration, HANGS)
        cluster:sleep(1000)
        cluster[1]:stop()
        cluster:add():run(setup, 1, migration, 0)
        cluster:sleep(1000)
        cluster[2]:stop()
        assert_kept(cluster)
      end)

      it("a node that leaves does not wait for the start of an incoming child", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 1, migration, HANGS)
        cluster:sleep(1000)
        local before = cluster:now()
        cluster[2]:stop()
        assert.is_true(cluster:now() - before < 10000) -- simulated time
        cluster:add():run(setup, 1, migration, 0)
        assert_kept(cluster)
      end)

      it("a standby that moves slowly makes room for the active replica of a leaving node", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 2 do cluster:add():run(setup, 2, migration, 0) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN)
        for _ = 1, 2 do
          cluster:add():run(setup, 2, migration, 100000)
          cluster:sleep(100)
        end
        cluster[1]:stop()
        for i = 3, 4 do cluster[i]:run(set_init, 0) end
        assert_kept(cluster)
      end)

      for _, init_ms in ipairs { 3000, HANGS, false } do
        it(("a leaving node avoids a node where starts fail, with its own init_ms %s"):format(init_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          cluster:add():run(setup, 1, migration, 0)
          cluster[1]:run(increment_all, CHILDREN)
          cluster:add():run(setup, 1, migration, 3000)
          cluster:sleep(20000)
          cluster[2]:run(set_init, init_ms)
          cluster:add():run(setup, 2, migration, false)
          cluster:sleep(500)
          cluster:add():run(setup, 2, migration, 0)
          cluster:sleep(500)
          cluster[1]:stop()
          cluster[2]:stop()
          assert_kept(cluster)
        end)
      end
    end)
  end
end
