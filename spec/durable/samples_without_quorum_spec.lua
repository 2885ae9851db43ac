-- The directories that a hub without a quorum strategy has written under 0.9.0. Each acknowledged order is there, or the
-- loss of its book is reported.
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"

local SAMPLES = "spec/samples/cluster-0.9.0/"
local books = dofile(SAMPLES .. "books.lua")

local HUB = books.HUB
local OPENED_AT = books.WRITTEN_AT + 24 * 3600 * 1000

local function open(name, size)
  local folder = folders.new()
  for n = 1, size do
    assert(core.make_storage_directory(folder .. "/" .. n))
    folders.write(("%s/%d/hub.db"):format(folder, n), folders.read(("%s%s/%d.db"):format(SAMPLES, name, n)))
  end
  local cluster = books.cluster(folder, size, OPENED_AT)
  cluster:sleep(30000)
  return cluster, folder
end

-- The call is by id, so it starts no child that the directories lack. Returns the reply, or the code of the error.
local function call(node, id, message)
  return node:run(function()
    local reply, err = phub.call(HUB, id, message)
    return reply or err.code
  end)
end

-- The set of orders for each book.
local function read_orders(name)
  local orders = {}
  for line in io.lines(SAMPLES .. name .. "/orders.txt") do
    local id, order = line:match "(%w+) (%a+)"
    orders[id] = orders[id] or {}
    orders[id][order] = true
  end
  assert(next(orders), "the sample has no orders")
  return orders
end

-- The set of children whose loss a running node has reported.
local function reported_losses(cluster)
  local ids = {}
  for _, node in ipairs(cluster) do
    for _, loss in ipairs(node:run(function() return _G.losses end)) do ids[loss.child_id or "any"] = true end
  end
  return ids
end

-- The set of children that have a row in the table `discarded` of some directory.
local function discarded_states(folder, size)
  local ids = {}
  for n = 1, size do
    local rows <close> = assert(io.popen(("sqlite3 %s/%d/hub.db 'SELECT child FROM discarded'"):format(folder, n)))
    for id in rows:lines() do ids[id] = true end
  end
  return ids
end

local function assert_books(node, orders)
  for id, expected in pairs(orders) do assert.same(expected, call(node, id, "list"), id) end
  for n = 1, books.COUNT do assert.equal("no_child", call(node, "closed" .. n, "list")) end
end

local function assert_game(node)
  local ann = { name = "ann", points = 10 }
  assert.same({ seats = { ann }, by_name = { ann = ann } }, call(node, "game", {}))
  local game = call(node, "game", { score = "ann" })
  assert.same({ 20, 10 }, { game.by_name.ann.points, game.seats[1].points }) -- 0.9.0 has saved two tables
end

-- The books have exactly these orders, and keep further ones through a crash of all nodes.
local function assert_carries_on(cluster, orders)
  assert_books(cluster[1], orders)
  assert_game(cluster[1])
  for id, expected in pairs(orders) do
    expected.later = true
    assert.same(expected, call(cluster[#cluster], id, "later"), id)
  end
  assert.is_nil(cluster:log():match "[^\n]*damage[^\n]*")

  for _, node in ipairs(cluster) do node:pause() end
  for _, node in ipairs(cluster) do node:kill() end
  for _, node in ipairs(cluster) do node:start() end
  cluster:sleep(30000)
  assert_books(cluster[1], orders)
  assert.same({}, reported_losses(cluster))
end

local function assert_opens_whole(name, size)
  local cluster <close>, folder = open(name, size)
  local orders = read_orders(name)
  assert_books(cluster[size], orders)
  assert.same({}, reported_losses(cluster))
  assert_carries_on(cluster, orders)
  return folder
end

-- A forked book continues from one side, and thus lacks the order of the other.
local function drop_one_side(orders, book)
  if book.left then orders.right = nil else orders.left = nil end
end

-- A stop during the partition may count as a loss even if the other side has acknowledged no order.
local function assert_dropped(expected, ids)
  for id in pairs(ids) do
    if id:find "disputed" and not expected[id] then ids[id] = nil end
  end
  assert.is_not_nil(next(expected))
  assert.same(expected, ids)
end

describe("the directories of a hub of 0.9.0 without a quorum strategy", function()
  after_each(folders.remove)

  it("open whole on a single node", function() assert_opens_whole("single", 1) end)

  it("open whole after all nodes were stopped", function() assert_opens_whole("stopped", 3) end)

  it("open whole after all nodes were killed", function() assert_opens_whole("killed", 3) end)

  it("open whole after a partition has healed, and keep the states that were dropped", function()
    local dropped = {}
    local kept = read_orders "merged"
    for id, orders in pairs(read_orders "forked") do
      for order in pairs(orders) do
        if not (kept[id] and kept[id][order]) then dropped[id] = true end
      end
    end
    assert_dropped(dropped, discarded_states(assert_opens_whole("merged", 3), 3))
  end)

  it("continue from one side of a partition, and report and keep the other", function()
    local cluster <close>, folder = open("forked", 3)
    local orders = read_orders "forked"
    local dropped = {}
    for id, expected in pairs(orders) do
      local book = call(cluster[1], id, "list")
      local is_forked = expected.left and expected.right
      if id:find "disputed" then
        assert.equal("no_child", book)
        orders[id] = nil
        dropped[id] = true
      elseif is_forked then
        drop_one_side(expected, book)
        dropped[id] = true
      end
    end
    assert_dropped(dropped, reported_losses(cluster))
    assert_carries_on(cluster, orders)
    cluster:close()
    assert_dropped(dropped, discarded_states(folder, 3))
  end)
end)
