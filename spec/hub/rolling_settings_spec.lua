-- skip: valgrind (simulated clusters take too long)
-- Rolling restarts that change the settings of a hub, in simulated clusters.
local phub = require "phub"
local testing = require "phub.testing"

local function start_hub(config, factor)
  local counter = {}
  package.loaded.counter = counter
  function counter.start(first) return phub.gen_server.start_link(counter, first) end
  function counter.init(first)
    if first == "saved" then return { n = phub.process.saved() or 0, saves = true } end
    return { n = first or 0 }
  end
  function counter.handle_call(state, by)
    state.n = state.n + by
    if state.saves then assert(phub.process.save(state.n)) end
    return state.n
  end
  config.hub_id = "h"
  config.redundancy_strategy = factor and phub.strategy.redundancy.replication { replication_factor = factor }
  assert(phub.start_link(config))
end

local function start_cluster(config)
  local cluster = testing.cluster { nodes = 3 }
  for _, node in ipairs(cluster) do node:run(start_hub, config) end
  cluster:settle()
  return cluster
end

local function roll(cluster, config, factor)
  for _, node in ipairs(cluster) do
    node:stop()
    node:start()
    node:run(start_hub, config, factor)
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

describe("a list of static children without a version", function()
  local function warnings_after(...)
    local cluster <close> = start_cluster(list(nil, spec "a", spec "b"))
    cluster[1]:stop()
    cluster[1]:start()
    cluster[1]:run(start_hub, list(nil, ...))
    cluster:sleep(20000)
    assert.equal(0, cluster[1]:run(function() return phub.call("h", "a", 0) end))
    return count_warnings(cluster, "raise child_specs_version")
  end

  it("gets one warning if it changes or renames a child", function()
    assert.equal(1, warnings_after(spec("a", { first = 5 }), spec("b", { first = 5 })))
    assert.equal(1, warnings_after(spec "a", spec "c"))
  end)

  it("gets none if it is the same, only adds children, or is empty", function()
    assert.equal(0, warnings_after(spec "a", spec "b"))
    assert.equal(0, warnings_after(spec "a", spec "b", spec "c"))
    assert.equal(0, warnings_after())
  end)
end)

describe("a change to replication", function()
  local SAVERS = 6

  local function start_children(child)
    for i = 1, SAVERS do
      child.id = "s" .. i
      assert(phub.call("h", child, 7))
    end
    assert(phub.call("h", spec "plain", 0))
  end

  local function instances(id) return #phub.get_pids("h", id) end

  local function play(child)
    local cluster <close> = start_cluster {}
    cluster[1]:run(start_children, child)
    cluster:sleep(3000)
    roll(cluster, {}, 2)
    assert.is_true(count_warnings(cluster, "replication is suspended") > 0)
    cluster[2]:kill()
    cluster:sleep(60000)
    for i = 1, SAVERS do
      assert.equal(8, cluster[1]:run(function() return assert(phub.call("h", "s" .. i, 1)) end))
      assert.equal(1, cluster[1]:run(instances, "s" .. i))
    end
    assert.equal(1, cluster[1]:run(instances, "plain"))
    cluster[1]:run(function()
      for i = 1, SAVERS do assert(phub.stop_child("h", "s" .. i)) end
    end)
    cluster:sleep(20000)
    assert.equal(2, cluster[1]:run(instances, "plain"))
  end

  it("waits while the hub has durable children", function() play(spec("s", { durable = true })) end)

  it("waits while the hub has children that use process.save", function()
    play { start = { "counter", "start", { "saved" } } }
  end)
end)
