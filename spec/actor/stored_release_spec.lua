-- What earlier releases have stored opens whole, and their tasks and timers continue. The samples are over a year old.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local json = require "dkjson"
local servers = require "spec.support.servers"

local SAMPLES = "spec/samples/stored-%s/"

local EXPECTED = {
  members = 300,
  last = "member 300",
  counts = {
    opened = 1, interval = 1, cron = 1, timer = 1, asked = 6, ["1 4 9 16 25 36"] = 1,
    ["short began"] = 1, ["short ended"] = 1, ["long began"] = 1,
  },
}

local function phub(...)
  local command = gateway.phub { ... }
  assert.same({ code = 0 }, command:wait(gateway.MS), command.out .. command.errors)
  return command.out
end

local function check(release, storage)
  local node = gateway.serve(SAMPLES:format(release) .. "app.lua", { storage = storage }):await_ready()
  local function call(...)
    return (json.decode(phub("call", "--json", "--timeout", "60", "--at", node.name, "club:chess", ...)))
  end
  eventually(function() return assert.same(EXPECTED, call "report") end, gateway.MS)
  assert.equal(1, call("open", "--key", "opening"))
  if release ~= "0.4.0" then
    assert.equal("1\n", phub("call", "--timeout", "60", "--at", node.name, "locker:1", "fill", "--key", "filling"))
    assert.equal("2\n", phub("call", "--timeout", "60", "--at", node.name, "locker:1", "fill"))
  end
  phub("status", "--at", node.name)
  assert.is_true(call "end_long_trial")
  assert.same(EXPECTED, call "report")
end

for _, release in ipairs { "0.4.0", "0.5.0" } do
  local samples = SAMPLES:format(release)

  describe(("rows, keys, schedules and tasks of %s continue"):format(release), function()
    after_each(gateway.finish)

    it("from a directory", function()
      local folder = folders.new()
      folders.write(folder .. "/hub.db", folders.read(samples .. "hub.db"))
      check(release, folder)
    end)

    it("from a backup", function()
      local folder = folders.new()
      phub("restore", samples .. "backup.phub", "--storage", folder)
      check(release, folder)
    end)

    it("from PostgreSQL", function()
      local server = servers.postgres()
      finally(function() server:stop() end)
      server:sql(folders.read(samples .. "phub.sql"))
      check(release, server.url)
    end)
  end)
end
