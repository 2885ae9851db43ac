-- Gateways for specs, as real OS processes.
--
--   local node = gateway.serve("app.lua", { secret = gateway.SECRET, args = { "--static", folder } })
--   local status, value = node:post("/wallet/ann/deposit", { amount = 5 }, gateway.as "ann")
--   teardown(gateway.finish)
local dkjson = require "dkjson"
local hmac = require "openssl.hmac"
local mime = require "mime"
local commands = require "spec.support.commands"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local http_client = require "spec.support.http_client"
local os_process = require "spec.support.os_process"

local gateway = { SECRET = "the-secret-of-the-gateway-in-these-specs", MS = 60000, APP = "spec/app/support/served.lua" }

gateway.name = commands.name
gateway.own = commands.own
gateway.phub = commands.phub

-- ---- tokens, made without phub's code ------------------------------------------------------------

function gateway.base64url(bytes)
  return ((mime.b64(bytes) or ""):gsub("[+/=]", { ["+"] = "-", ["/"] = "_", ["="] = "" }))
end

---@param how? { secret?: string, header?: table, digest?: string }
function gateway.jwt(claims, how)
  how = how or {}
  local signed = gateway.base64url(dkjson.encode(how.header or { alg = "HS256" })) .. "." ..
    gateway.base64url(type(claims) == "string" and claims or dkjson.encode(claims))
  local mac = hmac.new(how.secret or gateway.SECRET, how.digest or "sha256"):final(signed)
  return signed .. "." .. gateway.base64url(mac)
end

--- The headers of a user.
function gateway.as(sub, key, seconds)
  local token = gateway.jwt { sub = sub, exp = os.time() + (seconds or 3600) }
  return { Authorization = "Bearer " .. token, ["Idempotency-Key"] = key }
end

-- ---- nodes ---------------------------------------------------------------------------------------

local Node = setmetatable({}, http_client.Client)
Node.__index = Node

--- A client for the gateway at this port of 127.0.0.1.
function gateway.at(port, secret) return setmetatable(http_client.at(port, secret), Node) end

--- An open stream.
function Node:watch(query, headers)
  local stream = self:connect():send("GET", "/_watch?" .. query, nil, headers)
  local status, body = stream:response()
  assert(status == 200, dkjson.encode(body))
  return stream
end

function Node:metrics() return (select(2, gateway.at(self.status_port):get "/metrics")) end

function Node:await_ready()
  eventually(function()
    local status, text = gateway.at(self.status_port):get "/ready"
    return status == 200, text .. self.process.errors
  end, gateway.MS)
  return self
end

--- An example has to run with the command in its comment, as it does for a user.
local function is_example(file) return file:find "^examples/" ~= nil end

local function has_flag_in_comment(file, flag)
  local command = folders.read(file):match("phub serve " .. file:gsub("%p", "%%%0") .. "[^\n]*")
  return command and command:find(flag, 1, true)
end

--- Starts the node, also after it has ended.
function Node:start()
  local env = { PHUB_GATEWAY_SECRET = self.secret or false }
  if is_example(self.args[2]) then env.PHUB_GATEWAY_TRUST_LOCAL = false end
  self.process = gateway.phub(self.args, { env = env, within = self.within }, self.tree)
  self.process:expect("^Serving", gateway.MS)
  return self
end

---@param options { secret?: string, args?: string[], within?: string[], tree?: string }
---@param words fun(http: string): string[]
local function start(options, words)
  local ports = free_ports(3)
  local self = gateway.at(ports[1], options.secret)
  self.name, self.status_port, self.within = gateway.name() .. "@127.0.0.1", ports[2], options.within
  self.tree = options.tree
  self.args = words("127.0.0.1:" .. self.port)
  local more = { "--name", self.name, "--status", "127.0.0.1:" .. ports[2], table.unpack(options.args or {}) }
  if not table.concat(more, " "):find("--listen", 1, true) then
    table.move({ "--listen", "127.0.0.1:" .. ports[3] }, 1, 2, #more + 1, more)
  end
  table.move(more, 1, #more, #self.args + 1, self.args)
  return self:start()
end

--- Runs `phub serve`.
function gateway.serve(file, options)
  local storage = options and options.storage or folders.new()
  local flag = is_example(file) and has_flag_in_comment(file, "--trust-local") and "--trust-local" or nil
  return start(options or {}, function(http) return { "serve", file, "--http", http, "--storage", storage, flag } end)
end

--- Runs `options.app` or gateway.APP with `phub run`. `options.gateway` and `options.hub` are fields of a table, in Lua.
function gateway.run(options)
  local file = folders.new() .. "/main.lua"
  folders.write(file, ([[
    local phub = require "phub"
    dofile %q
    phub.actor.start { %s }
    assert(phub.gateway.start { listen = ..., %s })
    io.stdout:write "Serving\n":flush()
  ]]):format(options.app or gateway.APP, options.hub or "", options.gateway or ""))
  return start(options, function(http) return { "run", file, http } end)
end

--- Three nodes of `phub serve` with a secret.
function gateway.cluster(file, args, storage, within, tree)
  local nodes, addresses = {}, {}
  for i, port in ipairs(free_ports(3)) do addresses[i] = "127.0.0.1:" .. port end
  for i, address in ipairs(addresses) do
    nodes[i] = gateway.serve(file, { secret = gateway.SECRET, storage = storage, within = within, tree = tree, args = {
      "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", "3", table.unpack(args or {}),
    } })
  end
  for _, node in ipairs(nodes) do node:await_ready() end
  return nodes
end

--- The node whose gateway has the only watcher.
function gateway.watching(nodes)
  return eventually(function()
    for _, node in ipairs(nodes) do
      if node:metrics():find "\nphub_gateway_watched_actors 1\n" then return node end
    end
  end, gateway.MS)
end

--- Runs a script with Node.
function gateway.javascript(...)
  return gateway.own(os_process.start("node", {
    args = { ... }, env = { LD_PRELOAD = false, PHUB_GATEWAY_SECRET = gateway.SECRET },
  }))
end

function gateway.finish()
  http_client.finish()
  commands.finish()
end

return gateway
