-- A cluster with old data goes through a crash, a return, a deploy, a replacement, a cold start, a backup and a
-- restore. Each phase reports the longest waits of calls, peak memory and disk writes. At the end the data is checked.
--
-- AGED_SIZES lists the sizes, and AGED_STORAGES the storages. A size is SLEEPERS, or SLEEPERS,MB_OF_ROWS,KEYS.
local json = require "dkjson"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local http = require "spec.bench.aged.http"
local new_cluster = require "spec.bench.aged.cluster"
local new_meter = require "spec.bench.meter"
local new_probe = require "spec.bench.aged.probe"

local SLEEPERS_PER_ROOM, KEYS_PER_SLEEPER = 300, 2
local SMALL_ACTORS, SMALL_PAUSE_MS, SHOP_PAUSE_MS = 8, 320, 80
local LIMIT_MS, POLL_MS = 600000, 100
local DATA = { -- a room has 1 MB of rows, and all keys belong to one actor, the shop
  { name = "keys", batch = 250 },
  { name = "sleepers", batch = 250 },
  { name = "rooms", batch = 3 },
}

-- One size with one storage.
local Run = {}
Run.__index = Run

function Run:__close()
  for _, probe in ipairs(self.probes) do probe:close() end
end

function Run:row(name, unit, what, value)
  local key = ("aged_%s_%s"):format(self.storage, name)
  self.bench:row { key = key, nodes = 3, n = self.size.sleepers, unit = unit, what = what, value = value }
end

-- Reports what the action and the background work after it cost.
function Run:phase(name, action)
  local cluster = self.cluster
  cluster:reset_usage()
  local cost = cluster.meter:cost({}, function()
    action()
    cluster:settle()
    return 1
  end)
  self:row(name .. "_time", "s", name .. ": until the nodes are quiet", cost.seconds - cluster.quiet_seconds)
  self:row(name .. "_cpu", "s", "... CPU time of all nodes' main threads", cluster.cpu)
  self:row(name .. "_peak", "bytes", "... peak memory of a node", cluster.peak)
  self:row(name .. "_written", "bytes", "... disk writes", cost.bytes)
end

