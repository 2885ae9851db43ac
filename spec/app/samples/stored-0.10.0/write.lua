-- Has written the samples in this folder. The clock is set back, so that their timers are due.
--
--   TZ=UTC FAKETIME_DONT_FAKE_MONOTONIC=1 faketime '2025-11-25 12:00' lua5.4 spec/app/samples/stored-0.10.0/write.lua TREE FOLDER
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
  for _, name in ipairs { "steps", "upvalue", "alias", "rows", "reason", "null", "key" } do
    begin("call", "job:" .. name, "run")
    await("is suspended", "why", "job:" .. name)
  end
  table.insert(keys, await("has refused <(.-)>", "why", "job:key") .. "\n")
end

local function begin_campaigns()
  for _, name in ipairs { "ending", "lasting", "refusing" } do
    phub("call", "campaign:" .. name, "begin")
    await("waiting on", "why", "campaign:" .. name)
  end
end

local function suspend_chores()
  for name, price in pairs { lamp = "30", vase = "80", desk = "200" } do
    phub("call", "lot:" .. name, "offer", '"open"', price)
  end
  for _, name in ipairs { "unnamed", "unsettled", "find", "schedules", "loop" } do
    begin("call", "chore:" .. name, "run")
    await("is suspended", "why", "chore:" .. name)
  end
  phub("call", "lot:lamp", "offer", '"sold"', "30")
  await("^1", "call", "till:main", "count_keys")
end

local function begin_checkouts()
  for _, name in ipairs { "listed", "refused", "cleared", "unnamed" } do
    phub("call", "cart:" .. name, "open")
    begin("call", "cart:" .. name, "check_out")
    await("sleeps until", "why", "cart:" .. name)
  end
end

local function fill(storage, after_step)
  node = gateway.serve("spec/app/samples/stored-0.10.0/app.lua", { storage = storage, tree = tree }):await_ready()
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
  begin_campaigns()
  suspend_chores()
  begin_checkouts()
  after_step()
end

local ok, err = xpcall(function()
  uv.os_setenv("PHUB_GATEWAY_TRUST_LOCAL", "1")
  uv.os_setenv("SAMPLE_IS_BROKEN", "1")
  uv.os_setenv("SAMPLE_DATABASE", postgres:create "prices")
  postgres:sql("create table empty (price int)", "prices")

  local directory = folders.new()
  fill(directory, function() phub("backup", "--archive", folder .. "/archive") end)
  phub("backup", folder .. "/backup.phub")
  node.process:signal "term"
  node.process:wait(gateway.MS)
  for _, name in ipairs { "/hub.db", "/state-fields" } do
    folders.write(folder .. name, folders.read(directory .. name))
  end

  fill(postgres.url, function() end)
  node.process:signal "term"
  node.process:wait(gateway.MS)
  local DUMP = [[%spg_dump --no-owner %s | grep -v -e '^\\.*restrict ' -e '^-- Dumped ' >%s/phub.sql]]
  assert(os.execute(DUMP:format(postgres.bin, postgres.url, folder)))
  folders.write(folder .. "/keys.txt", table.concat(keys))
end, debug.traceback)
postgres:stop()
gateway.finish()
assert(ok, err)
