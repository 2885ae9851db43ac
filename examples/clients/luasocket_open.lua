-- The option `open` of phub_client on LuaSocket, which LÖVE includes. It waits only to look up a host's name.
-- It speaks ws:// to a gateway, directly or through a proxy. For wss://, use a WebSocket library with TLS.
local socket = require "socket"

local CONTINUATION, TEXT, CLOSE, PING, PONG = 0, 1, 8, 9, 10
local HANDSHAKE = "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" ..
  "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: cGh1YidzIEx1YVNvY2tldA==\r\n\r\n"

local function big_endian(number, size)
  if size == 0 then return "" end
  return big_endian(math.floor(number / 256), size - 1) .. string.char(number % 256)
end

-- The mask is zero. A random one protects proxies from scripts on foreign web pages, and there are none here.
local function frame(opcode, payload)
  local size = #payload < 126 and string.char(128 + #payload)
    or #payload < 65536 and "\254" .. big_endian(#payload, 2) or "\255" .. big_endian(#payload, 8)
  return string.char(128 + opcode) .. size .. "\0\0\0\0" .. payload
end

-- Returns the first byte, the payload and the position of the next frame, or nothing if the frame is incomplete.
local function parse(input, at)
  local first, size = input:byte(at, at + 1)
  local from = at + 2 + (size == 126 and 2 or size == 127 and 8 or 0)
  if #input < from - 1 then return end
  if size >= 126 then size = 0 end
  for i = at + 2, from - 1 do size = size * 256 + input:byte(i) end
  if #input >= from + size - 1 then return first, input:sub(from, from + size - 1), from + size end
end

---@param url string
---@param on phub_client.socket_events
---@return phub_client.socket
return function(url, on)
  local authority, path = url:match "^ws://([^/]+)(.*)$"
  assert(authority, "only ws:// is supported")
  local tcp = assert(socket.tcp4())
  tcp:settimeout(0)
  tcp:connect(authority:match "^[^:]+", tonumber(authority:match ":(%d+)$") or 80)
  tcp:setoption("tcp-nodelay", true)
  local output, input, message, is_open = HANDSHAKE:format(path, authority), "", "", false

  local function send(bytes)
    output = output .. bytes
    local sent, err, partly = tcp:send(output)
    assert(sent or err == "timeout", err)
    output = output:sub((sent or partly) + 1)
  end

  local function read_frames()
    local at = 1
    while true do
      local first, payload, following = parse(input, at)
      if not (first and following) then break end
      local opcode = first % 16
      if opcode == CLOSE then on.close() end
      if opcode == PING then send(frame(PONG, payload)) end
      if opcode == TEXT or opcode == CONTINUATION then
        message = (opcode == TEXT and "" or message) .. payload
        if first >= 128 then on.message(message) end
      end
      at = following
    end
    input = input:sub(at)
  end

  local function update()
    if not is_open and not select(2, socket.select(nil, { tcp }, 0))[1] then return end
    local bytes, err, partial = tcp:receive(1048576)
    input = input .. (bytes or partial)
    local rest = not is_open and input:match "\r\n\r\n(.*)"
    if rest then
      assert(input:find "^HTTP/1.1 101", input:match "[^\r]*")
      is_open, input = true, rest
      on.open()
    end
    if is_open then read_frames() end
    assert(bytes or err == "timeout", err)
    if output ~= "" then send "" end
  end

  return { update = update, send = function(text) send(frame(TEXT, text)) end, close = function() tcp:close() end }
end
