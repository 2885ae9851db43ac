-- Custom strategies together with options, former_strategies and children that change.
local phub = require "phub"
local testing = require "phub.testing"

local CHILDREN = 40

local function start_hub(configure, ...)
  local tally = {}
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init() return { sum = 0 } end
  function tally.handle_call(state, amount)
    if amount == "stay" then phub.process.stay(true) else state.sum = state.sum + amount end
    return state.sum
  end
  package.loaded.tally = tally
  local config = configure(...)
  config.hub_id = "h"
  assert(phub.start_link(config))
end

local function add_node(cluster, configure, ...)
  local node = cluster:add()
  node:run(function(...) start_hub(configure, ...) end, ...)
  cluster:sleep(5000)
  return node
end

local function new_cluster(nodes, configure, ...)
  local cluster = testing.cluster { nodes = 0 }
  for _ = 1, nodes do add_node(cluster, configure, ...) end
  return cluster
end

local function call_all(message)
  local sum = 0
  for i = 1, CHILDREN do
    sum = sum + assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, message))
  end
  return sum
end

local function count_local()
  local count = 0
  for _ in pairs(phub.process_list("h", "local")) do count = count + 1 end
  return count
end

local function node_of(id) return phub.get_pid("h", id).node end

local function is_partitioned() return phub.is_partitioned "h" end

describe("a custom migration strategy", function()
  local function ported(strategy)
    local distributor = require "phub.distributor"
    function strategy.init() end
    function strategy.handle_migration(_, hub, children, node)
      local ids = {}
      for i, child in ipairs(children) do ids[i] = child.spec.id end
      assert(distributor.children_redist_init(hub, node, children))
      assert(distributor.children_terminate(hub, ids))
    end
    return { migration_strategy = strategy }
  end

  local function inheriting(strategy)
    return { migration_strategy = setmetatable(strategy, { __index = phub.strategy.migration.cold_swap }) }
  end

  for place, strategy in pairs {
    field = { name = "own", handover = true, max_defer_time = 1000 },
    option = { name = "own", options = { handover = true, max_defer_time = 1000 } },
  } do
    for kind, configure in pairs { ported = ported, inherited = inheriting } do
      it(("keeps states with handover as its %s, and a method that is %s"):format(place, kind), function()
        local cluster <close> = new_cluster(1, configure, strategy)
        cluster[1]:run(call_all, 1)
        assert.is_true(add_node(cluster, configure, strategy):run(count_local) > 0)
        assert.equal(CHILDREN, cluster[1]:run(call_all, 0))
      end)
    end

    it("moves deferring children after the max_defer_time in its " .. place, function()
      local cluster <close> = new_cluster(1, inheriting, strategy)
      cluster[1]:run(call_all, "stay")
      assert.is_true(add_node(cluster, inheriting, strategy):run(count_local) > 0)
    end)
  end
end)

describe("a strategy that places a child by its spec", function()
  local function configure()
    local by_spec = { name = "by_spec", init = function() end, children_init = function() return true end }
    function by_spec.belongs_to(_, hub, ids)
      local places = {}
      for _, id in ipairs(ids) do places[id] = hub:child_lookup(id).start[3] end
      return places
    end
    return { distribution_strategy = by_spec }
  end

  local function spec_for(node) return { id = "a", start = { "tally", "start", { node.name } } } end

  it("is asked again when another node starts the same id", function()
    -- Hubs that start together number their starts alike.
    local cluster <close> = testing.cluster { nodes = 3, setup = function() start_hub(configure) end }
    for _, node in ipairs(cluster) do
      node:run(function(spec) assert(phub.start_child("h", spec, { awaitable = true })):await() end, spec_for(node))
      assert.equal(node.name, node:run(node_of, "a"))
      node:run(function() assert(phub.stop_child("h", "a", { awaitable = true })):await() end)
      cluster:settle()
    end
  end)

  it("is asked again when restart_child changes the spec", function()
    local cluster <close> = new_cluster(3, configure)
    cluster[1]:run(function(spec) assert(phub.call("h", spec, 1)) end, spec_for(cluster[1]))
    for _, node in ipairs(cluster) do
      cluster[1]:run(function(spec) assert(phub.restart_child("h", spec)) end, spec_for(node))
      cluster:sleep(20000)
      assert.equal(node.name, cluster[1]:run(node_of, "a"))
    end
  end)
end)

describe("a former strategy that extends the built-in one that follows it", function()
  local function returning(field, builtin, is_new)
    local own = setmetatable({ name = "own", sticky = true }, { __index = builtin })
    if not is_new then return { [field] = own } end
    return { [field] = builtin, former_strategies = { [field] = own } }
  end

  local function balancer(is_new)
    return returning("distribution_strategy", phub.strategy.distribution.centralized_load_balancer {}, is_new)
  end

  local function quorum(is_new)
    local builtin = phub.strategy.partition_tolerance.dynamic_quorum { quorum_size = 60 }
    return returning("partition_tolerance_strategy", builtin, is_new)
  end

  it("places children on new nodes", function()
    local cluster <close> = new_cluster(1, balancer)
    assert.equal(CHILDREN, add_node(cluster, balancer, true):run(call_all, 1))
  end)

  it("publishes no second scoreboard once the old nodes have left", function()
    local cluster <close> = new_cluster(1, balancer)
    local new = add_node(cluster, balancer, true)
    cluster[1]:stop()
    cluster:sleep(1000)
    assert.equal(3, new:run(function()
      local count = 0
      local function note() count = count + 1 end
      assert(phub.register_hook_handlers("h", "scoreboard_updated", { { id = "note", fn = note } }))
      phub.process.sleep(30000)
      return count
    end))
  end)

  it("partitions a new node that is cut off", function()
    local cluster <close> = new_cluster(3, quorum)
    local new = add_node(cluster, quorum, true)
    assert.is_false(new:run(is_partitioned))
    cluster:cut({ 1, 2, 3 }, { 4 })
    cluster:sleep(20000)
    assert.is_true(new:run(is_partitioned))
  end)
end)
