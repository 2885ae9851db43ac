-- Zones as actors and operators see them. core/hub/durable/test/test_zones.c has the seeds with slow disks.
local phub = require "phub"
local testing = require "phub.testing"
local operated = require "spec.support.operated"
local seed = require "spec.support.seed"

local APP, COUNTERS = "examples/deploy/house.lua", 40

local function increment(node, expected)
  node:run(function()
    local Counter = phub.actor "counter"
    for i = 1, COUNTERS do assert.equal(expected, assert(Counter("c" .. i):next())) end
  end)
end

local function start(nodes, zones)
  local cluster = testing.cluster { nodes = nodes, zones = zones, actors = APP, seed = seed }
  increment(cluster[1], 1)
  return cluster
end

describe("zones", function()
  it("are added by a deploy, after which one may be lost with its disks", function()
    local cluster <close> = start(6)
    for i, node in ipairs(cluster) do node.zone = "z" .. i % 3 end
    cluster:deploy(APP)
    for _, node in ipairs(cluster:zone "z0") do
      node:kill()
      node:erase()
    end
    cluster:settle()
    increment(cluster[1], 2)
    local text = operated.problems(cluster[1]).zone_needed.text
    assert.matches("it needs 4 nodes, and other zones run 2", text)
    assert.matches(("absent: %s, %s"):format(cluster[3].name, cluster[6].name), text, 1, true)
    for _, node in ipairs(cluster:zone "z0") do node:start() end
    operated.await_success(cluster[3])
    increment(cluster[3], 3)
  end)

  it("cause warnings if one has a majority, or both copies", function()
    local cluster <close> = start(3, { "big", "small" })
    local problems, list = operated.problems(cluster[2])
    assert.equal("would lose its majority with zone big, which has 2 of the 3 voters", problems.zone_majority.text)
    assert.equal(1, #list)
    cluster[2]:stop()
    increment(cluster[1], 2)
    assert.equal(COUNTERS, operated.problems(cluster[1]).same_zone.count)
  end)

  it("cause no warning if there is only one", function()
    local cluster <close> = start(3, { "a", "A" })
    assert.equal(3, #cluster:zone "A")
    assert.same({}, (operated.problems(cluster[1])))
  end)

  it("move each actor once when they stop, however long their gateways take", function()
    local cluster <close> = start(9, { "a", "b", "c" })
    cluster:settle()
    local function read(node) return node:run(function() return require "phub.inspect.metrics".read() end) end
    local leavers, before = cluster:zone "a", {}
    for i, node in ipairs(leavers) do before[i] = read(node).child_moves_total end
    for i, node in ipairs(leavers) do
      node:run(function()
        require "phub.internal.leaving".register("gateways", function() phub.process.sleep((i - 1) * 2000) end)
        phub.process.spawn(phub.node.stop)
      end)
      cluster:sleep(50)
    end
    cluster:sleep(8000)
    for i, node in ipairs(leavers) do
      assert.same({ 0, before[i] }, { read(node).hubs, read(node).child_moves_total })
    end
    increment(cluster[2], 2)
  end)
end)
