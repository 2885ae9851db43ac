-- Labels of nodes, and children that require them. All nodes are simulated.
-- skip: valgrind (a simulated node that is killed runs no finalizers, so their memory counts as lost)
-- quick: labels of nodes
local command = require "spec.support.simulated_command"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local EU, US, GPU = { group = "eu" }, { group = "us" }, { group = "us", gpu = "yes" }
local CHILDREN = 30

-- ---- on the nodes ----------------------------------------------------------------------------------------------------

-- A child refuses to start without its labels, and says so in the log.
local function define_worker(is_broken)
  local counter = require "spec.support.counter"
  local worker = {}
  function worker.start(required)
    for name, value in pairs(required) do
      if phub.node.labels()[name] ~= value then
        phub.log.error "started without its labels"
        error "misplaced"
      end
    end
    return counter.start()
  end
  function package.preload.worker() return is_broken and error "the bug" or worker end
end

local function strategies(name)
  local distribution, strategy = phub.strategy.distribution, phub.strategy
  local hashing = distribution.consistent_hashing
  local function with_fallbacks(_, hub, ids, _, nodes) return hashing:belongs_to(hub, ids, #nodes, nodes) end
  local function own(fields)
    fields.name = "own"
    fields.belongs_to = fields.belongs_to or with_fallbacks
    return { distribution_strategy = setmetatable(fields, { __index = hashing }) }
  end
  local function only_first(_, _, ids, _, nodes)
    local places = {}
    table.sort(nodes)
    for _, id in ipairs(ids) do places[id] = { nodes[1] } end
    return places
  end
  local makers = {
    hashing = function() return {} end,
    max_load = function() return { distribution_strategy = hashing { max_load = 1.1 } } end,
    balancer = function() return { distribution_strategy = distribution.centralized_load_balancer {} } end,
    guided = function() return { distribution_strategy = distribution.guided {} } end,
    own = function() return own {} end,
    sticky = function() return own { sticky = true } end,
    only_first = function() return own { belongs_to = only_first } end,
    hot_swap = function() return { migration_strategy = strategy.migration.hot_swap { handover = true } } end,
    replicas = function()
      return { redundancy_strategy = strategy.redundancy.replication { replication_model = "active_passive" } }
    end,
  }
  local options = makers[name]()
  options.migration_strategy = options.migration_strategy or strategy.migration.cold_swap { handover = true }
  return options
end

local function spec_of(id, required, fields)
  local spec = { id = id, start = { "worker", "start", { required } }, requires = required }
  for name, value in pairs(fields or {}) do spec[name] = value end
  return spec
end

local function start_hub(settings)
  define_worker(settings.is_broken)
  local options = strategies(settings.strategy or "hashing")
  options.hub_id = "h"
  options.storage = settings.storage or settings.folder and settings.folder .. "/" .. phub.node.self()
  options.child_specs = settings.child_specs
  options.founding_size = settings.founding_size
  assert(phub.start_link(options))
end

local function start_child(spec, mapping)
  local options = { awaitable = true, child_mapping = mapping and { [spec.id] = mapping } }
  local future, err = phub.start_child("h", spec, options)
  if not future then return nil, err end
  local failure = future:await().errors[1]
  return not failure or nil, failure
end

local function start_group(required, fields)
  for i = 1, CHILDREN do
    assert(start_child(spec_of("c" .. i, required, fields)))
    assert(phub.call("h", "c" .. i, "add") == 1)
  end
end

local function count_by_node()
  local counts = {}
  for _, instances in pairs(phub.process_list "h") do
    for node in pairs(instances) do counts[node] = (counts[node] or 0) + 1 end
  end
  return counts
end

local function count_kept_states()
  local kept = 0
  for i = 1, CHILDREN do kept = kept + assert(phub.call("h", "c" .. i, "state", 30000)).n end
  return kept
end

local function waiting(id) return (select(4, phub.child_lookup("h", id, { with_metadata = true }))) end

-- ---- in the spec -----------------------------------------------------------------------------------------------------

local function open(labels, settings)
  local cluster = testing.cluster { seed = SEED, nodes = #labels, labels = labels, timeout = 120000,
    setup = function() start_hub(settings or {}) end }
  cluster:settle()
  return cluster
end

--- The numbers of the nodes that run children, and how many instances there are.
local function used_nodes(cluster, asker)
  cluster:settle()
  assert.is_nil(cluster:log():find "started without its labels")
  local counts, numbers, total = asker:run(count_by_node), {}, 0
  for number, node in ipairs(cluster) do
    if counts[node.name] then table.insert(numbers, number) end
    total = total + (counts[node.name] or 0)
  end
  return table.concat(numbers, " "), total
end

local function count_logged(cluster, text) return select(2, cluster:log():gsub(text, "")) end

after_each(folders.remove)

describe("the labels of a node", function()
  it("are known to the node and to each hub, with the zone among them", function()
    local cluster <close> = open { GPU, {}, { zone = "B" } }
    local late = cluster:add("A", EU)
    cluster:settle()
    assert.same(GPU, cluster[1]:run(phub.node.labels))
    local all = { [cluster[1].name] = GPU, [cluster[2].name] = {}, [cluster[3].name] = { zone = "b" },
      [late.name] = { group = "eu", zone = "a" } }
    for _, node in ipairs(cluster) do assert.same(all, node:run(phub.labels, "h")) end
    assert.same({ cluster[3] }, cluster:zone "b")
    assert.is_true(cluster[1]:run(start_child, spec_of("a", {}, { requires = { zone = "B" } })))
    assert.equal("3", (used_nodes(cluster, late)))
  end)

  it("cannot be changed through what a program gets", function()
    local cluster <close> = open { EU }
    assert.same(EU, cluster[1]:run(function()
      phub.node.labels().group = "us"
      return phub.node.labels()
    end))
  end)

  it("apply to a hub that has started before its node", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same({ "labels", 1 }, { cluster[1]:run(function(name)
      assert(phub.node.stop())
      start_hub { child_specs = { spec_of("a", EU) } }
      phub.process.sleep(1000)
      local before = waiting "a"
      assert(phub.node.start { name = name, labels = EU })
      return before, phub.call("h", "a", "add")
    end, cluster[1].name) })
  end)

  it("are shown by phub status, also for a node without hubs", function()
    local cluster <close> = testing.cluster { nodes = 4, labels = { EU, EU, GPU, {} } }
    cluster[1]:run(start_hub, {})
    local _, text = command(cluster[1], { "status" })
    assert.matches(("\nlabels gpu=yes group=us: %s\nlabels group=eu: %s %s\n"):format(
      cluster[3].name, cluster[1].name, cluster[2].name), text, 1, true)
    assert.same({ [cluster[1].name] = EU, [cluster[2].name] = EU, [cluster[3].name] = GPU },
      phub.json.decode((select(2, command(cluster[4], { "status", "--json" })))).labels)
  end)

  it("are refused if they are malformed, or contradict the zone", function()
    local many = {}
    for i = 1, 17 do many["label" .. i] = "yes" end
    local wrong = { "gpu=yes", { "gpu" }, { gpu = true }, { gpu = "" }, { gpu = "a b" }, { ["a=b"] = "c" }, many,
      { gpu = ("x"):rep(256) }, { zone = "b" } }
    for _, labels in ipairs(wrong) do
      local _, err = phub.node.start { name = "a@host", zone = "a", labels = labels }
      assert.same({ "invalid_option", "labels" }, { err.code, err.key })
    end
  end)
end)

describe("children that require labels", function()
  for _, strategy in ipairs { "hashing", "hot_swap", "max_load", "balancer", "own", "sticky", "replicas" } do
    it("use all nodes of their group and no other, and keep their states: " .. strategy, function()
      local cluster <close> = open({ EU, EU, EU, US, {} }, { strategy = strategy })
      local asker, instances = cluster[5], strategy == "replicas" and 2 * CHILDREN or CHILDREN
      asker:run(start_group, EU)
      assert.same({ "1 2 3", instances }, { used_nodes(cluster, asker) })
      cluster[1]:run(function() assert(phub.drain "h") end)
      assert.same({ "2 3", instances }, { used_nodes(cluster, asker) })
      cluster[1]:run(phub.undrain, "h")
      cluster[2]:stop()
      assert.same({ "1 3", instances }, { used_nodes(cluster, asker) })
      cluster[3]:stop()
      assert.same({ "1", CHILDREN }, { used_nodes(cluster, asker) })
      assert.equal(CHILDREN, asker:run(count_kept_states))
    end)

    it("follow a restart with other labels: " .. strategy, function()
      local cluster <close> = open({ EU, EU, US, US }, { strategy = strategy })
      cluster[1]:run(start_group, EU)
      cluster[1]:run(function()
        for i = 1, CHILDREN do
          assert(phub.restart_child("h", spec_of("c" .. i, US)))
          for node in pairs(select(2, phub.child_lookup("h", "c" .. i))) do
            assert(phub.labels "h"[node].group == "us")
          end
        end
      end)
      assert.same({ "3 4", strategy == "replicas" and 2 * CHILDREN or CHILDREN }, { used_nodes(cluster, cluster[1]) })
      assert.equal(0, cluster[1]:run(count_kept_states))
    end)
  end

  it("fail with not_alive if their hub stops while the database is converted for them", function()
    local cluster <close> = open({ EU }, { storage = "postgresql:///test" })
    local reason = cluster[1]:run(function()
      local future = assert(phub.start_child("h", spec_of("a", EU), { awaitable = true }))
      assert(phub.stop "h")
      return future:await().errors[1].reason
    end)
    assert.equal("not_alive", reason)
  end)

  it("keep their turn among the requests for an id while the database is converted for them", function()
    local cluster <close> = open({ EU }, { storage = "postgresql:///test" })
    local outcomes = cluster[1]:run(function()
      local futures = {
        assert(phub.start_child("h", spec_of("a", EU), { awaitable = true })),
        assert(phub.start_child("h", spec_of("a", {}), { awaitable = true, check_existing = false })),
        assert(phub.start_child("h", spec_of("b", EU), { awaitable = true })),
        assert(phub.stop_child("h", "b", { awaitable = true })),
      }
      local found = {}
      for i, future in ipairs(futures) do
        local failure = future:await().errors[1]
        found[i] = failure and failure.reason or "ok"
      end
      return found
    end)
    assert.same({ "ok", "already_started", "not_found", "ok" }, outcomes) -- b is stopped before it has run
  end)

  for _, strategy in ipairs { "hashing", "hot_swap" } do
    it("keep their states when an update moves them faster than the database commits: " .. strategy, function()
      local cluster <close> = open({ EU, US }, { storage = "postgresql:///test", strategy = strategy })
      cluster[1]:run(start_group, EU)
      cluster:set_delays { network = 0.1, sync = 20 }
      cluster[1]:run(function()
        local function move(child) child.spec = spec_of(child.id, US) end
        local caller = phub.process.self()
        for i = 1, CHILDREN do
          phub.process.spawn_link(function()
            phub.process.sleep(i) -- so that its write has to wait for that of another child
            phub.process.send(caller, assert(phub.update_children("h", "c" .. i, move)))
          end)
        end
        for _ = 1, CHILDREN do phub.process.receive() end
      end)
      assert.same({ "2", CHILDREN }, { used_nodes(cluster, cluster[1]) })
      assert.equal(CHILDREN, cluster[1]:run(count_kept_states))
    end)
  end

  it("need every label, and an empty table requires none", function()
    local cluster <close> = open { EU, US, GPU }
    cluster[1]:run(start_group, GPU)
    assert.equal("3", (used_nodes(cluster, cluster[1])))
    assert.same(GPU, cluster[2]:run(phub.child_lookup, "h", "c1").requires)
    assert.is_true(cluster[1]:run(start_child, spec_of("any", {})))
    cluster:settle()
    assert.is_nil(cluster[2]:run(phub.child_lookup, "h", "any").requires)
  end)

  it("are refused with a malformed `requires`", function()
    local cluster <close> = open { EU }
    for _, required in ipairs { "eu", true, { "eu" }, { gpu = true }, { gpu = 1 }, { gpu = "" } } do
      local _, err = cluster[1]:run(start_child, spec_of("a", {}, { requires = required }))
      assert.same({ "invalid_child_spec", "requires" }, { err.code, err.key })
    end
  end)

  for _, strategy in ipairs { "hashing", "balancer", "own", "replicas" } do
    it("fail to start, or to restart, with labels that no node has: " .. strategy, function()
      local cluster <close> = open({ EU, GPU }, { strategy = strategy })
      local node = cluster[1]
      local _, failure = node:run(start_child, spec_of("a", { group = "ue" }))
      assert.same({ "invalid_placement", "no node has the label group=ue" }, { failure.reason, failure.message })
      _, failure = node:run(start_child, spec_of("a", { group = "eu", gpu = "yes" }))
      assert.equal("no node has all of gpu=yes, group=eu", failure.message)
      local _, err = node:run(phub.call, "h", spec_of("a", { group = "ue" }), "add")
      assert.same({ "start_failed", "invalid_placement" }, { err.code, err.reason })
      assert.equal(1, node:run(phub.call, "h", spec_of("a", EU), "add"))
      _, err = node:run(phub.restart_child, "h", spec_of("a", { group = "ue" }))
      assert.same({ "invalid_placement", "no node has the label group=ue" }, { err.code, err.message })
      assert.equal(2, node:run(phub.call, "h", "a", "add"))
    end)
  end

  it("fail to start if a mapping or a strategy names only other nodes", function()
    local guided <close> = open({ US, EU }, { strategy = "guided" })
    assert.is_true(guided[1]:run(start_child, spec_of("a", EU), { guided[2].name }))
    local _, failure = guided[1]:run(start_child, spec_of("b", EU), { guided[1].name })
    assert.same({ "invalid_placement", "the child cannot be placed on the nodes with group=eu" },
      { failure.reason, failure.message })
    assert.equal("invalid_placement", select(2, guided[1]:run(phub.restart_child, "h", spec_of("a", US))).code)
    local own <close> = open({ US, EU }, { strategy = "only_first" })
    assert.equal("invalid_placement", select(2, own[1]:run(start_child, spec_of("b", EU))).reason)
  end)

  it("are not bounded by max_load", function()
    local cluster <close> = open({ EU, US, US, US }, { strategy = "max_load" })
    cluster[2]:run(start_group, EU)
    assert.same({ "1", CHILDREN }, { used_nodes(cluster, cluster[2]) })
  end)

  it("cannot be migrated out of their group", function()
    local cluster <close> = open { EU, EU, US }
    cluster[3]:run(start_group, EU)
    assert.equal("invalid_placement", select(2, cluster[3]:run(phub.migrate_child, "h", "c1", cluster[3].name)).code)
    for i = 1, 2 do
      assert(cluster[3]:run(phub.migrate_child, "h", "c1", cluster[i].name))
      assert.equal(cluster[i].name, cluster[3]:run(phub.call, "h", "c1", "where"))
    end
  end)

  it("are kept by the last node of their group when it is drained", function()
    local cluster <close> = open { EU, US }
    cluster[2]:run(start_group, EU)
    assert.equal(CHILDREN, cluster[1]:run(phub.drain, "h").kept)
    assert.is_true(cluster[2]:run(start_child, spec_of("late", EU)))
    assert.same({ "1", CHILDREN + 1 }, { used_nodes(cluster, cluster[2]) })
    assert.equal(CHILDREN, cluster[2]:run(count_kept_states))
  end)

  it("wait without the last node of their group, say why, and lose a state that is not durable", function()
    local cluster <close> = open { EU, US, US }
    local asker = cluster[2]
    asker:run(start_group, EU)
    cluster[1]:stop()
    assert.equal("", (used_nodes(cluster, asker)))
    assert.equal("labels", asker:run(waiting, "c1"))
    assert.equal("labels", select(2, asker:run(phub.call, "h", "c1", "add", 100)).waiting)
    assert.matches("waits for a node with the labels that it requires: no node has the label group=eu",
      select(2, command(asker, { "why", "c1" })), 1, true)
    assert.matches(CHILDREN .. " children wait for a node with", select(2, command(asker, { "status" })), 1, true)
    local logged = count_logged(cluster, "no node has the label group=eu")
    assert.is_true(logged >= 1 and logged <= 4, logged) -- by each arbiter, while the node leaves and afterwards
    cluster:sleep(60000)
    assert.equal(logged, count_logged(cluster, "no node has the label group=eu"))
    cluster[1].labels = US
    cluster[1]:start()
    assert.equal("", (used_nodes(cluster, asker)))
    cluster[3]:stop()
    cluster[3].labels = EU
    cluster[3]:start()
    assert.same({ "3", CHILDREN }, { used_nodes(cluster, asker) })
    assert.equal(0, asker:run(count_kept_states))
  end)

  it("name the module if the nodes of their group lack it", function()
    local cluster <close> = open { US, EU, US }
    for i = 1, 10 do
      local _, failure = cluster[1]:run(start_child, spec_of("a" .. i, EU, { start = { "absent", "start" } }))
      assert.equal("module_not_found", failure.reason)
    end
  end)

  it("may be static, and then wait for their first node", function()
    local cluster <close> = open({ US, US }, { child_specs = { spec_of("a", EU), spec_of("b", US) } })
    assert.equal("labels", cluster[1]:run(waiting, "a"))
    assert.equal(1, cluster[1]:run(phub.call, "h", "b", "add"))
    local late = cluster:add(nil, EU)
    assert.equal(late.name, cluster[1]:run(phub.call, "h", "a", "where"))
  end)

  it("raise the format of a directory whose cluster is not founded yet, which opens again", function()
    local settings = { folder = folders.new_in_memory(), founding_size = 3, child_specs = { spec_of("a", EU) } }
    local cluster <close> = open({ EU }, settings)
    cluster[1]:stop()
    local file = ("%s/%s/hub.db"):format(settings.folder, cluster[1].name)
    assert.equal(8, (">I4"):unpack(folders.read(file), 61))
    cluster[1]:start()
    for _ = 1, 2 do cluster:add(nil, US) end
    cluster[2]:run(start_group, EU, { durable = true })
    assert.same({ "1", CHILDREN + 1 }, { used_nodes(cluster, cluster[2]) })
    assert.equal(0, count_logged(cluster, "damaged"))
  end)

  it("leave the format of directories alone until the first of them starts", function()
    local settings = { folder = folders.new_in_memory() }
    local function format_after(action)
      local cluster <close> = open({ EU, US }, settings)
      cluster[1]:run(action)
      for _, node in ipairs(cluster) do node:stop() end
      return ((">I4"):unpack(folders.read(("%s/%s/hub.db"):format(settings.folder, cluster[2].name)), 61))
    end
    assert.equal(4, format_after(function() assert(start_child(spec_of("a", {}, { durable = true }))) end))
    settings.folder = folders.new_in_memory()
    assert.equal(8, format_after(function() assert(start_child(spec_of("a", EU))) end))
  end)

  for _, storage in ipairs { "directories", "PostgreSQL" } do
    local function settings()
      if storage == "PostgreSQL" then return { storage = "postgresql:///test" } end
      return { folder = folders.new_in_memory() }
    end

    it("save on the only node of their group, and outlast it and a full outage: " .. storage, function()
      local cluster <close> = open({ EU, US, US }, settings())
      cluster[2]:run(start_group, EU, { durable = true })
      assert.same({ "1", CHILDREN }, { used_nodes(cluster, cluster[2]) })
      for _, node in ipairs(cluster) do node:kill() end
      cluster[1].labels = US
      cluster[3].labels = EU
      for _, node in ipairs(cluster) do node:start() end
      assert.equal(CHILDREN, cluster[2]:run(count_kept_states))
      assert.same({ "3", CHILDREN }, { used_nodes(cluster, cluster[2]) })
    end)

    it("wake only in their group, and follow a restart while they sleep: " .. storage, function()
      local cluster <close> = open({ EU, EU, US }, settings())
      local fields = { durable = true, sleep_after = 1000 }
      cluster[3]:run(start_group, EU, fields)
      cluster:sleep(5000)
      assert.equal("", (used_nodes(cluster, cluster[3])))
      assert(cluster[1]:run(phub.restart_child, "h", spec_of("c1", US, fields)))
      cluster:sleep(5000)
      assert.equal(cluster[3].name, cluster[1]:run(phub.call, "h", "c1", "where"))
      assert.equal(CHILDREN, cluster[3]:run(count_kept_states))
      assert.equal(1, cluster[3]:run(count_by_node)[cluster[3].name])
    end)

    it("can be read and stopped while they wait: " .. storage, function()
      local cluster <close> = open({ EU, US, US }, settings())
      cluster[2]:run(start_group, EU, { durable = true })
      cluster[1]:stop()
      assert.equal("", (used_nodes(cluster, cluster[2])))
      assert.matches('"n": ?1', (select(2, command(cluster[2], { "state", "get", "c2" }))))
      cluster[2]:run(function() assert(phub.stop_child("h", "c1", { awaitable = true }):await().status == "ok") end)
      cluster[1]:start()
      assert.equal(2, cluster[2]:run(phub.call, "h", "c2", "add", 30000))
      assert.same({ "1", CHILDREN - 1 }, { used_nodes(cluster, cluster[2]) })
    end)
  end
end)

describe("a restarted node", function()
  local function restart(node, settings)
    node:stop()
    node.cluster.options.setup = function() start_hub(settings) end
    node:start()
  end

  it("is ready without the code of children that it no longer qualifies for", function()
    local cluster <close> = open { EU, EU }
    cluster[2]:run(start_group, EU)
    cluster[1].labels = US
    restart(cluster[1], { is_broken = true })
    assert.equal(0, (command(cluster[1], { "ready", "--wait", "40" })))
  end)

  it("is not ready with broken code, if another node of its group runs the children", function()
    local cluster <close> = open { EU, EU, US }
    cluster[2]:run(start_group, EU)
    restart(cluster[1], { is_broken = true })
    assert.equal(1, (command(cluster[1], { "ready", "--wait", "20" })))
  end)

  it("reports broken code as an outage if it is the only node of its group", function()
    local cluster <close> = open { EU, US }
    cluster[2]:run(start_group, EU)
    restart(cluster[1], { is_broken = true })
    cluster:sleep(5000)
    local _, text = command(cluster[2], { "status" })
    assert.matches("cannot run " .. CHILDREN .. " children: [^\n]*the bug", text)
  end)
end)
