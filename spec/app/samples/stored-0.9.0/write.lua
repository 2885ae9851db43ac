-- Has written the samples in this folder. The clock is set back, so that their timers are due.
--
--   FAKETIME_DONT_FAKE_MONOTONIC=1 faketime '2025-11-25 12:00' lua5.4 spec/app/samples/stored-0.9.0/write.lua TREE FOLDER
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local uv = require "luv"

local tree, folder = assert(arg[1], "which built tree?"), assert(arg[2], "which folder?")
local postgres = servers.postgres()
local keys = {}
local node

local function begin(...) return gateway.phub({ ... }, { env = { PHUB_NODE = node.name } }, tree) end

local function phub(...)
  local process = begin(...)
  assert(process:wait(gateway.MS).code == 0, process.errors)
end

local function await(pattern, ...)
  local args = { ... }
  return eventually(function()
    local process = begin(table.unpack(args))
    process:wait(gateway.MS)
    return process.out:match(pattern), process.out .. process.errors
  end, gateway.MS)
end

local function use_limits()
  phub("call", "office:1", "stamp")
  phub("call", "office:1", "post")
  await("letter 1", "call", "notes:letters", "list")
  await("waiting on", "why", "office:1")
end

local function begin_waits()
  for name, days in pairs { open = "10000", overdue = "1", decided = "10000" } do
    phub("call", "request:" .. name, "submit", days)
    await("waiting on", "why", "request:" .. name)
  end
  phub("call", "request:decided", "decide", '"granted"')
  await("waited", "call", "notes:decided", "list")
  phub("call", "request:decided", "decide", '"revoked"')
end

local function suspend_jobs()
  for _, name in ipairs { "steps", "upvalue", "alias", "rows", "reason", "null", "addresses", "key" } do
    begin("call", "job:" .. name, "run")
    await("is suspended", "why", "job:" .. name)
  end
  table.insert(keys, await("has refused <(.-)>", "why", "job:key") .. "\n")
end

local function fill(storage, after_step)
  node = gateway.serve("spec/app/samples/stored-0.9.0/app.lua", { storage = storage, tree = tree }):await_ready()
  phub("call", "club:chess", "open", "--key", "opening")
  phub("call", "locker:1", "fill", "--key", "filling")
  await("asked = 4", "call", "club:chess", "report")
  await("sleep", "why", "locker:1")
  after_step()
  phub("call", "sender:1", "send", "30")
  for _, inbox in ipairs { "inbox:a", "inbox:b" } do await("9 10", "call", inbox, "list") end
  after_step()
  for _, name in ipairs { "empty", "absent" } do
    begin("call", "order:" .. name, "place", ("%q"):format(name))
    await("is suspended", "why", "order:" .. name)
  end
  begin("call", "tour:1", "book")
  await("is suspended", "why", "tour:1")
  begin("call", "route:1", "drive")
  await("is suspended", "why", "route:1")
  use_limits()
  begin_waits()
  suspend_jobs()
  after_step()
end

local ok, err = xpcall(function()
  uv.os_setenv("SAMPLE_IS_BROKEN", "1")
  uv.os_setenv("SAMPLE_DATABASE", postgres:create "prices")
  postgres:sql("create table empty (price int)", "prices")

  local directory = folders.new()
  fill(directory, function() phub("backup", "--archive", folder .. "/archive") end)
  phub("backup", folder .. "/backup.phub")
  node.process:signal "term"
  node.process:wait(gateway.MS)
  folders.write(folder .. "/hub.db", folders.read(directory .. "/hub.db"))

  fill(postgres.url, function() end)
  node.process:signal "term"
  node.process:wait(gateway.MS)
  local DUMP = [[%spg_dump --no-owner %s | grep -v '^\\.*restrict ' >%s/phub.sql]]
  assert(os.execute(DUMP:format(postgres.bin, postgres.url, folder)))
  folders.write(folder .. "/keys.txt", table.concat(keys))
end, debug.traceback)
postgres:stop()
gateway.finish()
assert(ok, err)
