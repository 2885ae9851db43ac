-- Nodes with protocol_app.lua, and their clients.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local protocol = {}

--- `options` are fields of the gateway's options, in Lua. By default the gateway waits long, since a spec can stall.
function protocol.node(options, within)
  return gateway.run {
    app = "spec/app/support/protocol_app.lua", secret = gateway.SECRET, within = within,
    gateway = "timeout = 60000, client_timeout = 600000, io_timeout = 600000, " .. (options or ""),
  }
end

--- A client whose `open` has run. `name` may have a query.
function protocol.open(node, name, headers)
  local client, status = websocket.connect(node, headers, "/own/" .. name)
  assert(client, status)
  assert(client:receive() == "open")
  return client
end

--- What `closed` has recorded, once it has run.
function protocol.ending(node, name)
  return eventually(function() return (select(2, node:get("/ends/" .. name))) end, gateway.MS)
end

function protocol.await_streams(node, count)
  eventually(function() return node:metrics():find("\nphub_gateway_streams " .. count .. "\n") end, gateway.MS)
end

function protocol.await_log(node, pattern)
  eventually(function() return node.process.errors:find(pattern), node.process.errors end, gateway.MS)
end

return protocol
