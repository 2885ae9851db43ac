-- Saved states need a majority under the default strategies, and plain children do not.
-- quick: majority quorums
local phub = require "phub"
local testing = require "phub.testing"
local books = require "spec.support.books"
local folders = require "spec.support.folders"

local SEED = require "spec.support.seed"
local BOOKS = 8
local DETECTION_MS, REPAIR_MS = 20000, 40000

local on = books.on

local function start(nodes, options, seed)
  local setup = { "spec.support.books", "start_hub", { options or {} } }
  return testing.cluster { nodes = nodes, seed = seed or SEED, timeout = 200000, setup = setup }
end

local function split(cluster, ...)
  cluster:cut(...)
  cluster:sleep(DETECTION_MS)
end

local function heal(cluster)
  cluster:heal()
  cluster:sleep(REPAIR_MS)
end

-- Gives an order to each durable book, and remembers which were acknowledged.
local function new_ledger()
  local ledger, acknowledged, count = {}, {}, 0
  for i = 1, BOOKS do acknowledged[i] = {} end

  --- Returns how many books have answered. Each answer must have all earlier orders.
  function ledger.order(node)
    local answers = 0
    count = count + 1
    for i = 1, BOOKS do
      local orders = on(node, "order", "b" .. i, "durable", count, 15000)
      for order in pairs(orders and acknowledged[i] or {}) do
        assert(orders[order], ("book %d has lost order %d"):format(i, order))
      end
      acknowledged[i][count] = orders and true or nil
      answers = answers + (orders and 1 or 0)
    end
    return answers
  end
  function ledger.serves(node) assert.equal(BOOKS, ledger.order(node)) end
  function ledger.waits(node) assert.equal(0, ledger.order(node)) end
  return ledger
end

after_each(folders.remove)

