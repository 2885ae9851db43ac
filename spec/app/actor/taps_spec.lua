-- The nodes' side of `phub tail`, with readers that are slow or gone.
-- quick: taps
local actor = require "phub.actor"
local ask = require "phub.peer.ask"
local testing = require "phub.testing"

local function start() return testing.cluster { nodes = 1, actors = "spec/app/support/observed.lua" } end

local function tail(node, ...) return node:run(function(...) return ask.answer { "tail", ... } end, ...) end

local function call(node, count)
  node:run(function()
    for _ = 1, count do actor "account" "a":add(1) end
  end)
end

describe("a tap", function()
  it("counts what a slow reader loses, and repeats a batch that has not arrived", function()
    local cluster <close> = start()
    local node = cluster[1]
    local function take(batch)
      local next_batch = tail(node, "take", "reader", { [node.name] = batch and batch.cursor })
      return next_batch, { #next_batch.lines, next_batch.lost }
    end
    tail(node, "renew", "reader", {})
    call(node, 2010)
    local _, lost_answer = take()
    local batch, counts = take()
    assert.same({ { 2000, 10 }, { 2000, 10 } }, { lost_answer, counts })
    batch, counts = take(batch)
    assert.same({ 0, 0 }, counts)
    call(node, 3)
    assert.same({ 3, 0 }, select(2, take(batch)))
    tail(node, "close", "reader")
    tail(node, "renew", "reader", {})
    call(node, 1)
    assert.same({ 1, 0 }, select(2, take(batch))) -- as after a restart of the node
  end)

  it("ends unless it is renewed", function()
    local cluster <close> = start()
    for _ = 1, 20 do
      tail(cluster[1], "renew", "reader", {})
      call(cluster[1], 1)
      cluster:sleep(1000)
    end
    assert.equal(20, #tail(cluster[1], "take", "reader", {}).lines)
    cluster:sleep(10000)
    assert.is_false(tail(cluster[1], "take", "reader", {}))
  end)

  it("has the arguments as they were before the method, shortened", function()
    local cluster <close> = start()
    tail(cluster[1], "renew", "reader", { has_args = true })
    cluster[1]:run(function()
      actor "shop".drain = function(_, list) table.remove(list) end
      actor "shop" "s":drain({ 1 }, ("x"):rep(200), 3, 4, 5, 6, 7, 8, 9, 10, 11)
    end)
    assert.same({ { 1 }, ("x"):rep(100) .. "...", 3, 4, 5, 6, 7, 8, 9, 10, "..." },
      tail(cluster[1], "take", "reader", {}).lines[1].args)
  end)
end)
