-- Has written the samples in this folder. The clock is set back, so that their timers are due for a real node.
--
--   TZ=UTC FAKETIME_DONT_FAKE_MONOTONIC=1 faketime '2025-11-25 12:00' lua5.4 spec/app/samples/additions-0.10.0/write.lua FOLDER
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local uv = require "luv"

local sample = dofile "spec/app/samples/additions-0.10.0/init.lua"
local folder = assert(arg[1], "which folder?")

-- The samples contain these paths, in the note of the run and in a traceback. So give FOLDER as a relative path.
local JOB = "/tmp/job.txt"
local TREE = "."
local APP = folder .. "/app.lua"

local node

local function phub(code, ...)
  local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } }, TREE)
  assert(process:wait(gateway.MS).code == code, process.out .. process.errors)
end

local function stop()
  node.process:signal "term"
  node.process:wait(gateway.MS)
  node = nil
end

local function fill(storage, before_rename)
  local function deploy(program)
    if node then stop() end
    folders.write(APP, folders.read(sample.file_of(program)))
    node = gateway.serve(APP, { storage = storage, tree = TREE })
  end
  deploy(sample.FIRST)
  for _, id in ipairs { "client:1", "coupon:1", "customer:ann", "customer:bob" } do phub(0, "call", id, "open") end
  deploy(sample.MIGRATED)
  phub(0, "ready", "--wait", "30", "--ignore", "undeclared_type")
  deploy(sample.ROLLED_BACK)
  phub(0, "call", "document:1", "fill")
  assert(not uv.fs_stat(JOB), JOB .. " exists")
  phub(1, "each", "--file", JOB, table.unpack(sample.EACH, 2))
  before_rename()
  assert(os.remove(JOB))
  deploy(sample.RENAMED)
  phub(0, "call", "customer:ann", "get")
  stop()
end

local postgres = servers.postgres()
local ok, err = xpcall(function()
  uv.os_setenv("PHUB_GATEWAY_TRUST_LOCAL", "1")
  uv.os_setenv("SAMPLE_IS_BROKEN", "1")

  local directory = folders.new()
  fill(directory, function()
    phub(0, "backup", folder .. "/backup.phub")
    folders.write(folder .. "/job.txt", folders.read(JOB))
  end)
  for _, name in ipairs { "/hub.db", "/state-fields" } do
    folders.write(folder .. name, folders.read(directory .. name))
  end

  fill(postgres.url, function() end)
  local DUMP = [[%spg_dump --no-owner %s | grep -v -e '^\\.*restrict ' -e '^-- Dumped ' >%s/phub.sql]]
  assert(os.execute(DUMP:format(postgres.bin, postgres.url, folder)))
end, debug.traceback)
os.remove(APP)
postgres:stop()
gateway.finish()
assert(ok, err)
