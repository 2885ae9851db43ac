-- A cluster with old data goes through a crash, a return, a deploy, a replacement, a cold start, a backup and a
-- restore. Each phase reports the longest waits of calls, peak memory and disk writes. At the end the data is checked.
--
-- AGED_SIZES lists the sizes, and AGED_STORAGES the storages. A size is SLEEPERS, or SLEEPERS,MB_OF_ROWS,KEYS,
-- which ,MB_OF_REPLIES,KEYS_OF_TILLS may follow.
local json = require "dkjson"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local http = require "spec.app.bench.aged.http"
local new_cluster = require "spec.app.bench.aged.cluster"
local new_meter = require "spec.app.bench.meter"
local new_run = require "spec.app.bench.aged.run"

local SLEEPERS_PER_ROOM, KEYS_PER_SLEEPER = 300, 2
local LIMIT_MS, POLL_MS = 600000, 100
local TILLS, REPLIES_PER_MB = 200, 1000
local DAY_OF_TRAFFIC, SHORT_RUN = "300,1,600,300,2000000", "600,2,1200,1,400"
local DATA = { -- a room has 1 MB of rows. The keys and the replies belong to one actor, the shop
  { name = "keys", batch = 250 },
  { name = "sleepers", batch = 250 },
  { name = "rooms", batch = 3 },
  { name = "replies", batch = 250 },
  { name = "till_keys", batch = 1000, awake = TILLS },
}

local function fill(run, kind)
  if run.size[kind.name] == 0 then return end
  local cluster = run.cluster
  local name = "fill_" .. kind.name
  local memory, disk = cluster:memory(), cluster:disk()
  run:phase(name, function()
    cluster:run_job(name, run.size[kind.name], kind.batch)
    eventually(function()
      uv.sleep(POLL_MS)
      return cluster:awake() <= #run.probes + (kind.awake or 0)
    end, LIMIT_MS)
  end)
  run:row(name .. "_memory", "bytes", "... added memory of all nodes", math.max(cluster:memory() - memory, 0))
  run:row(name .. "_disk", "bytes", "... added size of the largest storage", math.max(cluster:disk() - disk, 0))
end

local function restart_nodes(run)
  local cluster = run.cluster
  local bystander = cluster:other_than(run.shop.node)
  run:probed_phase("crash", function() cluster:stop(bystander, "kill") end)
  run:probed_phase("return", function() cluster:start(bystander) end)
  local failed = cluster:named(run.shop.node)
  run:probed_phase("failover", function() cluster:stop(failed, "kill") end)
  run:probed_phase("failback", function() cluster:start(failed) end)
  run:probed_phase("deploy", function()
    for _, node in ipairs(cluster.nodes) do
      cluster:stop(node, "term")
      cluster:start(node)
    end
  end)
  run:probed_phase("replace", function()
    local owner = cluster:named(run.shop.node)
    cluster:stop(owner, "kill")
    cluster:replace_disk(owner)
    cluster:start(owner)
  end)
  cluster:kill_all()
  run:probed_phase("cold_start", function() cluster:start_all() end)
  run:row("memory", "bytes", "memory of all nodes afterwards", cluster:memory())
  run:row("disk", "bytes", "size of the largest storage", cluster:disk())
end

local function back_up_and_restore(run)
  local cluster = run.cluster
  local file = folders.new() .. "/aged.phub"
  local counts_before = {}
  for i, probe in ipairs(run.probes) do counts_before[i] = probe.count end
  local peak
  run:probed_phase("backup", function() peak = cluster:backup(file) end)
  run:row("backup_command", "bytes", "... peak memory of the command", peak)
  run:row("backup_file", "bytes", "... size of the file", assert(uv.fs_stat(file)).size)
  cluster:kill_all()
  run:phase("restore", function()
    peak = cluster:restore(file)
    cluster:start_all()
  end)
  run:row("restore_command", "bytes", "... peak memory of the command", peak)
  for i, probe in ipairs(run.probes) do
    local count = json.decode(http.fetch(cluster.entry.port, ("POST /counter/%s/add"):format(probe.name))).n - 1
    assert(count >= counts_before[i] and count <= probe.count, "a counter is not from the time of the backup")
  end
end

local function check_data(run)
  http.fetch(run.cluster.entry.port, "POST /counter/shop/close")
  run.cluster:run_job("close_till", math.min(run.size.till_keys, TILLS), TILLS)
  for _, kind in ipairs(DATA) do run.cluster:run_job("check_" .. kind.name, run.size[kind.name], kind.batch) end
end

local function measure_aged(b, meter, storage, size)
  b.report:print(("%s: %d sleepers, %d MB of rows, %d keys, %d MB of replies, %d keys of tills"):format(storage,
    size.sleepers, size.rooms, size.keys, size.replies // REPLIES_PER_MB, size.till_keys))
  local cluster <close> = new_cluster(storage, meter, b.seconds)
  local run <close> = new_run(b, storage, size, cluster)
  run:probed_phase("empty", function() end)
  for _, kind in ipairs(DATA) do fill(run, kind) end
  restart_nodes(run)
  back_up_and_restore(run)
  run:phase("check", function() check_data(run) end)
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
  local first_three, replies, till_keys = text:match "^(%d+,%d+,%d+),(%d+),(%d+)$"
  local sleepers, rooms, keys = (first_three or text):match "^(%d+),(%d+),(%d+)$"
  sleepers = tonumber(sleepers or text:match "^%d+$")
  assert(sleepers, "AGED_SIZES: SLEEPERS or SLEEPERS,MB_OF_ROWS,KEYS[,MB_OF_REPLIES,KEYS_OF_TILLS] expected")
  return {
    sleepers = sleepers,
    rooms = tonumber(rooms) or sleepers // SLEEPERS_PER_ROOM,
    keys = tonumber(keys) or sleepers * KEYS_PER_SLEEPER,
    replies = tonumber(replies or 0) * REPLIES_PER_MB,
    till_keys = tonumber(till_keys or 0),
  }
end

return function(b)
  local full_sizes = ("%d %d %s"):format(b.largest * 3 // 100, b.largest * 3 // 10, DAY_OF_TRAFFIC)
  local default_sizes = b.full and full_sizes or SHORT_RUN
  local meter <close> = new_meter()
  for storage in (os.getenv "AGED_STORAGES" or "directories postgres"):gmatch "%S+" do
    assert(storage == "directories" or storage == "postgres", "AGED_STORAGES: directories or postgres expected")
    for text in (os.getenv "AGED_SIZES" or default_sizes):gmatch "%S+" do
      measure_aged(b, meter, storage, parse_size(text))
    end
    measure_awake(b, meter, storage, b.largest // 10)
  end
end
