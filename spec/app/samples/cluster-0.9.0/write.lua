-- Has written the samples in this folder, with the modules of the release.
--
--   lua5.4 spec/app/samples/cluster-0.9.0/write.lua FOLDER
local folders = require "spec.support.folders"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local tickets = require "spec.app.support.tickets"

local books = dofile "spec/samples/cluster-0.9.0/books.lua"
local sample = dofile "spec/app/samples/cluster-0.9.0/init.lua"
local target = assert(arg[1], "which folder?")
assert(phub._VERSION == "phub 0.9.0")

local function run(format, ...) assert(os.execute(format:format(...))) end

local function start(folder, size)
  local cluster = sample.cluster(folder, size)
  for _ = 1, size do cluster:add() end
  return cluster
end

-- The checkpoint moves the write-ahead log of a killed node into its file.
local function keep(name, folder, size)
  run("mkdir -p %s/%s", target, name)
  for n = 1, size do
    run("sqlite3 %s/%d/hub.db 'pragma wal_checkpoint(truncate)' >/dev/null", folder, n)
    run("cp %s/%d/hub.db %s/%s/%d.db", folder, n, target, name, n)
  end
end

local function write_caches()
  local folder = folders.new()
  local cluster <close> = start(folder, 3)
  cluster:settle()
  cluster[1]:run(tickets.sell_range, "main", 1, sample.REPLIES, { padding = sample.REPLY_BYTES })
  cluster:sleep(20000)
  for _, node in ipairs(cluster) do node:kill() end
  keep("caches", folder, 3)
end

local function write_horizons()
  local folder = folders.new()
  local cluster <close> = start(folder, 5)
  cluster:settle()
  for name = 1, sample.BOOTHS do cluster[1]:run(tickets.sell, name, "k1") end
  cluster:sleep(5000)
  for n = 4, 5 do cluster[n]:kill() end
  for n = 4, 5 do
    run("sqlite3 %s/%d/hub.db 'update storage set sum = sum + 1'", folder, n) -- as if a write was lost
    cluster[n]:start()
  end
  cluster:sleep(60) -- the two have announced their horizons, and have not passed all their imports on
  for n = 4, 5 do cluster[n]:kill() end
  cluster:sleep(30000)
  for n = 1, 3 do cluster[n]:kill() end
  keep("horizons", folder, 5)
end

local function make_backup()
  local folder = folders.new()
  local cluster <close> = start(folder, 1)
  for name = 1, sample.BOOTHS do cluster[1]:run(tickets.sell, name, "k1") end
  local path = folder .. "/backup.phub"
  local code, text = simulated_command(cluster[1], { "backup", path })
  assert(code == 0, text)
  return path
end

local function write_marks()
  local backup, folder = make_backup(), folders.new()
  local cluster <close> = start(folder, 3)
  cluster:settle()
  cluster[3]:run(function()
    local core = require "phub.core"
    function core.restore_hub() return nil, core.error("no_memory", "out of memory") end
  end)
  local code, text = simulated_command(cluster[1], { "restore", backup })
  assert(code == 1 and text:find "out of memory", text)
  cluster:sleep(5000)
  for _, node in ipairs(cluster) do node:kill() end
  keep("marks", folder, 3)
end

-- ---- A hub without a quorum strategy

local function call(node, id, message)
  return (node:run(function(...) return phub.call(...) end, books.HUB, books.spec(id), message))
end

local function stop_books(node, kind)
  for n = 1, books.COUNT do
    node:run(function(hub, id)
      assert(phub.stop_child(hub, id, { awaitable = true }):await().status == "ok")
    end, books.HUB, kind .. n)
  end
end

-- A side of a partition acknowledges no order for a book of which it has no copy.
local function place(orders, node, id, order)
  if call(node, id, order) then table.insert(orders, { id = id, name = order }) end
end

local function place_in_all(orders, node, order)
  for _, kind in ipairs(books.KINDS) do
    for n = 1, books.COUNT do place(orders, node, kind .. n, order) end
  end
end

local function keep_if(orders, is_kept)
  local kept = {}
  for _, order in ipairs(orders) do
    if is_kept(order) then table.insert(kept, order) end
  end
  return kept
end

local function kill_at_once(cluster)
  for _, node in ipairs(cluster) do node:pause() end
  for _, node in ipairs(cluster) do node:kill() end
end

local function stop_in_turn(cluster)
  for _, node in ipairs(cluster) do node:stop() end
end

local function fork(cluster, orders)
  cluster:cut({ 1 }, { 2, 3 })
  cluster:sleep(20000)
  for n, side in ipairs { "left", "right" } do
    place_in_all(orders, cluster[n], side)
    place(orders, cluster[n], side, side)
  end
  stop_books(cluster[2], "disputed")
  local function is_kept(order) return not order.id:find "disputed" or order.name == "left" end
  return keep_if(orders, is_kept)
end

local function fork_and_merge(cluster, orders)
  orders = fork(cluster, orders)
  cluster:heal()
  cluster:sleep(60000)
  cluster:settle()
  local function is_kept(order)
    local book = cluster[1]:run(function(...) return phub.call(...) end, books.HUB, order.id, "list")
    return book and book[order.name]
  end
  return keep_if(orders, is_kept)
end

local function write_books(name, size, finish, disturb)
  local folder = folders.new()
  local cluster <close> = books.cluster(folder, size, books.WRITTEN_AT)
  local orders = {}
  place_in_all(orders, cluster[1], "first")
  for n = 1, books.COUNT do assert(call(cluster[1], "closed" .. n, "first")) end
  stop_books(cluster[1], "closed")
  assert(call(cluster[1], "game", { join = "ann", score = "ann" }))
  cluster:sleep(3000)
  place_in_all(orders, cluster[size], "second")
  if disturb then orders = disturb(cluster, orders) end
  cluster:sleep(3000)
  finish(cluster)
  keep(name, folder, size)

  local file <close> = assert(io.open(("%s/%s/orders.txt"):format(target, name), "w"))
  for _, order in ipairs(orders) do file:write(order.id, " ", order.name, "\n") end
end

write_caches()
write_horizons()
write_marks()
write_books("single", 1, stop_in_turn)
write_books("stopped", 3, stop_in_turn)
write_books("killed", 3, kill_at_once)
write_books("forked", 3, kill_at_once, fork)
write_books("merged", 3, kill_at_once, fork_and_merge)
folders.remove()
