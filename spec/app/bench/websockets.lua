-- WebSockets: the memory and the CPU time of idle ones, and the cost of an event for many watchers.
local uv = require "luv"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local measure = require "spec.bench.measure"
local os_process = require "spec.support.os_process"
local websocket = require "spec.app.support.websocket"

local SOCKETS, WATCHERS, BATCH, EVENTS = 10000, 1000, 100, 21
local MOST_BYTES, MOST_DELAY, MOST_EVENT_CPU = 5000, 0.02, 10e-6
local IDLE_MS = 6000
local HANDSHAKE = "GET /_socket HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" ..
  "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
local PING, PONG = "\x89\0", websocket.frame(websocket.PONG, "")

local function resident(pid) return folders.read(("/proc/%d/status"):format(pid)):match "VmRSS:%s*(%d+)" * 1024 end

-- Clients with a user each, which answer pings, and count the messages that hold the text `wanted`.
local Crowd = {}
Crowd.__index = Crowd

function Crowd:add(port)
  local tcp = uv.new_tcp()
  local token = websocket.message { token = websocket.token("user" .. #self + 1) }
  self[#self + 1] = tcp
  tcp:connect("127.0.0.1", port, function()
    tcp:write(HANDSHAKE)
    tcp:read_start(function(_, bytes)
      if not bytes then self.has_failed = true return end
      if bytes:find "^HTTP" then tcp:write(token) end
      if bytes:find(PING, 1, true) then tcp:write(PONG) end
      if bytes:find(self.wanted, 1, true) then self.count = self.count + 1 end
    end)
  end)
end

function Crowd:await(wanted, count)
  self.wanted, self.count = wanted, 0
  while self.count < count do assert(uv.run "once" and not self.has_failed, "the gateway has closed a socket") end
end

function Crowd:idle(ms)
  local deadline = measure.now() + ms / 1000
  local timer = uv.new_timer()
  timer:start(ms, 1, function() end)
  while measure.now() < deadline do uv.run "once" end
  timer:close()
  assert(not self.has_failed, "the gateway has closed a socket")
end

function Crowd:__close()
  for _, tcp in ipairs(self) do tcp:close() end
  gateway.finish()
end

local function start(count)
  local process = gateway.own(os_process.script("spec/app/bench/work/websockets.lua",
    { env = { PHUB_GATEWAY_SECRET = gateway.SECRET } }))
  local port, crowd = tonumber((process:expect ":(%d+)$")), setmetatable({ pid = process.pid }, Crowd)
  crowd.resident_before = resident(crowd.pid)
  while #crowd < count do
    local batch = math.min(BATCH, count - #crowd)
    for _ = 1, batch do crowd:add(port) end
    crowd:await('"ready"', batch)
  end
  return crowd
end

function Crowd:watch()
  for first = 1, #self, BATCH do
    local last = math.min(first + BATCH - 1, #self)
    for i = first, last do self[i]:write(websocket.message { watch = "room/hall" }) end
    self:await('"view"', last - first + 1)
  end
end

-- The bytes of a socket without and with a watch, and the node's share of a core.
local function idle_cost(count)
  local crowd <close> = start(count)
  local cpu = measure.cpu_of(crowd.pid)
  crowd:idle(IDLE_MS)
  local share, bytes = (measure.cpu_of(crowd.pid) - cpu) / IDLE_MS * 1000, resident(crowd.pid) - crowd.resident_before
  crowd:watch()
  crowd:idle(IDLE_MS)
  return bytes / count, (resident(crowd.pid) - crowd.resident_before) / count, share
end

-- The time until all have an event, and the node's CPU time for each watcher.
local function event_cost(count)
  local crowd <close>, delays, costs = start(count), {}, {}
  crowd:watch()
  for i = 1, EVENTS do
    crowd:idle(100)
    local cpu = measure.cpu_of(crowd.pid)
    crowd[1]:write(websocket.message { call = "room/hall/shout" })
    delays[i] = measure.timed(crowd.await, crowd, '"event"', count)
    costs[i] = (measure.cpu_of(crowd.pid) - cpu) / count
  end
  return measure.median(delays), measure.median(costs)
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local sockets, watchers = b:at_most(SOCKETS), b:at_most(WATCHERS)
  local bytes, watching_bytes, share = idle_cost(sockets)
  local delay, cpu = event_cost(watchers)
  local function row(key, what, n, unit, value)
    b:row { key = "websockets_" .. key, what = what, nodes = 1, n = n, unit = unit, value = value }
  end
  row("idle", "an idle WebSocket", sockets, "bytes", bytes)
  row("watching", "the same with a watch", sockets, "bytes", watching_bytes)
  row("heartbeats", "CPU of their heartbeats and pongs", sockets, "%", 100 * share)
  row("delay", "an event reaches all watchers", watchers, "s", delay)
  row("event", "CPU of an event for each watcher", watchers, "s", cpu)
  b:check("an idle WebSocket: under 5 KB", bytes < MOST_BYTES, ("%.0f bytes"):format(bytes))
  b.report:check_latency("an event reaches all WebSockets", delay, MOST_DELAY)
  b.report:check_latency("CPU time of an event for each WebSocket", cpu, MOST_EVENT_CPU)
end
