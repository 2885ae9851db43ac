-- Drives the HTTP server (core/net/tcp/httpd.h), and runs a handler for each request in a process of its own.
-- The gateway and the console use it. phub's own code is not preempted, so its processes share tables freely.
local Capacity = require "phub.httpd.capacity"
local core = require "phub.core"
local Socket = require "phub.httpd.socket"

local MIN_ACCEPTS, MAX_ACCEPTS = 32, 1024 -- connections in one turn
local CONNECTION_BYTES, SOCKET_BYTES = 32768, 4100 -- httpd.c's buffer, and doc/dev/bench.md
local MAX_BUFFERED = 64 << 20
local POLL_MS = 10

---@class phub.httpd.request
---@field method string
---@field target string
---@field version string  such as "HTTP/1.1"
---@field is_from_own_user boolean  the peer is of the node's OS user or root; found out only with `is_local`
---@field address string  the client's IP address
---@field body string
---@field headers table<string, string|false>  by name in lower case; false if the header is repeated
---@field repeated? table<string, string[]>  the values of the repeated headers
---@field type_label string  for `count`; "" unless the handler sets it
---@field method_label string  likewise
---@field lease? any  set by the handler, and closed when the request ends; its `account.number` owns the unsent bytes
---@field overdue? any  set before the request's process is killed, to have `refuse_overdue` answer it

---@class phub.httpd.file_part
---@field handle file*  the server closes it
---@field offset integer
---@field size integer

---@class phub.httpd.response
---@field status integer
---@field headers table<string, string|string[]>  checked, if they can hold text from a request
---@field body string
---@field file? phub.httpd.file_part  instead of the body
---@field stream? fun(socket: phub.httpd.socket)  writes the body; the connection is closed when it returns

---@class phub.httpd.config
---@field listen string
---@field max_body integer
---@field max_connections integer
---@field io_timeout number
---@field reuse_port? boolean
---@field is_local? boolean
---@field timeout? number  ms for which `stop` waits for a request

---@class phub.httpd.service  what the user of a server supplies
---@field handle fun(request: any, config: any): phub.httpd.response  gets a phub.httpd.request and the server's config
---@field refuse fun(status: integer, code: string, message: string): phub.httpd.response
---@field count fun(type_label: string, method_label: string, status: integer, ms: number)
---@field refuse_overdue? fun(overdue: any): phub.httpd.response  for a handler that sets `overdue`

---@class phub.httpd.server
---@field address string
---@field state "serving"|"draining"|"closed"
---@field private httpd table  the userdata of lua/src/httpd/httpd.c
---@field private listener integer
---@field private events integer
---@field private config phub.httpd.config
---@field private service phub.httpd.service
---@field private handler function  of the service
---@field private count function  likewise
---@field private sockets table<phub.httpd.socket, true>
---@field private socket_count integer
---@field capacity phub.httpd.capacity
---@field package has_turn_scheduled boolean
---@field package scheduled_turn fun()
local Server = {}
Server.__index = Server

-- ---- requests ------------------------------------------------------------------------------------

---@private
---@param raw table
---@return phub.httpd.socket
function Server:adopt(raw)
  local socket = Socket.new(raw, self.config.io_timeout, function(closed)
    self.sockets[closed], self.socket_count = nil, self.socket_count - 1
  end)
  self.sockets[socket], self.socket_count = true, self.socket_count + 1
  return socket
end

---@private
---@param raw table
---@param status integer
function Server:reject(raw, status)
  local refuse = self.service.refuse
  local reply = status == 413 and
    refuse(413, "too_large", ("the body is larger than %d bytes"):format(self.config.max_body))
    or status == 400 and refuse(400, "bad_request", "the headers are malformed, or give more than one length")
    or refuse(503, "busy", "too many large requests are being received")
  local socket = self:adopt(raw)
  self.count("", "", status, 0)
  core.spawn(function()
    local _ <close> = socket
    if socket:respond(reply) then socket:linger() end
  end)
