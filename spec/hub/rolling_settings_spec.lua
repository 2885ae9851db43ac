-- skip: valgrind (simulated clusters take too long)
-- Rolling restarts that change the settings of a hub, in simulated clusters.
local phub = require "phub"
local testing = require "phub.testing"

local function start_hub(config, replication)
  local counter = {}
  package.loaded.counter = counter
  function counter.start(first) return phub.gen_server.start_link(counter, first) end
  function counter.init(first)
    if first ~= "saved" then return { n = first or 0 } end
    local saved, err = phub.process.saved()
    assert(not err, "no saved state")
    return { n = saved or 0, saves = true }
  end
  function counter.handle_call(state, by)
    state.n = state.n + by
    if state.saves then assert(phub.process.save(state.n)) end
    return state.n
  end
  config.hub_id = "h"
  config.redundancy_strategy = replication and phub.strategy.redundancy.replication(replication)
  config.partition_tolerance_strategy = config.quorum and phub.strategy.partition_tolerance.static_quorum(config.quorum)
  config.quorum = nil
  assert(phub.start_link(config))
end

local function start_cluster(config)
  local cluster = testing.cluster { nodes = 3 }
  for _, node in ipairs(cluster) do node:run(start_hub, config) end
  cluster:settle()
  return cluster
end

local function roll(cluster, config, replication)
  for _, node in ipairs(cluster) do
    node:stop()
    node:start()
    node:run(start_hub, config, replication)
    cluster:sleep(5000)
  end
end

local function spec(id, fields)
  fields = fields or {}
  return { id = id, start = { "counter", "start", { fields.first } }, durable = fields.durable }
end

local function list(version, ...) return { child_specs_version = version, child_specs = { ... } } end
local function is_durable() return phub.child_lookup("h", "a").durable == true end
local function count_warnings(cluster, pattern) return (select(2, cluster:log():gsub("warn[^\n]*" .. pattern, ""))) end

describe("a list of static children that changes only `durable`", function()
  it("replaces the child, in both directions", function()
    local cluster <close> = start_cluster(list(1, spec "a"))
    roll(cluster, list(2, spec("a", { durable = true })))
    assert.is_true(cluster[1]:run(is_durable))
    assert.equal(7, cluster[1]:run(function()
      assert(phub.call("h", "a", 7))
      assert(phub.restart_child("h", "a"))
      return phub.call("h", "a", 0)
    end))
    roll(cluster, list(3, spec "a"))
    assert.is_false(cluster[1]:run(is_durable))
  end)

  it("starts a child that was stopped", function()
    local cluster <close> = start_cluster(list(1, spec "a"))
    cluster[1]:run(function() assert(phub.stop_child("h", "a", { awaitable = true }):await().status == "ok") end)
    roll(cluster, list(2, spec("a", { durable = true })))
    assert.is_true(cluster[1]:run(is_durable))
  end)

  it("is ignored with a warning under the same version", function()
    local cluster <close> = start_cluster(list(1, spec "a"))
    roll(cluster, list(1, spec("a", { durable = true })))
    assert.is_false(cluster[1]:run(is_durable))
    assert.equal(3, count_warnings(cluster, "two different child_specs"))
  end)
end)

describe("a change to replication", function()
  local SAVERS = 6
  local CHILDREN = {
    ["durable children"] = spec("s", { durable = true }),
    ["children that use process.save"] = spec("s", { first = "saved" }),
  }

  -- Adds 1 to each saver, and checks its sum and the instances of all children.
  local function check_children(child, sum)
    for i = 1, SAVERS do
      child.id = "s" .. i
      assert(assert(phub.call("h", child, 1)) == sum, child.id .. " has lost its state")
      assert(#phub.get_pids("h", child.id) == 1, child.id .. " has replicas")
    end
    assert(phub.call("h", spec "plain", 0))
    return #phub.get_pids("h", "plain")
  end

  local function restart_and_migrate(child)
    for i = 1, SAVERS do
      child.id = "s" .. i
      assert(phub.restart_child("h", child))
      assert(phub.migrate_child("h", child.id, phub.node.self()))
    end
  end

  local function play(child, config, replication)
    local cluster <close> = start_cluster(config)
    local sum = 0
    local function plain_instances()
      sum = sum + 1
      return cluster[1]:run(check_children, child, sum)
    end
    assert.equal(1, plain_instances())
    roll(cluster, config, replication)
    assert.equal(2, plain_instances())

    cluster:add():run(start_hub, config, replication)
    cluster:sleep(5000)
    assert.equal(2, plain_instances())

    cluster[2]:kill()
    cluster:sleep(30000)
    assert.equal(2, plain_instances())

    cluster[1]:run(restart_and_migrate, child)
    assert.equal(2, plain_instances())
    assert.is_nil(cluster:log():find "no saved state")

    -- The id of a stopped saver is like any other.
    cluster[1]:run(function() assert(phub.stop_child("h", "s1", { awaitable = true }):await():format()) end)
    assert.equal("incompatible_strategies", cluster[1]:run(function()
      return select(2, phub.call("h", spec("s1", { durable = true }), 0)).code
    end))
    assert.equal(0, cluster[1]:run(function() return phub.call("h", spec "s1", 0) end))
    cluster:sleep(5000)
    assert.equal(2, cluster[1]:run(function() return #phub.get_pids("h", "s1") end))
  end

  for kind, child in pairs(CHILDREN) do
    for _, model in ipairs { "active_active", "active_passive" } do
      local replication = { replication_factor = 2, replication_model = model }
      it(("gives %s replicas to all but %s"):format(model, kind), function() play(child, {}, replication) end)
      it(("gives %s replicas to all but %s, under a quorum"):format(model, kind), function()
        play(child, { quorum = { quorum_size = 2 } }, replication)
      end)
    end
  end
end)
