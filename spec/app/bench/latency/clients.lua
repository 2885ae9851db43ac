-- Runs on each simulated node, and sends keyed requests through its gateway.
--
-- A request is { type, method, name =, to =, lifetime = }. By default caller i uses the account 2i + 1 or a new order,
-- and passes the account 2i as the target.
local gateway = require "phub.app.testing.gateway"
local phub = require "phub"

local clients = {}

local serial, running, answered = 0, 0, 0
local waited_ms = 0 -- by the callers of `start`
local failure

local function send(request, caller)
  serial = serial + 1
  local node = tonumber(phub.node.self():match "%d+")
  local key = ("%016x"):format((serial * 64 + node) * 0x9e3779b97f4a7c15)
  local name = request.name or request[1] == "order" and key or 2 * caller + 1
  local reply, lease = gateway.route {
    path = ("/%s/%s/%s"):format(request[1], name, request[2]),
    backend = true,
    body = ('{"to":%d}'):format(request.to or 2 * caller),
    headers = { ["idempotency-key"] = key, ["phub-key-lifetime"] = request.lifetime },
  }
  if lease then lease:close() end
  if reply.status ~= 200 then failure = reply.body end
  answered = answered + 1
end

--- The ms that one request takes.
function clients.time(request, caller)
  local began = phub.process.now()
  send(request, caller)
  assert(not failure, failure)
  return phub.process.now() - began
end

function clients.start(request, caller, times)
  running = running + 1
  phub.process.spawn(function()
    local began = phub.process.now()
    for _ = 1, times do send(request, caller) end
    waited_ms = waited_ms + phub.process.now() - began
    running = running - 1
  end)
end

function clients.counts()
  assert(not failure, failure)
  return { running = running, answered = answered, waited_ms = waited_ms }
end

return clients
