-- A rolling upgrade of `phub serve` from the previous release, with both storages. That release's clients keep calling
-- and watching, while tasks that it has put to sleep wake up. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_sockets.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local socket = require "socket"
local start_clients = require "spec.app.support.meeting_clients"

local other = arg[1] or error "which other tree?"
local SLEEPERS, SLEEP_STEP_MS = 12, 1500 -- the tasks wake one after another
local ENDED_BY_SIGTERM = 143

local APP = [[
  dofile "spec/app/support/meeting.lua"
  local actor, process = require "phub.actor", require "phub.process"
  local Alarm = actor("alarm", {
    state = { rings = {} }, sleep_after = 1000, public = { set = "ms: integer", get = "" },
  })
  function Alarm.set(_, ms) actor.task("wait", ms) end
  function Alarm:get() return self.rings end
  function Alarm:ring(slept) table.insert(self.rings, slept) end
  function Alarm.tasks.wait(alarm, ms)
    local began = actor.now()
    process.sleep(ms)
    assert(alarm:ring(actor.now() - began))
  end ]]

local function check_alarms(node)
  for i = 1, SLEEPERS do
    local rings = eventually(function()
      socket.sleep(0.1)
      local status, rings = node:post(("/alarm/%d/get"):format(i))
      return status == 200 and #rings > 0 and rings
    end, gateway.MS)
    assert.equal(1, #rings)
    assert(rings[1] >= i * SLEEP_STEP_MS, ("task %d has slept for %d ms"):format(i, rings[1]))
  end
end

local function upgrade(database)
  local _ <close> = setmetatable({}, { __close = function()
    if database then database:stop() end
    gateway.finish()
  end })
  local storage = database and database.url
  local app = folders.new() .. "/app.lua"
  folders.write(app, APP)
  local nodes = gateway.cluster(app, nil, storage, nil, other)
  assert.equal(200, (nodes[1]:post("/meeting/a/open", { letters = 10 })))
  local clients, callers, total = start_clients(nodes[2].port, other), {}, 0

  local function call()
    for _, client in ipairs(clients) do
      total = total + 1
      callers["call" .. total] = client.user
      client:send("say", "call" .. total)
    end
    socket.sleep(0.02)
  end

  local function await_views()
    for _, client in ipairs(clients) do
      local report = client:await(function(now) return now.pending == 0 and now.view and now.view.total == total end)
      assert.same({}, report.faults)
      for id, outcome in pairs(report.outcomes) do assert.equal(callers[id], outcome) end
    end
  end

  await_views()
  for i = 1, SLEEPERS do
    assert.equal(200, (nodes[1]:post(("/alarm/%d/set"):format(i), { ms = i * SLEEP_STEP_MS })))
  end
  for _, node in ipairs(nodes) do
    node.process:signal "term"
    eventually(function() return call() or node.process.result end, gateway.MS)
    assert.equal(ENDED_BY_SIGTERM, node.process.result.code, node.process.errors)
    node.tree = nil
    node:start()
    eventually(function() return call() or gateway.at(node.status_port):get "/ready" == 200 end, gateway.MS)
    await_views()
  end
  assert.same(callers, select(2, nodes[1]:get "/meeting/a").callers)
  check_alarms(nodes[1])
  print("ok", ("%d calls and %d sleeping tasks have passed an upgrade with %s")
    :format(total, SLEEPERS, storage and "PostgreSQL" or "directories"))
end

upgrade(nil)
upgrade(servers.postgres())