end

-- Releases what a request holds, and closes the connection if its process ends without a response. The client then knows
-- that the outcome is unknown.
local Pending = {}
function Pending:__close()
  if self.request and self.request.lease then self.request.lease:close() end
  if not self.handle or self.server.state == "closed" then return end
  if self.request and self.request.overdue then
    self.server:refuse_overdue(self.handle, self.request, self.began)
  else
    self.server.httpd:reply(self.handle)
  end
  self.server:schedule_turn()
end

--- The request's process was killed by the watchdog, so no call has run.
---@package
---@param handle lightuserdata
---@param request phub.httpd.request
---@param began number
function Server:refuse_overdue(handle, request, began)
  local reply = self.service.refuse_overdue(request.overdue)
  self.httpd:reply(handle, reply.status, reply.headers, reply.body)
  self.count(request.type_label, request.method_label, reply.status, core.now() - began)
end

--- Returns the socket and the response of a stream, so that the request need not be kept while the stream runs.
---@private
---@param handle lightuserdata
---@return phub.httpd.socket?, phub.httpd.response?
function Server:answer(handle)
  if self.state == "closed" then return end
  local began = core.now()
  local pending <close> = setmetatable({ server = self, handle = handle, request = false, began = began }, Pending)
  local method, target, body, version, address, headers, repeated = self.httpd:read(handle)
  local request = {
    method = method, target = target, body = body, headers = headers, type_label = "", method_label = "",
    version = version, is_from_own_user = self.config.is_local and self.httpd:is_own_user(handle),
    address = address, repeated = repeated,
  }
  pending.request = request
  local reply, raw = self.handler(request, self.config), nil
  local _ <close> = reply.file and reply.file.handle
  if self.state == "closed" then return end
  if reply.stream and self.state == "draining" then
    reply = self.service.refuse(503, "busy", "the gateway is stopping")
  end
  if reply.stream then
    raw = self.httpd:detach(handle)
  else
    local owner = request.lease and request.lease.account.number
    self.httpd:reply(handle, reply.status, reply.headers, reply.body, reply.file, owner)
  end
  pending.handle = nil
  self:schedule_turn()
  self.count(request.type_label, request.method_label, reply.status, core.now() - began)
  if raw then return self:adopt(raw), reply end
end

-- ---- the server's processes ----------------------------------------------------------------------

---@package
---@return integer  ms until the next turn is due
function Server:turn()
  local httpd = self.httpd
  local ms = httpd:run()
  for handle in httpd.take, httpd do
    local pid = core.spawn(function()
      local socket <close>, reply = self:answer(handle)
      if socket and reply and socket:respond(reply) then reply.stream(socket) end
    end)
    if not pid then httpd:reply(handle) end
  end
  for raw, status in httpd.take_rejection, httpd do self:reject(raw, status) end
  if ms == 0 then self:schedule_turn() end
  return ms
end

--- The responses of all processes that are runnable now are written in one turn.
---@private
function Server:schedule_turn()
  self.has_turn_scheduled = self.has_turn_scheduled or core.spawn(self.scheduled_turn) ~= nil
end

---@private
function Server:pump()
  while self.state ~= "closed" do core.wait_fd(self.events, "r", math.max(self:turn(), 1)) end
end

---@private
---@return integer  further connections
function Server:room() return self.capacity.limit - self.httpd:load() - self.socket_count end

--- About how many bytes its connections take, without their requests and unsent messages.
---@return integer
function Server:memory()
  if self.state == "closed" then return 0 end
  return self.httpd:load() * CONNECTION_BYTES + self.socket_count * SOCKET_BYTES
end

--- A function that gives the bytes of an owner's responses that wait to be sent.
---@return fun(owner: integer): integer
function Server:unsent_counter()
  local httpd = self.httpd
  return function(owner) return httpd:unsent(owner) end
end

