-- skip: thread valgrind (real nodes)
-- A running archiver whose node or directory lets it down.
local catalog = require "phub.backup.archive.catalog"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local BANK, MS = "spec/app/support/bank.lua", gateway.MS

describe("a running archiver", function()
  local dir

  before_each(function() dir = folders.new() .. "/archive" end)
  after_each(gateway.finish)

  local function serve(...) return gateway.serve(BANK, { args = { ... } }) end
  local function begin(at) return gateway.phub { "backup", "--archive", dir, "--every", "200ms", "--at", at } end

  it("turns to the next node if its own has no majority", function()
    local alone, working = serve("--cluster-size", "3"), serve():await_ready()
    local archiver = begin(alone.name .. "," .. working.name)
    archiver:expect_error("no point was taken", MS)
    archiver:expect("is archived", MS)
  end)

  it("names its newest file if that is lost", function()
    local node = serve():await_ready()
    local archiver = begin(node.name)
    archiver:expect("is archived", MS)
    node.process:kill()
    archiver:expect_error("no such node", MS)
    local newest = table.remove(catalog.read(dir).points)
    assert(os.remove(dir .. "/" .. newest.name))
    node:start()
    archiver:expect_error(newest.name:gsub("%p", "%%%0") .. ": ", MS)
  end)

  it("is not expected by any hub if it needs --hub", function()
    local script, storage, name = folders.new() .. "/hubs.lua", folders.new(), gateway.name() .. "@127.0.0.1"
    folders.write(script, ([[
      for _, id in ipairs { "a", "b" } do assert(require "phub".start_link { hub_id = id, storage = %q .. id }) end
      print "started"
      io.stdout:flush()]]):format(storage .. "/"))
    gateway.phub { "run", "--name", name, script }:expect("started", MS)
    begin(name):expect_error("choose a hub", MS)
    assert.is_nil((io.open(storage .. "/a/next-point")))
  end)
end)
