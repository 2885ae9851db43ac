-- A plain HTTP client for the servers that specs start.
local dkjson = require "dkjson"
local socket = require "socket"
local uv = require "luv"

local TIMEOUT_SECONDS = 60

local Client = {}
Client.__index = Client

local http_client = { Client = Client }

local sockets = {}

local Connection = {}
Connection.__index = Connection

function Connection:close() self.socket:close() end
Connection.__close = Connection.close

function Connection:write(bytes)
  self.socket:send(bytes)
  return self
end

--- Sends a request. The sender is a backend, unless `headers` says otherwise; false leaves a header out.
function Connection:send(method, path, body, headers)
  body = type(body) == "table" and dkjson.encode(setmetatable(body, { __jsontype = "object" })) or body or ""
  local all = { Host = "localhost", ["Content-Length"] = #body }
  all.Authorization = self.secret and "Bearer " .. self.secret
  for name, value in pairs(headers or {}) do all[name] = value or nil end
  local lines = { ("%s %s HTTP/1.1"):format(method, path) }
  for name, value in pairs(all) do lines[#lines + 1] = name .. ": " .. value end
  return self:write(table.concat(lines, "\r\n") .. "\r\n\r\n" .. body)
end

--- The next line, or nil at the end.
function Connection:line()
  uv.run "nowait" -- reads the nodes' output
  local line, err = self.socket:receive "*l"
  assert(err ~= "timeout", "the server is silent")
  return line
end

--- The status, the body (decoded if it is JSON) and the headers; nil if the connection is closed.
function Connection:response()
  local first, headers = self:line(), {}
  if not first then return nil end
  for line in self.line, self do
    if line == "" then break end
    headers[line:match "^[^:]*":lower()] = line:match ": (.*)"
  end
  local is_chunked = headers["transfer-encoding"] ~= nil -- a short response of a proxy, in one chunk
  local size = is_chunked and tonumber(self:line(), 16) or tonumber(headers["content-length"]) or 0
  local body = size > 0 and self.socket:receive(size) or ""
  if headers["content-type"] == "application/json" then body = dkjson.decode(body) end
  return tonumber(first:match " (%d+)"), body, headers
end

--- The next event of a stream, or nil at the end.
function Connection:event()
  for line in self.line, self do
    if line:find "^data: " then return (dkjson.decode(line:sub(7))) end
  end
end

function Connection:has_input() return socket.select({ self.socket }, nil, 0)[1] ~= nil end

--- A client for the server at this port of 127.0.0.1.
function http_client.at(port, secret)
  return setmetatable({ port = port, secret = secret, url = "http://127.0.0.1:" .. port }, Client)
end

function Client:connect()
  local client = assert(socket.connect("127.0.0.1", self.port))
  client:settimeout(TIMEOUT_SECONDS)
  sockets[#sockets + 1] = client
  return setmetatable({ socket = client, secret = self.secret }, Connection)
end

function Client:request(...)
  local connection <close> = self:connect()
  return connection:send(...):response()
end

function Client:post(path, body, headers) return self:request("POST", path, body, headers) end

function Client:get(path, headers) return self:request("GET", path, nil, headers) end

--- Closes the connections that are still open.
function http_client.finish()
  for _, client in ipairs(sockets) do client:close() end
  sockets = {}
end

return http_client
