-- Backups and restores of durable children under the default strategies, beside partitions and crashes.
-- quick: backups
local testing = require "phub.testing"
local books = require "spec.support.books"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local os_process = require "spec.support.os_process"
local simulated_command = require "spec.support.simulated_command"

local SEED = require "spec.support.seed"
local BOOKS = 12

local on = books.on

local function start(nodes, folder)
  return testing.cluster { nodes = nodes, seed = SEED, timeout = 200000,
    setup = { "spec.support.books", "start_hub", { { folder = folder or folders.new() } } } }
end

local function order_all(node, order, expected)
  for i = 1, BOOKS do
    local kind = i % 2 == 0 and "durable" or "process.save"
    local orders = assert(on(node, "order", "b" .. i, kind, order, 30000))
    if expected then assert.same(expected, orders) end
  end
end

local function succeed(node, words)
  local code, text = simulated_command(node, words)
  assert.equal(0, code, text)
  return text
end

describe("a hub with the default strategies", function()
  local file
  before_each(function() file = folders.new() .. "/backup" end)
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  -- Leaves a backup of the orders "first" and "second". `prepare` runs between the two.
  local function back_up(prepare)
    local cluster <close> = start(3)
    order_all(cluster[1], "first")
    cluster:settle()
    if prepare then prepare(cluster) end
    order_all(cluster[2], "second")
    assert.matches(BOOKS .. " saved states", succeed(cluster[2], { "backup", file }))
  end

  local function restore_online(nodes)
    local cluster = start(nodes)
    succeed(cluster[1], { "restore", file })
    order_all(cluster[1], "list", { first = true, second = true })
    return cluster
  end

  local function assert_needs_majority(cluster)
    operated.await_success(cluster[1])
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    for i = 1, BOOKS, 3 do assert.is_false((on(cluster[1], "order", "b" .. 2 * i, "durable", "minority"))) end
    order_all(cluster[2], "list", { first = true, second = true })
    assert.same({}, books.reported_losses(cluster))
  end

  for fault, prepare in pairs {
    ["the majority of a partition"] = function(cluster)
      cluster:cut({ 1 }, { 2, 3 })
      cluster:sleep(20000)
    end,
    ["two nodes after a crash of the third"] = function(cluster)
      cluster[1]:kill()
      cluster:sleep(10000)
    end,
  } do
    it("has all acknowledged writes in a backup from " .. fault, function()
      back_up(prepare)
      local _ <close> = restore_online(1)
    end)
  end

  it("gives a minority no backup, and names the absent nodes", function()
    local cluster <close> = start(3)
    order_all(cluster[1], "first")
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    order_all(cluster[2], "second")
    local code, text = simulated_command(cluster[1], { "backup", file, "--timeout", "2" })
    assert.not_equal(0, code)
    for i = 2, 3 do assert.matches(cluster[i].name, text, 1, true) end
    assert.is_nil(io.open(file))
  end)

  it("needs a majority after a restore into running nodes", function()
    back_up()
    local cluster <close> = restore_online(3)
    assert_needs_majority(cluster)
  end)

  local function restore_directories(count)
    local folder = folders.new()
    for i = 1, count do
      local directory = ("%s/n%d@seed%d"):format(folder, i, SEED)
      local restore = os_process.script("lua/bin/phub", { args = { "restore", file, "--storage", directory } })
      assert.equal(0, restore:wait(60000).code, restore.errors)
    end
    return folder
  end

  for _, restored in ipairs { 1, 3 } do
    it(("needs a majority after a start from %d restored directories of 3"):format(restored), function()
      back_up()
      local cluster <close> = start(3, restore_directories(restored))
      order_all(cluster[3], "list", { first = true, second = true })
      assert_needs_majority(cluster)
    end)
  end
end)
