-- Three hosts on loopback addresses, each with one `phub serve` of examples/deploy/house.lua, and a load on their counters.
local dkjson = require "dkjson"
local socket = require "socket"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local Hosts = { MS = 120000, COUNTERS = 60 }
Hosts.__index = Hosts

local MOST_NODES = 4

local function consecutive_ports()
  while true do
    local ports = free_ports(MOST_NODES)
    if ports[MOST_NODES] == ports[1] + MOST_NODES - 1 then return ports[1] end
  end
end

function Hosts.new()
  local self = setmetatable({ app = "examples/deploy/house.lua", rounds = 0, join = {} }, Hosts)
  for i = 1, 3 do
    self[i] = { port = consecutive_ports(), status = consecutive_ports(), http = free_ports(1)[1] }
    self[i].storage = folders.new()
    self[i].name = ("h%d_"):format(self[i].port)
    self.join[i] = "127.0.0.1:" .. self[i].port
  end
  return self
end

function Hosts:start(i, options, env)
  local host = self[i]
  local args = { "serve", self.app, "--name", host.name, "--listen", self.join[i],
    "--join", table.concat(self.join, ","), "--http", tostring(host.http), "--status", "127.0.0.1:" .. host.status,
    "--storage", host.storage, "--heartbeat-timeout", "8000" }
  for word in options:gmatch "%S+" do table.insert(args, word) end
  host.process = os_process.script("lua/bin/phub", { args = args, env = env })
end

--- Runs a command at a host, and returns its output and its exit code.
function Hosts:phub(i, ...)
  local process = os_process.script("lua/bin/phub", { args = { ... }, env = { PHUB_NODE = self.join[i] } })
  local result = process:wait(2 * self.MS)
  return process.out, result.code
end

function Hosts:await_ready(i)
  local out, code = self:phub(i, "ready", "--wait", tostring(self.MS // 1000))
  assert(code == 0, out .. self[i].process.errors)
end

function Hosts:status(i) return (dkjson.decode((self:phub(i, "status", "--json")))) end

function Hosts:stop(i)
  self[i].process:signal "term"
  assert(self[i].process:wait(self.MS).code == 143, self[i].process.errors)
end

local function children_of(pid)
  local list = {}
  for child in folders.read(("/proc/%d/task/%d/children"):format(pid, pid)):gmatch "%d+" do
    table.insert(list, math.tointeger(child))
  end
  return list
end

--- kill -9 for the nodes of a host with -n, each of which is the child of a keeper.
function Hosts:kill_nodes(i)
  for _, keeper in ipairs(children_of(self[i].process.pid)) do uv.kill(assert(children_of(keeper)[1]), "sigkill") end
end

function Hosts:destroy(i)
  self[i].process:signal "stop"
  self:kill_nodes(i)
  self[i].process:kill()
  self[i].storage = folders.new()
end

--- Increments each counter once through a host, and checks the counts. `meanwhile` runs with requests under way.
function Hosts:increment(i, meanwhile)
  self.rounds = self.rounds + 1
  local client, connections = gateway.at(self[i].http), {}
  local headers = { ["Idempotency-Key"] = "round-" .. self.rounds }
  local function send(n) return client:connect():send("POST", ("/counter/c%d/next"):format(n), nil, headers) end
  for n = 1, self.COUNTERS do
    connections[n] = eventually(function() return send(n) end, self.MS)
    if meanwhile and n == self.COUNTERS // 2 then meanwhile() end
  end
  local deadline = socket.gettime() + self.MS / 1000
  for n, connection in ipairs(connections) do
    local code, count = connection:response()
    connection:close()
    while (code == 503 or code == 504) and socket.gettime() < deadline do
      uv.sleep(50)
      local again <close> = send(n)
      code, count = again:response()
    end
    assert(count == self.rounds, ("c%d in round %d: %s %s"):format(n, self.rounds, code, dkjson.encode(count)))
  end
end

function Hosts:__close()
  for _, host in ipairs(self) do
    if host.process then host.process:signal "kill" end
  end
  for _, host in ipairs(self) do
    if host.process then host.process:wait(self.MS) end
  end
  folders.remove()
end

return Hosts
