-- Has written the samples in this folder.
--
--   lua5.4 spec/samples/static-children/write.lua FOLDER
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local sample = dofile "spec/samples/static-children/init.lua"
local folder = assert(arg[1], "which folder?")

local function count_once(node)
  for _, id in ipairs { "edited", "removed", "local_to_2" } do
    eventually(function() return sample.argument(node, id) end)
    assert(sample.count(node, id) == 1)
  end
end

local function write_directories()
  local disks = { folders.new(), folders.new() }
  local cluster <close> = testing.cluster { nodes = 2, seed = 1, time = sample.WRITTEN_AT }
  for n, disk in ipairs(disks) do sample.start(cluster[n], disk, sample.FIRST) end
  cluster:sleep(30000)
  count_once(cluster[1])
  sample.restart(cluster[1], disks[1], sample.LATEST)
  sample.restart(cluster[2], disks[2], sample.OUTDATED)
  cluster:sleep(30000)
  assert(sample.count(cluster[1], "removed") == "no_child")
  for n = 2, 1, -1 do
    cluster[n]:stop()
    folders.write(("%s/%d.db"):format(folder, n), folders.read(disks[n] .. "/hub.db"))
  end
end

local function write_dump(postgres)
  local cluster <close> = testing.cluster { nodes = 1, real = true }
  sample.start(cluster[1], postgres.url, sample.FIRST)
  count_once(cluster[1])
  sample.restart(cluster[1], postgres.url, sample.LATEST)
  eventually(function() return postgres:sql "select count(*) from phub.child where due is null" == "2" end)
  cluster[1]:stop()
  local DUMP = [[%spg_dump --no-owner %s | grep -v -e '^\\.*restrict ' -e '^-- Dumped ' >%s/phub.sql]]
  assert(os.execute(DUMP:format(postgres.bin, postgres.url, folder)))
end

write_directories()
folders.remove()

local postgres = servers.postgres()
local ok, err = xpcall(write_dump, debug.traceback, postgres)
postgres:stop()
assert(ok, err)
