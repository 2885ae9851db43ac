-- A cluster is founded only if each member reaches a majority of its own `join` entries and itself.
local testing = require "phub.testing"
local books = require "spec.support.books"
local simulated_command = require "spec.support.simulated_command"

local SEED = require "spec.support.seed"

local on = books.on

local function name(i) return ("n%d@seed%d"):format(i, SEED) end

-- lists[i]: the numbers of the nodes in the `join` of node i.
local function start(lists, ...)
  local join = {}
  local cluster = testing.cluster { nodes = 0, seed = SEED, timeout = 200000, node = { join = join },
    setup = { "spec.support.books", "start_hub", { {} } } }
  for _ in ipairs(lists) do cluster:add():kill() end
  if ... then cluster:cut(...) end
  for i, list in ipairs(lists) do
    for k = 1, math.max(#join, #list) do join[k] = list[k] and name(list[k]) end
    cluster[i]:start()
  end
  cluster:sleep(20000)
  return cluster
end

local function order(node, what) return on(node, "order", "b", "durable", what) end

local function assert_waits_for(silent, node)
  local orders, text = order(node, "early")
  assert.is_false(orders)
  assert.matches("wait for " .. name(silent) .. ", which may already have their states", text, 1, true)
end

describe("the founding of a cluster", function()
  it("waits on both sides while each has one of two seeds", function()
    local seeds = { 1, 2 }
    local cluster <close> = start({ seeds, seeds, seeds, seeds }, { 1, 3 }, { 2, 4 })
    for i, node in ipairs(cluster) do assert_waits_for(i % 2 + 1, node) end
    cluster:heal()
    cluster:sleep(60000)
    assert(order(cluster[1], "left"))
    assert.truthy(assert(order(cluster[2], "right")).left)
  end)

  it("does not undo a disconnect while it waits for that seed", function()
    local cluster <close> = start { { 1, 2 }, { 1, 2 } }
    cluster[1]:run(function(other) assert(require "phub".node.disconnect(other)) end, name(2))
    cluster:sleep(1000)
    for i, node in ipairs(cluster) do assert_waits_for(3 - i, node) end
  end)

  for _, seeds in ipairs { { 1 }, { 1, 2 } } do
    it(("goes on after the crash of one of %d seeds, however long ago"):format(#seeds), function()
      local cluster <close> = start { seeds, seeds, seeds }
      cluster[1]:kill()
      cluster:sleep(900000)
      assert(order(cluster[3], "first"))
    end)
  end

  it("waits on a minority that restarts with one of two seeds", function()
    local seeds = { 1, 2 }
    local cluster <close> = start { seeds, seeds, seeds, seeds, seeds }
    for _, i in ipairs { 1, 3 } do cluster[i]:kill() end
    cluster:cut({ 1, 3 }, { 2, 4, 5 })
    for _, i in ipairs { 1, 3 } do cluster[i]:start() end
    cluster:sleep(20000)
    assert_waits_for(2, cluster[3])
    assert(order(cluster[4], "majority"))
  end)

  it("counts a node that its own list omits", function()
    local cluster <close> = start({ { 2, 3 }, { 1, 3 }, { 1, 2 } }, { 1, 2 }, { 3 })
    assert(order(cluster[1], "majority"))
    assert.is_false((order(cluster[3], "minority")))
  end)

  it("names the stale entry of one member on all, until any of them forgets it", function()
    local cluster <close> = start { { 9 }, { 1 }, { 1 } }
    for _, node in ipairs(cluster) do assert_waits_for(9, node) end
    cluster:sleep(60000)
    assert.equal(0, (simulated_command(cluster[3], { "forget", name(9), "--yes" })))
    assert(order(cluster[2], "first"))
  end)
end)
