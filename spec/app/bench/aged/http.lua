-- HTTP requests that do not block the event loop, so that the probes keep their time meanwhile.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"

local HEAD = "%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 0\r\n" ..
  "Authorization: Bearer " .. gateway.SECRET .. "\r\n%s\r\n"
local LIMIT_MS = 120000

local http = {}

---@param port integer
---@param request string  the method and the path
---@param key? string  an idempotency key
---@param done fun(status: integer?, body: string?)  gets no status if the connection has failed
function http.send(port, request, key, done)
  local socket = uv.new_tcp()
  local response = ""
  local function finish()
    socket:close()
    local status, body = response:match "^HTTP/1.1 (%d+).-\r\n\r\n(.*)"
    done(tonumber(status), body)
  end
  socket:connect("127.0.0.1", port, function(err)
    if err then return finish() end
    socket:write(HEAD:format(request, key and ("Idempotency-Key: %s\r\n"):format(key) or ""))
    socket:read_start(function(_, bytes)
      if not bytes then return finish() end
      response = response .. bytes
    end)
  end)
end

--- Returns the body of the response, and raises unless its status is 200.
---@param port integer
---@param request string
---@return string
function http.fetch(port, request)
  local response
  http.send(port, request, nil, function(status, body) response = { status = status, body = body } end)
  eventually(function() return response end, LIMIT_MS)
  assert(response.status == 200, ("%s: %s %s"):format(request, response.status, response.body))
  return response.body
end

return http
