-- skip: valgrind (simulated clusters take too long)
-- Rolling restarts that change the settings of a hub, in simulated clusters.
local phub = require "phub"
local testing = require "phub.testing"

local function start_hub(config, factor)
  local counter = {}
  package.loaded.counter = counter
  function counter.start(first) return phub.gen_server.start_link(counter, first) end
  function counter.init(first) return { n = first or 0 } end
  function counter.handle_call(state, by)
    state.n = state.n + by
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
