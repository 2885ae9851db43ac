-- The directories of a hub that 0.9.0 has founded without a quorum strategy, and that 0.10.0 has switched to a roster.
-- Their flags hold the id of that switch.
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"

local SAMPLES = "spec/samples/cluster-0.10.0/"
local books = dofile "spec/samples/cluster-0.9.0/books.lua"

local OPENED_AT = books.WRITTEN_AT + 24 * 3600 * 1000
local RECOVERY_MS = 30000

-- The hub serves without this node, and waits for those that were members when it went down.
local FIRST_TO_END = { stopped = 1, behind = 3 }

local function copy_directories(name, size)
  local folder = folders.new()
  for n = 1, size do
    assert(core.make_storage_directory(folder .. "/" .. n))
    folders.write(("%s/%d/hub.db"):format(folder, n), folders.read(("%s%s/%d.db"):format(SAMPLES, name, n)))
  end
  return folder
end

-- Nodes are added in the order of their numbers, so node 1 is killed before it has met another.
local function open_without(name, late)
  local cluster = books.cluster(copy_directories(name, 3), 0, OPENED_AT)
  cluster:add()
  if late == 1 then cluster[1]:kill() end
  cluster:add()
  if late ~= 3 then cluster:add() end
  return cluster
end

-- The set of orders for each book.
local function read_orders(name)
  local orders = {}
  for id, order in folders.read(SAMPLES .. name .. "/orders.txt"):gmatch "(%w+) (%a+)" do
    orders[id] = orders[id] or {}
    orders[id][order] = true
  end
  assert(next(orders), "the sample has no orders")
  return orders
end

-- The call is by id, so it starts no child that the directories lack.
local function call(node, id, message)
  local reply, err = node:run(function(...) return phub.call(...) end, books.HUB, id, message)
  return reply or err.code
end

-- A book without orders was stopped, and must not return.
local function assert_books(node, orders)
  for id, expected in pairs(orders) do assert.same(expected, call(node, id, "list"), id) end
  for n = 1, books.COUNT do
    for _, id in ipairs { "closed" .. n, "disputed" .. n } do
      if not orders[id] then assert.equal("no_child", call(node, id, "list"), id) end
    end
  end
  assert.equal(10, call(node, "game", {}).by_name.ann.points)
end

local function place_in_all(node, orders, order)
  for id, expected in pairs(orders) do
    expected[order] = true
    assert.same(expected, call(node, id, order), id)
  end
end

local function assert_no_loss(cluster)
  for _, node in ipairs(cluster) do assert.same({}, node:run(function() return _G.losses end)) end
  assert.is_nil(cluster:log():match "[^\n]*damage[^\n]*")
end

-- The books have exactly these orders, and keep a further one through a crash of all nodes.
local function assert_carries_on(cluster, orders)
  cluster:sleep(RECOVERY_MS)
  assert_books(cluster[#cluster], orders)
  place_in_all(cluster[#cluster], orders, "later")
  assert_no_loss(cluster)

  for _, node in ipairs(cluster) do node:pause() end
  for _, node in ipairs(cluster) do node:kill() end
  for _, node in ipairs(cluster) do node:start() end
  cluster:sleep(RECOVERY_MS)
  assert_books(cluster[1], orders)
  assert_no_loss(cluster)
end

describe("the directories that 0.10.0 has switched to a roster", function()
  after_each(folders.remove)

  for name, size in pairs { single = 1, stopped = 3, behind = 3, merged = 3 } do
    it("open whole, and take writes: " .. name, function()
      local cluster <close> = books.cluster(copy_directories(name, size), size, OPENED_AT)
      assert_carries_on(cluster, read_orders(name))
    end)
  end

  for _, name in ipairs { "stopped", "behind", "merged" } do
    for _, late in ipairs { 1, 3 } do
      it(("open whole if node %d starts late: %s"):format(late, name), function()
        local cluster <close> = open_without(name, late)
        local orders = read_orders(name)
        cluster:sleep(4 * RECOVERY_MS)
        if late == FIRST_TO_END[name] then
          assert_books(cluster[2], orders)
          place_in_all(cluster[2], orders, "meanwhile")
        end
        if cluster[late] then cluster[late]:start() else cluster:add() end
        assert_carries_on(cluster, orders)
      end)
    end
  end
end)
