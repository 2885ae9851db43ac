-- HTTP clients that each keep one keyed call under way.
local uv = require "luv"
local gateway = require "spec.support.gateway"

local REQUEST = "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " .. gateway.SECRET ..
  "\r\nIdempotency-Key: %s\r\nContent-Length: %d\r\n\r\n%s"

---@class bench.callers
---@field sockets userdata[]
local Callers = {}
Callers.__index = Callers

function Callers:__close()
  for _, socket in ipairs(self.sockets) do socket:close() end
  uv.run "nowait"
end

local function random_key() -- as long as a UUID
  return ("%016x----%016x"):format(math.random(0), math.random(0))
end

local function is_complete(response)
  local head, body = response:match "^(.-\r\n)\r\n(.*)"
  return head and #body >= tonumber(head:lower():match "content%-length: (%d+)")
end

--- Each caller makes so many calls, one after the other. Returns the number of all calls.
---@param times integer
---@param request fun(caller: integer): string, string  the path and the body of the next call
function Callers:run(times, request)
  local running, failure = #self.sockets, nil
  for caller, socket in ipairs(self.sockets) do
    local left, response = times, ""
    local function send()
      local path, body = request(caller)
      socket:write(REQUEST:format(path, random_key(), #body, body))
    end
    socket:read_start(function(err, bytes)
      if not bytes then failure = err or "the gateway has closed a connection" return end
      response = response .. bytes
      if not is_complete(response) then return end
      if not response:find "^HTTP/1.1 200" then failure = response end
      left, response = left - 1, ""
      if left > 0 then return send() end
      running = running - 1
      socket:read_stop()
    end)
    send()
  end
  while running > 0 and not failure do uv.run "once" end
  assert(not failure, failure)
  return times * #self.sockets
end

--- Connects so many callers, spread over the nodes.
---@return bench.callers
return function(nodes, count)
  local self, connecting, failure = setmetatable({ sockets = {} }, Callers), count, nil
  for i = 1, count do
    self.sockets[i] = uv.new_tcp()
    self.sockets[i]:connect("127.0.0.1", nodes[i % #nodes + 1].port, function(err)
      connecting, failure = connecting - 1, failure or err
    end)
  end
  while connecting > 0 do uv.run "once" end
  assert(not failure, failure)
  return self
end