--- Why new clients wait or are refused, if they do.
---@param is_full boolean  the service has no room, although the server may have
---@return phub.problem.finding?
function Server:problem(is_full)
  if self.state ~= "serving" then return nil end
  if self:room() <= 0 or is_full then self.capacity:note_full() end
  return self.capacity:problem()
end

---@private
---@param most number
---@return boolean  false at a limit; clients then wait in the listener's backlog
function Server:accept(most)
  local room = self:room()
  if room <= 0 then
    self.capacity:note_full()
    return false
  end
  self:schedule_turn()
  local has_files = self.httpd:accept(math.min(room, most))
  if not has_files then self.capacity:note_full(true) end
  return has_files
end

--- A busy node has few turns, so the batch grows while it is full. Nobody can refuse what waits in the listener's backlog.
---@private
function Server:listen()
  local batch = MIN_ACCEPTS
  while self.state == "serving" do
    local before = self.httpd:load()
    local has_room = self:accept(batch)
    local is_full = self.httpd:load() - before >= batch
    batch = is_full and math.min(2 * batch, MAX_ACCEPTS) or MIN_ACCEPTS
    if has_room then core.wait_fd(self.listener, "r") else core.sleep(POLL_MS) end
  end
end

-- A loop can fail only for lack of memory, which must not end the server.
---@param loop fun(server: phub.httpd.server)
---@param server phub.httpd.server
local function keep_running(loop, server)
  assert(core.spawn(function()
    while true do
      local ok, err = pcall(loop, server)
      if ok then return end
      core.log("error", "gateway: " .. tostring(err))
      core.sleep(POLL_MS)
    end
  end))
end

-- ---- starting and stopping -----------------------------------------------------------------------

--- No connection is accepted before the caller waits.
---@param config phub.httpd.config
---@param service phub.httpd.service
---@return phub.httpd.server?, phub.error?
function Server.start(config, service)
  local httpd, err = core.httpd_start(config.listen, config.max_body, MAX_BUFFERED, config.io_timeout,
    config.reuse_port)
  if not httpd then return nil, err end
  local self = setmetatable({
    state = "serving", httpd = httpd, config = config, service = service, sockets = {}, socket_count = 0,
    has_turn_scheduled = false, handler = service.handle, count = service.count,
  }, Server)
  function self.scheduled_turn()
    self.has_turn_scheduled = false
    if self.state ~= "closed" then self:turn() end
  end
  self.address, self.listener, self.events = httpd:endpoints()
  self.capacity = Capacity.new(self.address, config.max_connections)
  keep_running(Server.pump, self)
  keep_running(Server.listen, self)
  return self
end

--- Stops accepting, and ends the streams. Each later response closes its connection.
function Server:drain()
  if self.state ~= "serving" then return end
  self:accept(math.huge) -- connections in the backlog would be reset
  self.state = "draining"
  self.httpd:drain()
  core.fd_closed(self.listener)
  for socket in pairs(self.sockets) do
    if socket.owner then socket.owner:drain() else socket:close() end
  end
end

function Server:close()
  if self.state == "closed" then return end
  self:drain()
  self.state = "closed"
  for socket in pairs(self.sockets) do
    if socket.owner then socket.owner:abort() else socket:close() end
  end
  self.httpd:close()
  core.fd_closed(self.events)
end

--- Drains, finishes the requests in progress, and closes.
---@param grace number  ms for which idle connections may still begin a request
function Server:stop(grace)
  self:drain()
  local idle_until = core.now() + grace
  local deadline = idle_until + self.config.timeout + 10 * POLL_MS
  while self.state == "draining" and core.now() < deadline do
    self:turn()
    local connections, exchanges = self.httpd:load()
    local is_idle = connections == 0 or exchanges == 0 and core.now() >= idle_until
    if is_idle and self.socket_count == 0 then break end
    core.sleep(POLL_MS)
  end
  self:close()
end

return Server
