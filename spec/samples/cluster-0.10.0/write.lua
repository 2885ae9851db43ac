-- Has written the samples in this folder, with the modules of release 0.10.0. Do not change these files.
--
--   lua5.4 spec/samples/cluster-0.10.0/write.lua FOLDER
--
-- Release 0.10.0 has opened directories of cluster-0.9.0, and has switched them to a roster. So the flags of each hold the
-- id of that switch. It has then written to some books, and left the others as they were.
--
-- single/   From the sample of that name. The node was stopped.
-- stopped/  From the sample of that name. The nodes were stopped in turn.
-- behind/   From killed/. Node 3 was killed after the switch, and has missed an order. Then the others were killed at once.
-- merged/   From forked/, whose forks 0.10.0 has merged or dropped before the switch. The nodes were killed at once.
--
-- Each line of orders.txt names a book and one of its orders.
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"

local SOURCES = "spec/samples/cluster-0.9.0/"
local books = dofile(SOURCES .. "books.lua")
local target = assert(arg[1], "which folder?")
assert(phub._VERSION == "phub 0.10.0")

local OPENED_AT = books.WRITTEN_AT + 3600 * 1000
local SWITCH_MS = 120000

local function run(format, ...) assert(os.execute(format:format(...))) end

local function call(node, id, message)
  return (node:run(function(...) return phub.call(...) end, books.HUB, id, message))
end

local function place_in_each_kind(node, number, order)
  for _, kind in ipairs(books.KINDS) do
    local id = kind .. number
    if call(node, id, "list") then assert(call(node, id, order)) end
  end
end

local function kill_at_once(...)
  for _, node in ipairs { ... } do node:pause() end
  for _, node in ipairs { ... } do node:kill() end
end

local function stop_in_turn(cluster)
  for _, node in ipairs(cluster) do node:stop() end
end

local function kill_all(cluster) kill_at_once(table.unpack(cluster)) end

local function leave_one_behind(cluster)
  cluster[3]:kill()
  cluster:sleep(30000)
  place_in_each_kind(cluster[1], 2, "fourth")
  kill_at_once(cluster[1], cluster[2])
end

-- The flags follow the hub's name and three numbers in the record "m". Only the id of a switch makes them a uint 64.
local function assert_switch_id(path)
  local command = [[sqlite3 %s "select hex(value) from records where key = x'6D'"]]
  local record <close> = assert(io.popen(command:format(path)))
  local uint64 = "CF" .. ("%x"):rep(16)
  assert(record:read "a":find("^DC%x%x%x%x01A5626F6F6B73" .. uint64 .. uint64 .. "00" .. uint64), path)
end

-- The checkpoint moves the write-ahead log of a killed node into its file.
local function keep(name, folder, size)
  run("mkdir -p %s/%s", target, name)
  for n = 1, size do
    local path = ("%s/%d/hub.db"):format(folder, n)
    run("sqlite3 %s 'pragma wal_checkpoint(truncate)' >/dev/null", path)
    assert_switch_id(path)
    run("cp %s %s/%s/%d.db", path, target, name, n)
  end
end

-- Reading wakes the sleepers, so it follows `keep`.
local function write_orders(name, cluster)
  for _, node in ipairs(cluster) do node:start() end
  cluster:sleep(30000)
  local ids = { "left", "right" }
  for _, kind in ipairs(books.KINDS) do
    for n = 1, books.COUNT do table.insert(ids, kind .. n) end
  end
  local lines = {}
  for _, id in ipairs(ids) do
    for order in pairs(call(cluster[1], id, "list") or {}) do table.insert(lines, id .. " " .. order .. "\n") end
  end
  table.sort(lines)
  folders.write(("%s/%s/orders.txt"):format(target, name), table.concat(lines))
end

local function switch(source, name, size, finish)
  local folder = folders.new()
  for n = 1, size do
    assert(core.make_storage_directory(folder .. "/" .. n))
    folders.write(("%s/%d/hub.db"):format(folder, n), folders.read(("%s%s/%d.db"):format(SOURCES, source, n)))
  end
  local cluster <close> = books.cluster(folder, size, OPENED_AT)
  cluster:sleep(SWITCH_MS)
  place_in_each_kind(cluster[size], 1, "third")
  cluster:sleep(3000)
  finish(cluster)
  keep(name, folder, size)
  write_orders(name, cluster)
end

switch("single", "single", 1, stop_in_turn)
switch("stopped", "stopped", 3, stop_in_turn)
switch("killed", "behind", 3, leave_one_behind)
switch("forked", "merged", 3, kill_all)
folders.remove()
