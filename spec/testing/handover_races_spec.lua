-- Handed-over states survive a heal or a stop that meets other changes.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"

local function setup(replicas)
  local tally = { init_ms = 500 }
  function tally.start(version)
    if version == tally.refused then return nil, "refused" end
    return phub.gen_server.start_link(tally, version)
  end
  function tally.init(version)
    phub.process.sleep(tally.init_ms)
    return { sum = 0, version = version }
  end
  function tally.alter_handover_state(state, other) return { sum = state.sum + other.sum, version = state.version } end
  function tally.handle_call(state, amount)
    if tally.call_ms then phub.process.sleep(tally.call_ms) end
    state.sum = state.sum + amount
    return state
  end
  package.loaded.tally = tally
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration.hot_swap { handover = true },
    redundancy_strategy = phub.strategy.redundancy.replication {
      replication_factor = replicas,
      replication_model = "active_passive",
    },
  })
end

local function add(amount)
  return assert(phub.call("h", { id = "t", start = { "tally", "start", { "old" } } }, amount, 30000))
end

local function upgrade() return phub.restart_child("h", { id = "t", start = { "tally", "start", { "new" } } }) end

local function configure(key, value) package.loaded.tally[key] = value end

local function new_cluster(seed, nodes, replicas)
  local cluster = testing.cluster { nodes = 0, seed = seed }
  for _ = 1, nodes do cluster:add():run(setup, replicas) end
  cluster:settle()
  cluster[1]:run(add, 0)
  cluster:sleep(5000)
  return cluster
end

for seed = FIRST_SEED, FIRST_SEED + 4 do
  describe("with seed " .. seed .. ",", function()
    for _, replicas in ipairs { 1, 3 } do
      for _, refused in ipairs { "no", "new" } do
        it(("a heal merges all states: factor %d, two nodes refuse %s specs"):format(replicas, refused), function()
          local cluster <close> = new_cluster(seed, 3, replicas)
          cluster:cut({ 1 }, { 2 }, { 3 })
          cluster:sleep(30000)
          assert(cluster[1]:run(upgrade))
          for i = 2, 3 do cluster[i]:run(configure, "refused", refused) end
          for i, amount in ipairs { 1, 10, 100 } do cluster[i]:run(add, amount) end
          cluster:heal()
          cluster:slow(1, 20)
          cluster:sleep(60000)
          assert.same({ sum = 111, version = "new" }, cluster[1]:run(add, 0))
        end)
      end
    end

    for call_ms, sum in pairs { [15000] = 1, [10000000] = 0 } do
      it("an outdated instance gets a limited time for a callback of " .. call_ms .. " ms", function()
        local cluster <close> = new_cluster(seed, 2, 1)
        local holder = cluster[1]:run(function() return (next((select(2, phub.child_lookup("h", "t"))))) end)
        local old = holder == cluster[1].name and 1 or 2
        cluster:cut({ 1 }, { 2 })
        cluster:sleep(30000)
        assert(cluster[3 - old]:run(upgrade))
        cluster[old]:run(function()
          package.loaded.tally.call_ms = call_ms
          phub.process.spawn(phub.call, "h", "t", 1)
          phub.process.sleep(100)
          package.loaded.tally.call_ms = nil
        end)
        cluster:heal()
        cluster:sleep(90000)
        assert.same({ sum = sum, version = "new" }, cluster[1]:run(add, 0))
        assert.equal(sum == 0, cluster:log():find "child t loses the state" ~= nil)
      end)
    end

    it("the active replica of a stopping node waits for a node that is joining", function()
      local cluster <close> = new_cluster(seed, 2, 2)
      cluster:cut({ 1 }, { 2 })
      cluster:sleep(30000)
      cluster[1]:run(add, 1)
      cluster[2]:run(add, 10)
      cluster:heal()
      cluster:slow(20, 20)
      cluster[1]:run(function()
        while not phub.node.list()[1] do phub.process.sleep(5) end
      end)
      cluster[1]:stop()
      assert.equal(11, cluster[2]:run(add, 0).sum)
    end)

    local function stop_beside_start(init_ms)
      local cluster = new_cluster(seed, 1, 2)
      cluster[1]:run(add, 1)
      cluster:add():run(setup, 2)
      cluster[2]:run(configure, "init_ms", init_ms)
      cluster:sleep(2000)
      cluster[1]:stop()
      return cluster
    end

    it("the active replica of a stopping node waits for a standby that is starting", function()
      local cluster <close> = stop_beside_start(4000)
      assert.equal(1, cluster[2]:run(add, 0).sum)
    end)

    it("it logs the loss, if that start hangs", function()
      local cluster <close> = stop_beside_start(1e7)
      assert.matches("child t loses its state", cluster:log())
      assert.not_matches("could be handed over in time", cluster:log())
    end)

    it("a new spec is not acknowledged if a replica is cut off before its restart", function()
      local cluster <close> = new_cluster(seed, 3, 2)
      local holders = cluster[1]:run(function() return (select(2, phub.child_lookup("h", "t"))) end)
      local requester
      for _, node in ipairs(cluster) do
        if not holders[node.name] then requester = node end
        node:run(configure, "init_ms", 15000)
      end
      requester:run(function()
        phub.process.spawn(function() package.loaded.tally.error = select(2, upgrade()) end)
      end)
      cluster:sleep(1000)
      local running = requester:run(function() return (select(2, phub.child_lookup("h", "t"))) end)
      for i, node in ipairs(cluster) do
        if running[node.name] then cluster:cut({ i }, { i % 3 + 1, (i + 1) % 3 + 1 }) end
      end
      cluster:sleep(70000)
      assert.equal("noconnection", requester:run(function() return package.loaded.tally.error.code end))
    end)
  end)
end
