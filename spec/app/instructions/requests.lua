-- The counted requests, on a simulated node: from the router or the socket's session on, with 100 callers and actors.
local phub = require "phub"
local router = require "phub.app.gateway.router"
local Session = require "phub.app.gateway.websocket.session"
local settings = require "phub.app.gateway.settings"

local CALLERS, CHATS = 100, 12
local SECRET = "0123456789abcdef0123456789abcdef"
local BACKEND = "Bearer " .. SECRET

local config = assert(settings.configure { secret = SECRET })
config.budgets.transport = { max_connections = 10000, unsent = function() return 0 end }

local serial = 100000
local bearers, sockets = {}, {}

local function send(method, target, body, authorization)
  local request = {
    method = method, target = target, body = body, version = "HTTP/1.1", address = "127.0.0.1",
    type_label = "", method_label = "",
    headers = { host = "localhost", authorization = authorization, ["idempotency-key"] = "k" .. serial },
  }
  local reply = router(request, config)
  assert(reply.status == 200, reply.body)
  request.lease:close()
end

local function token_of(caller)
  return assert(phub.gateway.token({ sub = "user" .. caller, exp = 4000000000 }, SECRET))
end

-- Stands for a connection, and passes its messages to the caller's process.
local function open_socket(caller)
  local socket = { pid = phub.process.self(), admit = function() end }
  function socket:send(text) phub.process.send(self.pid, text) end
  socket.session = Session.new(socket, config)
  socket.session:on_message(('{"token":"%s"}'):format(token_of(caller)))
  assert(phub.process.receive():find '"ready"')
  return socket
end

local REQUESTS = {}

function REQUESTS.cluster(caller) send("POST", "/c/" .. caller .. "/add", "{}", BACKEND) end

REQUESTS.tables = REQUESTS.cluster

function REQUESTS.order(caller)
  send("POST", "/order/" .. serial .. "/place", ('{"a":%d,"b":%d}'):format(caller, caller % CALLERS + 1), BACKEND)
end

function REQUESTS.reader(caller) send("GET", "/c/" .. caller .. "/get", "", BACKEND) end

function REQUESTS.view(caller) send("GET", "/c/" .. caller, "", BACKEND) end

function REQUESTS.fill(caller)
  if caller <= CHATS then send("POST", "/chat/" .. caller .. "/fill", "{}", BACKEND) end
end

function REQUESTS.page(caller) send("GET", ("/chat/%d/page"):format(caller % CHATS + 1), "", BACKEND) end

function REQUESTS.large_reply(caller) send("GET", ("/chat/%d/all"):format(caller % CHATS + 1), "", BACKEND) end

function REQUESTS.user(caller)
  bearers[caller] = bearers[caller] or "Bearer " .. token_of(caller)
  send("POST", "/c/" .. caller .. "/add", "{}", bearers[caller])
end

function REQUESTS.socket(caller)
  sockets[caller] = sockets[caller] or open_socket(caller)
  local socket = sockets[caller]
  socket.pid = phub.process.self()
  socket.session:on_message(('{"id":%d,"call":"c/%d/add","key":"k%d"}'):format(serial, caller, serial))
  local answer = phub.process.receive()
  assert(answer:find('"result"', 1, true), answer)
end

return function(name, count)
  local parent = phub.process.self()
  for caller = 1, CALLERS do
    phub.process.spawn_link(function()
      for _ = 1, count // CALLERS do
        serial = serial + 1
        REQUESTS[name](caller)
      end
      phub.process.send(parent, true)
    end)
  end
  for _ = 1, CALLERS do phub.process.receive() end
end
