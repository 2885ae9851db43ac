-- GET /_socket: the opening handshake of a WebSocket (RFC 6455, 4.2).
--
--   session.lua     the messages of one user (doc/api/websocket.md), which message.lua parses
--   calls.lua       runs that user's calls, in order for each actor
--   connection.lua  reads frames, notices silence, and closes
--   frames.lua      joins frames to messages, and makes frames
--   idle.lua        waits for the sockets that have no process
--   output.lua      the frames that wait for a slow client
local Connection = require "phub.app.gateway.websocket.connection"
local core = require "phub.app.core"
local response = require "phub.app.gateway.http.response"
local Session = require "phub.app.gateway.websocket.session"

local GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
local UPGRADE_HEADERS = response.headers("application/json", { ["Sec-WebSocket-Version"] = "13" })

---@param request phub.gateway.request
---@param name string  of a header whose value is a list
---@param wanted string
---@return boolean
local function lists(request, name, wanted)
  local values = request.repeated and request.repeated[name] or { request.headers[name] }
  for item in table.concat(values, ","):lower():gmatch "[^, \t]+" do
    if item == wanted then return true end
  end
  return false
end

---@param request phub.gateway.request
---@return phub.gateway.response?
local function check(request)
  local is_upgrade = request.version == "HTTP/1.1" and lists(request, "upgrade", "websocket") and
    lists(request, "connection", "upgrade")
  if not is_upgrade then
    return response.bad_request "a WebSocket expected; a proxy must pass Upgrade and Connection, by HTTP/1.1"
  end
  if request.headers["sec-websocket-version"] ~= "13" then
    local reply = response.error(426, "bad_request", "Sec-WebSocket-Version: 13 expected")
    reply.headers = UPGRADE_HEADERS
    return reply
  end
  local key = request.headers["sec-websocket-key"] or ""
  if #key ~= 24 or not key:find "^[0-9A-Za-z+/]+==$" then
    return response.bad_request "Sec-WebSocket-Key: 16 bytes in base64 expected"
  end
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  local refusal = check(request)
  if refusal then return refusal end
  local accept = core.base64_encode(core.digest("sha1", request.headers["sec-websocket-key"] .. GUID))
  local function stream(socket)
    local connection = Connection.new(socket, core.frame_reader(), config.io_timeout)
    connection:start(Session.new(connection, config))
  end
  local headers = { Upgrade = "websocket", ["Sec-WebSocket-Accept"] = accept }
  return { status = 101, headers = headers, body = "", stream = stream }
end
