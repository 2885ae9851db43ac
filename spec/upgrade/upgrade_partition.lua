-- Nodes of the other tree, 0.9.0, take orders on both sides of a partition, and are upgraded before it heals. Every
-- acknowledged order is then in its book, or the book is reported. `make mixed` runs this. Needs root, for network namespaces.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/upgrade_partition.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local network = require "spec.support.network"

local tree = assert(arg[1], "which other tree?")
local WAIT_MS, BOOKS = 90000, 8
local HEARTBEATS = "heartbeat_interval = 250, heartbeat_timeout = 3000"

local ORDER = [[
  local books, count, what, timeout = require "spec.support.books", ...
  local futures, taken = {}, {}
  for i = 1, count do
    local id = "b" .. i
    futures[i] = phub.future.async(function() taken[id] = books.order(id, "durable", what, timeout) or nil end)
  end
  for _, future in ipairs(futures) do future:await(math.huge) end
  return taken ]]

local function quorum(node) return node:eval [[ return require "phub.core".hub_stats "h".quorum ]] end

local function await_members(node, others)
  eventually(function() return node:eval [[ return #phub.nodes "h" ]] == others end, WAIT_MS)
end

-- With storages, nodes 2 and 3 remember node 1 and wait for it. Without, they switch to a majority during the partition,
-- and node 1 returns with the old release.
local function upgrade_apart(has_storage)
  local net, c = network.open(3), cluster.start(0)
  local folder = has_storage and folders.new() or nil
  local nodes, acknowledged = {}, {}

  local function boot(i, is_old)
    local options = net:host(i, { 1, 2, 3 }, ("name = 'n%d@partition', %s"):format(i, HEARTBEATS))
    options.hub = false
    if is_old then
      options.env.LUA_PATH = ("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)
      options.env.LUA_CPATH = tree .. "/build/release/?.so;;"
    end
    nodes[i] = c:add(options)
    nodes[i]:eval([[ require "spec.support.books".start_hub(...) ]], { folder = folder })
  end

  local function upgrade(i, others)
    nodes[i]:stop(WAIT_MS)
    boot(i)
    await_members(nodes[i], others)
  end

  -- Returns how many books have taken the order.
  local function order(i, what, timeout)
    local count = 0
    for id in pairs(nodes[i]:eval_within(2 * WAIT_MS, ORDER, BOOKS, what, timeout or WAIT_MS)) do
      table.insert(acknowledged, { id = id, what = what })
      count = count + 1
    end
    return count
  end

  for i = 1, 3 do boot(i, true) end
  for i = 1, 3 do await_members(nodes[i], 2) end
  assert(order(1, "first") == BOOKS)
  net:split({ 1 }, { 2, 3 })
  await_members(nodes[1], 0)
  await_members(nodes[2], 1)
  assert(order(1, "left", 5000) > 0, "0.9.0 has taken no order on the minority")
  assert(order(2, "right") == BOOKS)
  upgrade(2, 1)
  upgrade(3, 1)
  if not has_storage then eventually(function() return quorum(nodes[2]) == 2 end, WAIT_MS) end
  assert(order(2, "upgraded") == BOOKS)
  assert(not has_storage or quorum(nodes[2]) == 0, "the switch has not waited for the lost member")

  -- The minority has reported the books that it could not reach, which excuses no later loss.
  for i = 1, 3 do nodes[i]:eval [[ require "spec.support.books".losses = {} ]] end
  net:heal()
  for i = 1, 3 do await_members(nodes[i], 2) end
  eventually(function()
    local books, is_reported = nodes[2]:eval_within(2 * WAIT_MS, ORDER, BOOKS, "list", WAIT_MS), {}
    for i = 1, 3 do
      for _, id in ipairs(nodes[i]:eval [[ return require "spec.support.books".losses ]]) do is_reported[id] = true end
    end
    for _, x in ipairs(acknowledged) do
      local is_kept = books[x.id] and books[x.id][x.what]
      assert(is_kept or is_reported[x.id], ("book %s has lost the order %s in silence"):format(x.id, x.what))
    end
    return true
  end, WAIT_MS)

  upgrade(1, 2)
  eventually(function() return quorum(nodes[1]) == 2 end, WAIT_MS)
  assert(order(1, "last") == BOOKS)
  c:leave()
  net:close()
  c:stop()
  print("ok", "an upgrade during a partition, " .. (has_storage and "with" or "without") .. " a storage")
end

assert(not network.missing(), network.missing())
upgrade_apart(true)
upgrade_apart(false)
folders.remove()