-- The same while clients call.
function Run:probed_phase(name, action)
  for i, probe in ipairs(self.probes) do probe:start(i * SMALL_PAUSE_MS // SMALL_ACTORS % probe.pause_ms) end
  self:phase(name, action)
  for _, probe in ipairs(self.probes) do probe:stop() end
  local small = { cpu = 0, clock = 0 }
  for _, probe in ipairs(self.probes) do
    eventually(function() return probe.state == "idle" end, LIMIT_MS)
    assert(not probe.failure, probe.failure)
    if probe ~= self.shop then
      small.cpu = math.max(small.cpu, probe.longest.cpu)
      small.clock = math.max(small.clock, probe.longest.clock)
    end
  end
  self:row(name .. "_wait_cpu", "s", "... wait of a small actor, in CPU time", small.cpu)
  self:row(name .. "_wait", "s", "... ... by the clock", small.clock)
  self:row(name .. "_shop_wait_cpu", "s", "... wait of the keys' actor, in CPU time", self.shop.longest.cpu)
  self:row(name .. "_shop_wait", "s", "... ... by the clock", self.shop.longest.clock)
end

function Run:fill(kind)
  local cluster = self.cluster
  local name = "fill_" .. kind.name
  local memory, disk = cluster:memory(), cluster:disk()
  self:phase(name, function()
    cluster:run_job(name, self.size[kind.name], kind.batch)
    eventually(function()
      uv.sleep(POLL_MS)
      return cluster:awake() <= #self.probes
    end, LIMIT_MS)
  end)
  self:row(name .. "_memory", "bytes", "... added memory of all nodes", math.max(cluster:memory() - memory, 0))
  self:row(name .. "_disk", "bytes", "... added size of the largest storage", math.max(cluster:disk() - disk, 0))
end

function Run:restart_nodes()
  local cluster = self.cluster
  local bystander = cluster:other_than(self.shop.node)
  self:probed_phase("crash", function() cluster:stop(bystander, "kill") end)
  self:probed_phase("return", function() cluster:start(bystander) end)
  self:probed_phase("deploy", function()
    for _, node in ipairs(cluster.nodes) do
      cluster:stop(node, "term")
      cluster:start(node)
    end
  end)
  self:probed_phase("replace", function()
    local owner = cluster:named(self.shop.node)
    cluster:stop(owner, "kill")
    cluster:replace_disk(owner)
    cluster:start(owner)
  end)
  cluster:kill_all()
  self:probed_phase("cold_start", function() cluster:start_all() end)
  self:row("memory", "bytes", "memory of all nodes afterwards", cluster:memory())
  self:row("disk", "bytes", "size of the largest storage", cluster:disk())
end

function Run:back_up_and_restore()
  local cluster = self.cluster
  local file = folders.new() .. "/aged.phub"
  local counts_before = {}
  for i, probe in ipairs(self.probes) do counts_before[i] = probe.count end
  local peak
  self:probed_phase("backup", function() peak = cluster:backup(file) end)
  self:row("backup_command", "bytes", "... peak memory of the command", peak)
  self:row("backup_file", "bytes", "... size of the file", assert(uv.fs_stat(file)).size)
  cluster:kill_all()
  self:phase("restore", function()
    peak = cluster:restore(file)
    cluster:start_all()
  end)
  self:row("restore_command", "bytes", "... peak memory of the command", peak)
  for i, probe in ipairs(self.probes) do
    local count = json.decode(http.fetch(cluster.entry.port, ("POST /counter/%s/add"):format(probe.name))).n - 1
    assert(count >= counts_before[i] and count <= probe.count, "a counter is not from the time of the backup")
  end
end

function Run:check_data()
  http.fetch(self.cluster.entry.port, "POST /counter/shop/close")
  for _, kind in ipairs(DATA) do self.cluster:run_job("check_" .. kind.name, self.size[kind.name], kind.batch) end
end

local function new_run(b, storage, size, cluster)
  local shop = new_probe(cluster, "shop", SHOP_PAUSE_MS)
  local self = { bench = b, storage = storage, size = size, cluster = cluster, shop = shop, probes = { shop } }
  for i = 1, SMALL_ACTORS do table.insert(self.probes, new_probe(cluster, "small" .. i, SMALL_PAUSE_MS)) end
  return setmetatable(self, Run)
end

local function measure_aged(b, meter, storage, size)
  b.report:print(("%s: %d sleepers, %d MB of rows, %d keys"):format(storage, size.sleepers, size.rooms, size.keys))
  local cluster <close> = new_cluster(storage, meter, b.seconds)
  local run <close> = new_run(b, storage, size, cluster)
  run:probed_phase("empty", function() end)
  for _, kind in ipairs(DATA) do run:fill(kind) end
  run:restart_nodes()
  run:back_up_and_restore()
  run:phase("check", function() run:check_data() end)
end

-- This needs new nodes, since the others would reuse memory that they have freed.
local function measure_awake(b, meter, storage, count)
  local cluster <close> = new_cluster(storage, meter, b.seconds)
  local function memory_with(actors)
    cluster:run_job("fill_awake", actors, 100)
    cluster:settle()
    return cluster:memory()
  end
  local first = count // 5
  local before = memory_with(first)
  b:row { key = ("aged_%s_awake"):format(storage), nodes = 3, n = count, unit = "bytes",
    what = "memory of an awake actor on all nodes", value = (memory_with(count) - before) / (count - first) }
end

local function parse_size(text)
  local sleepers, rooms, keys = text:match "^(%d+),(%d+),(%d+)$"
  sleepers = tonumber(sleepers or text:match "^%d+$")
  assert(sleepers, "AGED_SIZES: SLEEPERS or SLEEPERS,MB_OF_ROWS,KEYS expected")
  return {
    sleepers = sleepers,
    rooms = tonumber(rooms) or sleepers // SLEEPERS_PER_ROOM,
    keys = tonumber(keys) or sleepers * KEYS_PER_SLEEPER,
  }
end

return function(b)
  local default_sizes = b.full and ("%d %d"):format(b.largest * 3 // 100, b.largest * 3 // 10) or "600"
  local meter <close> = new_meter()
  for storage in (os.getenv "AGED_STORAGES" or "directories postgres"):gmatch "%S+" do
    assert(storage == "directories" or storage == "postgres", "AGED_STORAGES: directories or postgres expected")
    for text in (os.getenv "AGED_SIZES" or default_sizes):gmatch "%S+" do
      measure_aged(b, meter, storage, parse_size(text))
    end
    measure_awake(b, meter, storage, b.largest // 10)
  end
end
