-- An active replica that hands its state to another one restarts on its own node.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = 3
local REST_MS = 20000
local HOOKS = {
  "child_process_pid_update", "pre_children_start", "post_children_start", "process_startups",
  "children_migrated", "handover_delivered",
}

-- ---- On the nodes

local function define_server()
  local server = { hooks = {}, starts = 0 }
  function server.start() return phub.gen_server.start_link(server) end
  function server.init()
    phub.process.trap_exit(true)
    while server.is_held do phub.process.sleep(1) end
    server.starts = server.starts + 1
    return { items = {} }
  end
  function server.handle_call(state, item)
    if item then state.items[item] = true end
    return state.items
  end
  function server.handle_cast(state, item) state.items[item] = true end
  function server.prepare_handover_state(state)
    if server.on_capture then server.on_capture() end
    return state.items
  end
  function server.alter_handover_state(state, items)
    for item in pairs(items) do state.items[item] = true end
    return state
  end
  function server.terminate() phub.process.sleep(500) end
  package.loaded.server = server
  return server
end

local function setup()
  local server = define_server()

  -- Prefers the last nodes by name, so that an instance which is placed anew goes to one that has joined.
  local last = { name = "last", sticky = true }
  function last.init() end
  function last.children_init() return true end
  function last.belongs_to(_, _, ids, _, nodes)
    local reversed, places = {}, {}
    for i = #nodes, 1, -1 do table.insert(reversed, nodes[i]) end
    for _, id in ipairs(ids) do places[id] = reversed end
    return places
  end

  local pair = { name = "pair" }
  function pair.init(_, hub) server.hub = hub end
  function pair.replication_factor() return 2 end
  function pair.master_node(_, _, _, nodes)
    table.sort(nodes)
    return server.selects_second and nodes[2] or nodes[1]
  end

  assert(phub.start_link {
    hub_id = "h",
    distribution_strategy = last,
    redundancy_strategy = pair,
    migration_strategy = phub.strategy.migration.cold_swap { handover = true },
  })
end

local function record_hooks()
  local hooks = package.loaded.server.hooks
  for _, name in ipairs(HOOKS) do
    local function record() table.insert(hooks, name) end
    assert(phub.register_hook_handlers("h", phub.hook[name], { { id = "record", fn = record } }))
  end
end

local function select_second()
  package.loaded.server.selects_second = true
  package.loaded.server.hub:ask_again()
end

local function get(name) return package.loaded.server[name] end
-- Returns the items of the active instance. Without an item, it only reads them.
local function add(item) return assert(phub.call("h", "c", item or false)) end

-- ---- In the test

-- Node 1 has the active instance, and node 2 the standby. The strategy prefers node 3.
-- Node 2 joins later, because its instance would be active for a while if it ran first.
local function new_cluster(restart)
  local cluster = testing.cluster { nodes = 1, setup = setup }
  cluster[1]:run(function()
    local spec = { id = "c", start = { "server", "start" }, restart = restart }
    assert(phub.call("h", spec, "first"))
  end)
  for _ = 2, 3 do
    cluster:add()
    cluster:settle()
  end
  return cluster
end

local function on_all(cluster, fn, ...)
  local results = {}
  for i, node in ipairs(cluster) do results[i] = node:run(fn, ...) end
  return results
end

local function give_way(cluster)
  on_all(cluster, select_second)
  cluster:sleep(REST_MS)
end

-- For each node: does it run an instance?
local function hosts(cluster)
  return on_all(cluster, function()
    local _, instances = phub.child_lookup("h", "c")
    return type(instances) == "table" and instances[phub.node.self()] ~= nil
  end)
end

local function on_capture(node, fn)
  node:run(function() package.loaded.server.on_capture = fn end)
end

local function crash() phub.process.kill(phub.process.self(), "kill") end

local function it_always(name, test)
  it(name, function() testing.seeds(SEEDS, test, FIRST_SEED) end)
end

describe("an active replica that gives way under a sticky strategy", function()
  it_always("is reported as a restart, and not as a start or a move", function()
    local cluster <close> = new_cluster()
    on_all(cluster, record_hooks)
    give_way(cluster)
    assert.same({
      { "handover_delivered", "child_process_pid_update" },
      { "child_process_pid_update" },
      { "child_process_pid_update" },
    }, on_all(cluster, get, "hooks"))
    assert.same({ first = true }, cluster[3]:run(add))
  end)

  it_always("restarts on its node if its state cannot be captured", function()
    local cluster <close> = new_cluster()
    on_capture(cluster[1], function() error "on purpose" end)
    give_way(cluster)
    assert.same({ true, true, false }, hosts(cluster))
    assert.same({ 2, 1, 0 }, on_all(cluster, get, "starts"))
  end)

  it_always("restarts on its node after a partition", function()
    local cluster <close> = new_cluster()
    cluster[3]:stop() -- or it would start an instance in the partition
    cluster:cut({ 1 }, { 2 })
    cluster:sleep(REST_MS)
    cluster[2]:run(add, "second")
    on_capture(cluster[2], function()
      while #phub.nodes "h" < 2 do phub.process.sleep(10) end -- until node 3 has joined again
    end)
    cluster:heal()
    cluster[3]:start()
    cluster:sleep(REST_MS)
    assert.same({ 1, 2, 0 }, on_all(cluster, get, "starts"))
    assert.same({ true, true, false }, hosts(cluster))
    assert.same({ first = true, second = true }, cluster[3]:run(add))
  end)

  it_always("ends a temporary child if it crashes before it has handed over", function()
    local cluster <close> = new_cluster "temporary"
    on_capture(cluster[1], crash)
    give_way(cluster)
    assert.same({ false, false, false }, hosts(cluster))
    assert.same({ 1, 1, 0 }, on_all(cluster, get, "starts"))
  end)

  it_always("restarts a temporary child if it crashes after it has handed over", function()
    local cluster <close> = new_cluster "temporary"
    cluster[1]:run(function() package.loaded.server.terminate = crash end)
    give_way(cluster)
    assert.same({ true, true, false }, hosts(cluster))
    assert.same({ first = true }, cluster[3]:run(add))
  end)
end)

describe("a replica that runs before the one that the strategy prefers", function()
  it_always("serves calls until it gives way, and has restarted when the cluster has settled", function()
    local CALLS = 200
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    cluster[1]:run(function() package.loaded.server.is_held = true end)
    cluster[2]:run(function() assert(phub.call("h", { id = "c", start = { "server", "start" } }, 1)) end)
    assert.same({ 0, 1 }, on_all(cluster, get, "starts"))

    cluster[1]:run(function()
      for item = 2, CALLS do
        if item == CALLS // 2 then package.loaded.server.is_held = false end
        if item % 2 == 0 then add(item) else phub.cast("h", "c", item) end
      end
    end)
    cluster:settle()
    assert.same({ 1, 2 }, on_all(cluster, get, "starts"))
    local items = cluster[2]:run(add)
    for item = 1, CALLS do assert.is_true(items[item], item) end
  end)
end)
