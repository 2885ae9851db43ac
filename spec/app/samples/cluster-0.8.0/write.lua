-- Has written the samples in this folder, with the modules of the release.
--
--   lua5.4 spec/app/samples/cluster-0.8.0/write.lua FOLDER
local folders = require "spec.support.folders"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local tickets = require "spec.app.support.tickets"

local sample = dofile "spec/app/samples/cluster-0.8.0/init.lua"
local target = assert(arg[1], "which folder?")
assert(phub._VERSION == "phub 0.8.0")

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

write_caches()
write_horizons()
write_marks()
folders.remove()
