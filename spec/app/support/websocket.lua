-- A WebSocket client for specs, which can send any frame. It shares no code with phub.
--
--   local client = websocket.open(node, "ann")
--   local answer = client:ask { call = "wallet/ann/deposit", args = { amount = 5 } }
local dkjson = require "dkjson"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local websocket = {
  TEXT = 1, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10, APP = "spec/app/support/socket_app.lua",
}

local MASK = { 0x37, 0xFA, 0x21, 0x3D }

---@param how? { is_final?: boolean, is_masked?: boolean, rsv?: integer, length?: integer }
function websocket.frame(opcode, payload, how)
  how = how or {}
  local first = (how.is_final == false and 0 or 0x80) | (how.rsv or 0) << 4 | opcode
  local masked, length = how.is_masked == false and 0 or 0x80, how.length or #payload
  local head = length >= 0 and length < 126 and string.char(first, masked | length)
    or length >= 0 and length < 1 << 16 and (">BBI2"):pack(first, masked | 126, length)
    or (">BBi8"):pack(first, masked | 127, length)
  if masked == 0 then return head .. payload end
  if #payload > 4096 then return head .. "\0\0\0\0" .. payload end -- quicker
  local at = -1
  return head .. string.char(table.unpack(MASK)) .. payload:gsub(".", function(byte)
    at = at + 1
    return string.char(byte:byte() ~ MASK[at % 4 + 1])
  end)
end

--- The frame of a message, which is a table or a text.
function websocket.message(message)
  if type(message) == "table" then message = dkjson.encode(setmetatable(message, { __jsontype = "object" })) end
  return websocket.frame(websocket.TEXT, message)
end

function websocket.token(sub, seconds, claims)
  claims = claims or {}
  claims.sub, claims.exp = sub, os.time() + (seconds or 3600)
  return gateway.jwt(claims)
end

local Client = {}
Client.__index = Client

function Client:close() self.socket:close() end
Client.__close = Client.close

function Client:write(bytes)
  self.socket:send(bytes)
  return self
end

--- Sends the messages with one write.
function Client:send(...)
  local all = { ... }
  for i, message in ipairs(all) do all[i] = websocket.message(message) end
  return self:write(table.concat(all))
end

function Client:bytes(count)
  uv.run "nowait" -- reads the nodes' output
  if count == 0 then return "" end
  local bytes, err = self.socket:receive(count)
  assert(err ~= "timeout", "the gateway is silent")
  return bytes
end

--- The opcode and the payload of the next frame, or nil at the end.
function Client:frame()
  local head = self:bytes(2)
  if not head then return nil end
  local first, length = head:byte(1, 2)
  assert(first & 0xF0 == 0x80 and length < 128, "a frame is fragmented or masked")
  if length >= 126 then
    local form = length == 126 and ">I2" or ">I8"
    length = form:unpack(self:bytes(form:packsize()) or ("\0"):rep(8))
  end
  local payload = self:bytes(length)
  return payload and first & 0x0F, payload
end

--- The next message other than a heartbeat, `{ pong = payload }`, or at the end `{ close = code }`. Answers pings.
function Client:next()
  local deadline = os.time() + gateway.MS // 1000
  while os.time() <= deadline do
    local opcode, payload = self:frame()
    if not opcode then return { close = 1006 } end
    if opcode == websocket.CLOSE then return { close = payload == "" and 1005 or (">I2"):unpack(payload) } end
    if opcode == websocket.PONG then return { pong = payload } end
    if opcode == websocket.PING then
      self:write(websocket.frame(websocket.PONG, payload))
    elseif payload ~= "{}" then
      return (assert(dkjson.decode(payload)))
    end
  end
  error "only heartbeats arrive"
end

--- For gateway.socket: the next text, `{ bytes = payload }`, or at the end the close code and its reason. Answers pings.
function Client:receive()
  while true do
    local opcode, payload = self:frame()
    if not opcode then return 1006 end
    if opcode == websocket.CLOSE then return payload == "" and 1005 or (">I2"):unpack(payload), payload:sub(3) end
    if opcode == websocket.TEXT then return payload end
    if opcode == websocket.BINARY then return { bytes = payload } end
    if opcode == websocket.PING then self:write(websocket.frame(websocket.PONG, payload)) end
  end
end

--- Skips messages until the end, and returns the close code.
function Client:close_code()
  while true do
    local code = self:next().close
    if code then return code end
  end
end

--- Sends a message with a new id, and returns the next message, which must be its answer, without the id.
function Client:ask(message)
  self.id = self.id + 1
  message.id = self.id
  local answer = self:send(message):next()
  assert(answer.id == self.id, dkjson.encode(answer))
  answer.id = nil
  return answer
end

--- Sends a handshake, and returns the connection without waiting for the response.
function websocket.begin(node, headers, path)
  local all = {
    Upgrade = "websocket", Connection = "Upgrade", ["Sec-WebSocket-Version"] = 13, Authorization = false,
    ["Sec-WebSocket-Key"] = "dGhlIHNhbXBsZSBub25jZQ==", ["Content-Length"] = false,
  }
  for name, value in pairs(headers or {}) do all[name] = value end
  return node:connect():send("GET", path or "/_socket", nil, all)
end

--- Sends a handshake. Returns a client if that is accepted, and the status, the body and the headers.
function websocket.connect(node, headers, path)
  local connection = websocket.begin(node, headers, path)
  local status, body, received = connection:response()
  connection.socket:setoption("tcp-nodelay", true)
  return status == 101 and setmetatable({ socket = connection.socket, id = 0 }, Client) or nil, status, body, received
end

--- A client whose token has been accepted. Without `sub` it is a backend.
function websocket.open(node, sub, ...)
  local client = assert(websocket.connect(node))
  client.ready = client:send { token = sub and websocket.token(sub, ...) or gateway.SECRET }:next()
  assert(client.ready.ready, dkjson.encode(client.ready))
  return client
end

--- A node with a secret and websocket.APP. `options` are fields of the gateway's options, in Lua.
function websocket.node(options)
  return gateway.run { app = websocket.APP, secret = gateway.SECRET, gateway = options }
end

--- Runs socket_peer.py.
function websocket.python(...)
  return gateway.own(os_process.start("/usr/bin/python3", {
    args = { "spec/app/support/socket_peer.py", ... }, env = { LD_PRELOAD = false,
      PHUB_GATEWAY_SECRET = gateway.SECRET },
  }))
end

return websocket