describe("in a partition", function()
  for _, kind in ipairs { "durable", "durable with handover callbacks", "process.save" } do
    it("only the majority takes orders: " .. kind, function()
      for _, home in ipairs { 1, 2 } do
        local cluster <close> = start(3)
        assert(on(cluster[1], "order", "b", kind, "before"))
        on(cluster[home], "fetch", "b")
        cluster:settle()
        split(cluster, { 1 }, { 2, 3 })
        assert.is_false((on(cluster[1], "order", "b", kind, "minority")))
        assert.same({ before = true, majority = true }, on(cluster[3], "order", "b", kind, "majority"))
        heal(cluster)
        local orders = assert(on(cluster[1], "order", "b", kind, "list"))
        assert.is_true(orders.before and orders.majority)
        assert.same({}, books.reported_losses(cluster))
      end
    end)
  end

  for _, case in ipairs {
    { left = { 1 }, right = { 2, 3 }, ms = 0 },
    { left = { 1, 2 }, right = { 3, 4 }, ms = 0 },
    { left = { 1, 2 }, right = { 3, 4, 5 }, ms = 3600000 },
  } do
    local left, right = case.left, case.right
    it(("only a majority takes the hub's first order: %d against %d nodes"):format(#left, #right), function()
      local cluster <close> = start(#left + #right)
      split(cluster, left, right)
      cluster:sleep(case.ms)
      assert.is_false((on(cluster[left[1]], "order", "b", "durable", "left", 30000)))
      local taken = on(cluster[right[1]], "order", "b", "durable", "right", 30000)
      assert.same(#right > #left and { right = true }, taken)
      heal(cluster)
      assert.equal(#cluster - 1, cluster[1]:run(function() return #phub.nodes "h" end))
      local orders = assert(on(cluster[1], "order", "b", "durable", "list"))
      assert(orders.right or not taken)
    end)
  end

  it("a saved value survives the minority's start of the same id", function()
    for alone = 1, 3 do
      local cluster <close> = start(3, nil, SEED + alone)
      local others = { alone % 3 + 1, (alone + 1) % 3 + 1 }
      assert(on(cluster[1], "order", "founder", "durable", "list"))
      split(cluster, { alone }, others)
      for i = 1, BOOKS do
        if i % 2 == 0 then assert(on(cluster[alone], "order", "b" .. i, "process.save", "greet")) end
        assert(on(cluster[others[1]], "order", "b" .. i, "process.save", "kept"))
        assert(on(cluster[alone], "order", "b" .. i, "process.save", "greet"))
      end
      heal(cluster)
      for i = 1, BOOKS do
        assert.same({ kept = true }, on(cluster[alone], "order", "b" .. i, "process.save", "list"))
      end
    end
  end)

  local function stop(id)
    local failure = phub.stop_child("h", id, { awaitable = true }):await().errors[1]
    return failure and failure.reason or "stopped"
  end

  it("the minority's stop deletes no first saved value without a report", function()
    local cluster <close> = start(3)
    assert(on(cluster[1], "order", "founder", "durable", "list"))
    assert(on(cluster[1], "order", "b", "process.save", "greet"))
    cluster:settle()
    split(cluster, { 1 }, { 2, 3 })
    assert.equal("stopped", cluster[1]:run(stop, "b"))
    assert(on(cluster[2], "order", "b", "process.save", "late"))
    heal(cluster)
    local orders = assert(on(cluster[2], "order", "b", "process.save", "list"))
    assert(orders.late or books.reported_losses(cluster)[1] == "b")
  end)

  it("the minority cannot stop a durable child", function()
    local cluster <close> = start(3)
    assert(on(cluster[1], "order", "b", "durable", "before"))
    cluster:settle()
    split(cluster, { 1 }, { 2, 3 })
    assert.equal("node_receive_timeout", cluster[1]:run(stop, "b"))
    assert.same({ before = true, late = true }, on(cluster[2], "order", "b", "durable", "late"))
  end)

  it("the minority runs, starts, stops and denies plain children beside a durable one", function()
    local cluster <close> = start(3)
    assert(on(cluster[1], "order", "saver", "durable", "list"))
    for i = 1, BOOKS do assert(on(cluster[1], "order", "p" .. i, "plain", "list")) end
    split(cluster, { 1 }, { 2, 3 })
    local began = cluster:now()
    for i = 1, BOOKS + 1 do assert(on(cluster[1], "order", "p" .. i, "plain", "left")) end
    assert.equal("stopped", cluster[1]:run(stop, "p1"))
    assert.equal("not_found", cluster[1]:run(stop, "unknown"))
    assert.equal("no_child", cluster[1]:run(function() return select(2, phub.call("h", "unknown", 1)).code end))
    assert.is_true(cluster:now() - began < 1000)
  end)
end)

describe("a node that restarts while it is cut off founds no cluster", function()
  local function check(cluster, node)
    local ledger, others = new_ledger(), { node % 3 + 1, (node + 1) % 3 + 1 }
    ledger.serves(cluster[1])
    cluster:sleep(10000)
    cluster[node]:kill()
    cluster:sleep(10000)
    cluster:cut({ node }, others)
    cluster[node]:start()
    cluster:sleep(DETECTION_MS)
    ledger.waits(cluster[node])
    ledger.serves(cluster[others[1]])
    heal(cluster)
    ledger.serves(cluster[node])
    assert.same({}, books.reported_losses(cluster))
  end

  for _, strategy in ipairs {
    { "divergence", {} }, { "static_quorum", { quorum_size = 2 } }, { "majority_quorum", {} },
  } do
    it("under " .. strategy[1], function()
      local cluster <close> = start(3, { strategy = strategy })
      check(cluster, 3)
    end)
  end

  it("with a storage, even if its `join` names only itself", function()
    local cluster <close> = testing.cluster { nodes = 3, seed = SEED, timeout = 200000,
      node = { join = { "n1@seed" .. SEED } },
      setup = { "spec.support.books", "start_hub", { { folder = folders.new() } } } }
    check(cluster, 1)
  end)
end)

for _, place in ipairs { "in memory", "with a storage" } do
  local function start_books(nodes)
    local cluster, ledger = start(nodes, { folder = place ~= "in memory" and folders.new() or nil }), new_ledger()
    ledger.serves(cluster[1])
    cluster:settle()
    return cluster, ledger
  end

  local function crash(node)
    node:kill()
    node.cluster:sleep(10000)
  end

  describe("durable children " .. place, function()
    it("go on when a second node joins, and when either of the two leaves and returns", function()
      local cluster <close>, ledger = start_books(1)
      ledger.serves(cluster:add())
      for i = 1, 2 do
        cluster:settle()
        cluster[i]:stop()
        ledger.serves(cluster[3 - i])
        cluster[i]:start()
        ledger.serves(cluster[i])
      end
    end)

    it("go on while three nodes shrink to one", function()
      local cluster <close>, ledger = start_books(3)
      for i = 3, 2, -1 do
        cluster[i]:stop()
        ledger.serves(cluster[1])
      end
    end)

    it("go on when two of three hubs stop at once", function()
      local cluster <close>, ledger = start_books(3)
      local function stop_soon()
        phub.process.sleep(50)
        phub.stop "h"
      end
      for i = 2, 3 do cluster[i]:run(function() phub.process.spawn(stop_soon) end) end
      cluster:sleep(10000)
      ledger.serves(cluster[1])
    end)

    it("go on after a crash among three nodes, and after a further leave", function()
      local cluster <close>, ledger = start_books(3)
      crash(cluster[3])
      ledger.serves(cluster[1])
      cluster:settle()
      cluster[2]:stop()
      ledger.serves(cluster[1])
    end)

    it("go on while nodes crash and leave, and come with new names", function()
      local cluster <close>, ledger = start_books(3)
      for first = 1, 7, 2 do
        for _ = 1, 2 do cluster:add() end
        cluster:settle()
        crash(cluster[first])
        cluster:settle()
        cluster[first + 1]:stop()
        ledger.serves(cluster[first + 2])
      end
    end)

    it("wait after a crash among two nodes, until that node returns or is forgotten", function()
      local cluster <close>, ledger = start_books(2)
      crash(cluster[2])
      ledger.waits(cluster[1])
      cluster[2]:start()
      ledger.serves(cluster[1])
      cluster:settle()
      crash(cluster[2])
      on(cluster[1], "forget", cluster[2].name)
      ledger.serves(cluster[1])
      cluster[2]:start()
      ledger.serves(cluster[2])
    end)

    it("do not take a new name for the crashed one of two nodes", function()
      local cluster <close>, ledger = start_books(2)
      crash(cluster[2])
      cluster:add()
      ledger.waits(cluster[3])
      on(cluster[1], "forget", cluster[2].name)
      ledger.serves(cluster[3])
    end)
  end)
end

describe("durable children after a full stop", function()
  it("run on the node that has left last, alone", function()
    local cluster <close>, ledger = start(3, { folder = folders.new() }), new_ledger()
    ledger.serves(cluster[1])
    for i = 3, 1, -1 do cluster[i]:stop() end
    cluster[1]:start()
    ledger.serves(cluster[1])
    for i = 2, 3 do cluster[i]:start() end
    ledger.serves(cluster[3])
  end)
end)

describe("durable children in three zones", function()
  it("go on without an operator when one zone is lost", function()
    for _, zone in ipairs { "a", "b", "c" } do
      local cluster <close> = testing.cluster { nodes = 6, zones = { "a", "b", "c" }, seed = SEED,
        setup = { "spec.support.books", "start_hub", { { folder = folders.new() } } } }
      local ledger = new_ledger()
      ledger.serves(cluster[1])
      cluster:settle()
      for _, node in ipairs(cluster:zone(zone)) do node:kill() end
      cluster:sleep(10000)
      ledger.serves(cluster[zone == "a" and 2 or 1])
    end
  end)
end)

describe("the first start", function()
  local function start_some(present, listed, options)
    local join = {}
    for i = 1, listed do join[i] = ("n%d@seed%d"):format(i, SEED) end
    return testing.cluster { nodes = present, seed = SEED, timeout = 200000, node = { join = join },
      setup = { "spec.support.books", "start_hub", { options or {} } } }
  end

  it("goes on with most nodes of `join`", function()
    local cluster <close> = start_some(2, 3)
    new_ledger().serves(cluster[1])
  end)

  for remedy, apply in pairs {
    ["another one starts"] = function(cluster) cluster:add() end,
    ["the other one is forgotten"] = function(cluster) on(cluster[1], "forget", "n2@seed" .. SEED) end,
  } do
    it("waits with half of them, until " .. remedy, function()
      local cluster <close>, ledger = start_some(1, 2), new_ledger()
      ledger.waits(cluster[1])
      apply(cluster)
      ledger.serves(cluster[1])
    end)
  end

  it("goes on alone with founding_size = 1", function()
    local cluster <close> = start_some(1, 3, { founding_size = 1 })
    new_ledger().serves(cluster[1])
  end)
end)
