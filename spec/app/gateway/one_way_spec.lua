-- A socket's call without an id has no answer, so the log must report its loss.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local APP = [[
  local phub = require "phub"
  local Job = phub.actor("job", {
    public = { pause = "ms: integer", note = "" },
    allow = function(user)
      if user.sub == "killer" then phub.process.kill(phub.process.self(), "kill") end
      return true
    end,
  })
  function Job.pause(_, ms) phub.actor.step("pause", function() phub.process.sleep(ms) end) end
  function Job.note() io.stderr:write("noted by ", phub.actor.name(), "\n") end
]]

local function start(options)
  local file = folders.new() .. "/jobs.lua"
  folders.write(file, APP)
  local node = gateway.run { app = file, secret = gateway.SECRET, gateway = options }
  eventually(function() return node:post "/job/first/note" == 200 end, gateway.MS)
  return node
end

local function await_log(node, text)
  eventually(function() return assert(node.process.errors:find(text, 1, true), node.process.errors) end, gateway.MS)
end

local function pause(client, times, ms)
  for _ = 1, times do client:send { call = "job/a/pause", args = { ms = ms } } end
end

local function await_arrival(client) assert.equal(404, client:ask { call = "no/such/type" }.status) end

describe("a socket's call without an id", function()
  after_each(gateway.finish)

  it("is counted each time that a budget refuses it, and logged once", function()
    local node = start "timeout = 60000, budgets = { calls = 2 }"
    local client = websocket.open(node, "ann")
    pause(client, 7, 60000)
    await_arrival(client)
    assert.matches('method="pause",status="503"} 5\n', node:metrics())
    node:post "/job/last/note"
    await_log(node, "noted by last")
    assert.equal(1, select(2, node.process.errors:gsub("a call of job.pause without an id is lost: [^\n]*calls", "")))
  end)

  it("is logged if max_calls refuses it", function()
    local node = start "timeout = 200, max_calls = 2"
    pause(websocket.open(node), 4, 60000)
    await_log(node, "a call of job.pause without an id is lost")
  end)

  it("is logged and counted if the process that sends it is killed", function()
    local node = start()
    pause(websocket.open(node, "killer"), 1, 0)
    await_log(node, "a call of job.pause without an id may be lost")
    assert.matches('method="pause",status="504"} 1\n', node:metrics())
  end)

  it("runs before the gateway stops, even if its socket has closed", function()
    local node = start "timeout = 60000"
    local client = websocket.open(node)
    pause(client, 10, 200)
    client:send { call = "job/a/note" }
    await_arrival(client)
    client:close()
    node.process:signal "term"
    await_log(node, "noted by a")
  end)

  it("is logged if the gateway cannot wait for it", function()
    local node = start "timeout = 300"
    local client = websocket.open(node)
    pause(client, 100, 200)
    await_arrival(client)
    node.process:signal "term"
    await_log(node, "calls without an id are unfinished")
  end)
end)
