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
