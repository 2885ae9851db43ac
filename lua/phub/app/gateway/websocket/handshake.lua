-- The opening handshake of a WebSocket (RFC 6455, 4.2).
local Connection = require "phub.app.gateway.websocket.connection"
local core = require "phub.app.core"
local response = require "phub.app.gateway.http.response"

local handshake = {}

local GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
local UPGRADE_HEADERS = response.headers("application/json", { ["Sec-WebSocket-Version"] = "13" })

---@param request phub.gateway.request
---@param name string  of a header whose value is a list
---@param wanted string
---@param is_exact? boolean  case matters
---@return boolean
function handshake.lists(request, name, wanted, is_exact)
  local values = request.repeated and request.repeated[name] or { request.headers[name] }
  for item in table.concat(values, ","):gmatch "[^, \t]+" do
    if (is_exact and item or item:lower()) == wanted then return true end
  end
  return false
end

--- Refuses a request that is no valid handshake, or returns nil.
---@param request phub.gateway.request
---@return phub.gateway.response?
function handshake.check(request)
  local is_upgrade = request.version == "HTTP/1.1" and handshake.lists(request, "upgrade", "websocket") and
    handshake.lists(request, "connection", "upgrade")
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

---@param request phub.gateway.request  that has passed `check`
---@param config phub.gateway.config
---@param new_handler fun(connection: phub.gateway.connection, config: phub.gateway.config): phub.gateway.socket_handler
---@param protocol? string
---@return phub.gateway.response
function handshake.accept(request, config, new_handler, protocol)
  local accept = core.base64_encode(core.digest("sha1", request.headers["sec-websocket-key"] .. GUID))
  local function stream(socket)
    local connection = Connection.new(socket, core.frame_reader(), config.io_timeout)
    connection:start(new_handler(connection, config))
  end
  local headers = { Upgrade = "websocket", ["Sec-WebSocket-Accept"] = accept, ["Sec-WebSocket-Protocol"] = protocol }
  return { status = 101, headers = headers, body = "", stream = stream }
end

return handshake
