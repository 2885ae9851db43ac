-- Clients that each keep one keyed call under way. They speak HTTP, unless they get another protocol.
local uv = require "luv"
local gateway = require "spec.app.support.gateway"
local judge_http = require "spec.app.bench.judge_http"
local measure = require "spec.bench.measure"

local REQUEST = "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " .. gateway.SECRET ..
  "\r\nIdempotency-Key: %s\r\n%sContent-Length: %d\r\n\r\n%s"
local RESEND_SECONDS = 60

---@class bench.protocol
---@field greetings string[]  each is sent once, and gets a response
---@field encode fun(key: string, ...): string
---@field judge fun(response: string, caller: integer): "done"|"again"|"failed"|nil, string?  nil: the response is
--- incomplete. The reason of a failure may follow

local HTTP = { greetings = {}, judge = judge_http }

function HTTP.encode(key, path, body, headers) return REQUEST:format(path, key, headers or "", #body, body) end

---@class bench.callers
---@field sockets userdata[]
---@field protocol bench.protocol
local Callers = {}
Callers.__index = Callers

function Callers:__close()
  for _, socket in ipairs(self.sockets) do socket:close() end
  uv.run "nowait"
end

local function random_key() -- as long as a UUID
  return ("%016x----%016x"):format(math.random(0), math.random(0))
end

-- Each caller sends the results of next_request(caller, number) until one is nil. Returns the seconds of each call.
local function converse(self, next_request)
  local running, latencies, failure = #self.sockets, {}, nil
  for caller, socket in ipairs(self.sockets) do
    local number, response, request, began = 0, "", nil, nil
    local function send_next()
      number = number + 1
      request = next_request(caller, number)
      began = measure.now()
      if request then return socket:write(request) end
      running = running - 1
      socket:read_stop()
    end
    socket:read_start(function(err, bytes)
      if not bytes then failure = err or "the server has closed a connection" return end
      response = response .. bytes
      local verdict, reason = self.protocol.judge(response, caller)
      if not verdict then return end
      local seconds = measure.now() - began
      if verdict == "done" then
        latencies[#latencies + 1] = seconds
        send_next()
      elseif verdict == "again" and seconds < RESEND_SECONDS then
        socket:write(request)
      else
        failure = reason or response
      end
      response = ""
    end)
    send_next()
  end
  while running > 0 and not failure do uv.run "once" end
  assert(not failure, failure)
  return latencies
end

--- Each caller makes so many calls, one after the other. Returns the number of all calls.
---@param times integer
---@param request fun(caller: integer): ...  for HTTP the path, the body and further headers of the next call
function Callers:run(times, request)
  return #converse(self, function(caller, number)
    if number <= times then return self.protocol.encode(random_key(), request(caller)) end
  end)
end

--- Makes the calls request(1, caller) to request(count, caller), each with whichever caller is free.
--- Returns their seconds.
function Callers:run_each(count, request)
  local number = 0
  return converse(self, function(caller)
    number = number + 1
    if number <= count then return self.protocol.encode(random_key(), request(number, caller)) end
  end)
end

--- Like `run`, for so many seconds. Returns the seconds of each call, with its repetitions.
function Callers:run_for(seconds, request)
  local deadline = measure.now() + seconds
  return converse(self, function(caller, number)
    if number == 1 or measure.now() < deadline then return self.protocol.encode(random_key(), request(caller)) end
  end)
end

--- Connects so many callers, spread over the nodes.
---@param protocol? bench.protocol
---@return bench.callers
return function(nodes, count, protocol)
  local self = setmetatable({ sockets = {}, protocol = protocol or HTTP }, Callers)
  local connecting, failure = count, nil
  for i = 1, count do
    self.sockets[i] = uv.new_tcp()
    self.sockets[i]:connect("127.0.0.1", nodes[i % #nodes + 1].port, function(err)
      connecting, failure = connecting - 1, failure or err
    end)
  end
  while connecting > 0 do uv.run "once" end
  assert(not failure, failure)
  converse(self, function(_, number) return self.protocol.greetings[number] end)
  return self
end
