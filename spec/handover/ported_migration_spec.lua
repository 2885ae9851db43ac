-- A migration strategy that moves children with phub.distributor, as those of ProcessHub do, loses nothing.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 24

local function setup(steps, replicas, init_ms)
  local distributor = require "phub.distributor"
  local tally = {}
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init()
    phub.process.sleep(init_ms or 0)
    return { sum = 0 }
  end
  function tally.handle_call(state, amount)
    state.sum = state.sum + amount
    return state.sum
  end
  package.loaded.tally = tally

  local ported = { name = "ported", handover = true, init = function() end }
  function ported.handle_migration(_, hub, children, node)
    local ids = {}
    for i, child in ipairs(children) do ids[i] = child.spec.id end
    tally.offered = (tally.offered or 0) + #ids
    for step in steps:gmatch "%a+" do
      if step == "wait" then phub.process.sleep(10000) end
      if step == "start" then assert(distributor.children_redist_init(hub, node, children)) end
      if step == "await" then
        local result = assert(distributor.children_redist_init(hub, node, children, { awaitable = true })):await()
        tally.started = (tally.started or 0) + #result.started
      end
      if step == "stop" then assert(phub.stop_children(hub, ids, { awaitable = true })):await() end
      if step == "worker" then phub.process.spawn(distributor.children_terminate, hub, ids) end
      if step == "terminate" then assert(distributor.children_terminate(hub, ids)) end
    end
  end
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = ported,
    redundancy_strategy = phub.strategy.redundancy.replication {
      replication_factor = replicas,
      replication_model = "active_passive",
    },
  })
end

local function start_all(count)
  for i = 1, count do assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, 1)) end
end

local function total(count)
  local sum = 0
  for i = 1, count do sum = sum + (phub.call("h", "t" .. i, 0) or 0) end
  return sum
end

local function stop_all(count)
  for i = 1, count do assert(phub.stop_child("h", "t" .. i, { awaitable = true })):await() end
end

local function registered()
  local count = 0
  for _ in pairs(phub.process_list("h", "global")) do count = count + 1 end
  return count
end

local function offered() return package.loaded.tally.offered or 0 end

local function new_cluster(seed, nodes, steps, replicas)
  local cluster = testing.cluster { nodes = 0, seed = seed }
  for _ = 1, nodes do cluster:add():run(setup, steps, replicas) end
  cluster:settle()
  cluster[1]:run(start_all, CHILDREN)
  cluster:sleep(2000)
  return cluster
end

-- The children belong to their old nodes again by the time the strategy acts.
local function lose_destination(seed, steps, replicas)
  local cluster = new_cluster(seed, replicas, "wait " .. steps, replicas)
  local newcomer = cluster:add()
  newcomer:run(setup, steps, replicas)
  cluster:sleep(3000)
  assert.is_true(cluster[1]:run(offered) > 0)
  newcomer:stop()
  cluster:sleep(30000)
  return cluster
end

for seed = FIRST_SEED, FIRST_SEED + 2 do
  for _, steps in ipairs { "start terminate", "terminate start" } do
    describe(("with seed %d, the steps '%s' keep all states"):format(seed, steps), function()
      for replicas = 1, 2 do
        it("while nodes join and leave: factor " .. replicas, function()
          local cluster <close> = new_cluster(seed, 2, steps, replicas)
          for _ = 1, 2 do cluster:add():run(setup, steps, replicas) end
          for i = 1, 3 do
            cluster:sleep(20000)
            cluster[i]:stop()
            assert.equal(CHILDREN, cluster[4]:run(total, CHILDREN))
          end
        end)

        it("if the destination has left meanwhile: factor " .. replicas, function()
          local cluster <close> = lose_destination(seed, steps, replicas)
          assert.equal(CHILDREN, cluster[1]:run(total, CHILDREN))
        end)
      end

      it("if a node stops while the standbys start", function()
        local cluster <close> = new_cluster(seed, 1, steps, 2)
        cluster:add():run(setup, steps, 2, 4000)
        cluster:sleep(2000)
        cluster[1]:stop()
        assert.equal(CHILDREN, cluster[2]:run(total, CHILDREN))
      end)
    end)
  end

  for _, steps in ipairs { "wait start terminate", "terminate wait start", "terminate wait await" } do
    for replicas = 1, 2 do
      it(("with seed %d, the steps '%s' restart no stopped child: factor %d"):format(seed, steps, replicas), function()
        local cluster <close> = new_cluster(seed, replicas, steps, replicas)
        cluster:add():run(setup, steps, replicas)
        cluster:sleep(2000)
        assert.is_true(cluster[1]:run(offered) > 0)
        cluster[1]:run(stop_all, CHILDREN)
        cluster:sleep(30000)
        assert.equal(0, cluster[1]:run(registered))
      end)
    end
  end

  for _, steps in ipairs { "stop start", "worker wait start" } do
    it(("with seed %d, the steps '%s' restart what the strategy has stopped"):format(seed, steps), function()
      local cluster <close> = new_cluster(seed, 1, steps, 1)
      cluster:add():run(setup, steps, 1)
      cluster:sleep(20000)
      assert.is_true(cluster[1]:run(offered) > 0)
      assert.equal(CHILDREN, cluster[1]:run(registered))
    end)
  end

  it(("with seed %d, the future of children_redist_init lists the moved children"):format(seed), function()
    local cluster <close> = new_cluster(seed, 1, "terminate await", 1)
    cluster:add():run(setup, "terminate await", 1, 4000)
    cluster:sleep(20000)
    assert.equal(cluster[1]:run(offered), cluster[1]:run(function() return package.loaded.tally.started end))
  end)

  it(("with seed %d, children_terminate alone loses no replicated child"):format(seed), function()
    local cluster <close> = lose_destination(seed, "terminate", 2)
    cluster[1]:stop()
    assert.equal(CHILDREN, cluster[2]:run(total, CHILDREN))
  end)

  it(("with seed %d, children_terminate alone also stops a child that no longer has to move"):format(seed), function()
    local cluster <close> = lose_destination(seed, "terminate", 1)
    assert.equal(CHILDREN - cluster[1]:run(offered), cluster[1]:run(total, CHILDREN))
  end)
end
