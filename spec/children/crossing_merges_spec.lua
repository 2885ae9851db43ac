-- After a partition, two active replicas may hand their states to each other at the same moment. Both are then refused.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = 3
local REST_MS = 20000

-- ---- On the nodes

local function define_server()
  local server = {}
  function server.start() return phub.gen_server.start_link(server) end
  function server.init() return { items = {} } end
  function server.handle_call(state, item)
    if item then state.items[item] = true end
    return state.items
  end
  function server.prepare_handover_state(state) return state.items end
  function server.alter_handover_state(state, items)
    for item in pairs(items) do state.items[item] = true end
    return state
  end
  package.loaded.server = server
end

-- The child belongs on the last two nodes by name.
local function start_hub(redundancy)
  define_server()
  local last = { name = "last" }
  function last.init() end
  function last.children_init() return true end
  function last.belongs_to(_, _, ids, _, nodes)
    local reversed, places = {}, {}
    for i = #nodes, 1, -1 do table.insert(reversed, nodes[i]) end
    for _, id in ipairs(ids) do places[id] = reversed end
    return places
  end
  assert(phub.start_link {
    hub_id = "h",
    distribution_strategy = last,
    redundancy_strategy = redundancy,
    migration_strategy = phub.strategy.migration.cold_swap { handover = true },
  })
end

local function select_first_node()
  local pair = { name = "pair" }
  function pair.init() end
  function pair.replication_factor() return 2 end
  function pair.master_node(_, _, _, nodes)
    table.sort(nodes)
    return nodes[1]
  end
  start_hub(pair)
end

local function replicate()
  start_hub(phub.strategy.redundancy.replication { replication_model = "active_passive" })
end

local function start() assert(phub.call("h", { id = "c", start = { "server", "start" } }, false)) end

-- Returns the items of the active instance. Without an item, it only reads them.
local function add(item) return assert(phub.call("h", "c", item or false)) end

local function has_instance()
  local _, instances = phub.child_lookup("h", "c")
  return instances[phub.node.self()] ~= nil
end

-- ---- In the test

local function hosts(cluster)
  local results = {}
  for i, node in ipairs(cluster) do results[i] = node:run(has_instance) end
  return results
end

local function new_cluster(nodes, setup)
  local cluster = testing.cluster { nodes = nodes, setup = setup, delays = { network = 20 } }
  cluster[1]:run(start)
  cluster:settle()
  return cluster
end

local function it_always(name, test)
  it(name, function() testing.seeds(SEEDS, test, FIRST_SEED) end)
end

describe("two active replicas that hand over to each other", function()
  it_always("merge if master_node selects the one that has to move", function()
    local cluster <close> = new_cluster(3, select_first_node)
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(REST_MS)
    cluster[1]:run(add, "first")
    cluster[2]:run(add, "second")
    cluster:heal()
    cluster:sleep(REST_MS)
    assert.same({ false, true, true }, hosts(cluster))
    assert.same({ first = true, second = true }, cluster[3]:run(add))
  end)

  it_always("merge if both have to move", function()
    local cluster <close> = new_cluster(4, replicate)
    for i = 3, 4 do cluster[i]:stop() end
    cluster:cut({ 1, 3 }, { 2, 4 })
    cluster:sleep(REST_MS)
    for i = 3, 4 do cluster[i]:start() end -- each gets a standby
    cluster:sleep(REST_MS)
    cluster[1]:run(add, "first")
    cluster[2]:run(add, "second")
    cluster:heal()
    cluster:sleep(REST_MS)
    assert.same({ false, false, true, true }, hosts(cluster))
    assert.same({ first = true, second = true }, cluster[3]:run(add))
  end)
end)
