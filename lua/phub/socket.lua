-- luasocket for processes: the same functions and methods, but only the calling process waits.
--
-- The sockets inside never block. Where luasocket would wait, process.wait_fd does.
require "phub.internal.lua_version"
local callable = require "phub.internal.callable"
local core = require "phub.core"
local process = require "phub.process"
local schema = require "phub.internal.schema"

local found, luasocket = pcall(require, "socket")
if not found then error("phub.socket needs luasocket (Debian: lua-socket, LuaRocks: luasocket): " .. luasocket, 0) end
local names = require "phub.socket.names"
local select = require "phub.socket.select"
local tls = require "phub.socket.tls"
local run_clients = require "phub.socket.clients"

---@class phub.socket.object  has the methods of luasocket's sockets, after `starttls` those of luasec's
---@field raw userdata  luasocket's own
---@field stream? userdata  of a connected one: what it has read ahead
---@field block number|false  seconds that it may wait at a time
---@field total number|false  seconds that a call may take
---@field family? "inet"|"inet6"  of a socket that was made for one address family
---@field dial? phub.socket.dial
---@field wants? boolean  when the time is over it says what luasec does
local methods = { block = false, total = false }

-- ---- Waiting -----------------------------------------------------------------------------------

local MODES = { wantread = "r", wantwrite = "w" } -- luasec's words for what luasocket calls a timeout

local function limit(self) return self.total and process.now() + self.total * 1000 end

-- After err, whatever it says: true when it is worth another try, or nil and the error to return.
local function wait(self, err, mode, due)
  mode = MODES[err] or err == "timeout" and mode
  if not mode then return nil, err or "closed" end -- luasec may give no message
  local ms = self.block and self.block * 1000 or math.huge
  if due then ms = math.max(math.min(ms, due - process.now()), 0) end
  local ready, why = process.wait_fd(self.raw, mode, ms)
  if ready then return true end
  if why.code ~= "timeout" then return nil, "closed" end
  return nil, (self.wants or self.block == 0) and err or "timeout"
end

-- Calls a method of the raw socket, which never waits. After the end of a TLS connection it may lack some.
local function call(self, name, ...)
  local raw = self.raw
  if not raw[name] then return nil, "closed" end
  return schema.relay(name, 1, raw[name], raw, ...)
end

-- The same, until it has a result.
local function retry(self, name, mode, ...)
  local due = limit(self)
  while true do
    local results = table.pack(call(self, name, ...))
    if results[1] then return table.unpack(results, 1, results.n) end
    local again, err = wait(self, results[2], mode, due)
    if not again then return nil, err end
  end
end

-- ---- Sockets -----------------------------------------------------------------------------------

local streams = { receive = core.receive_stream, send = core.send_stream } -- what connected ones do otherwise
local classes = {} -- our metatables, by those of luasocket and luasec
local ours = {} -- these, as keys

local function class_of(raw)
  local theirs = getmetatable(raw)
  if classes[theirs] then return classes[theirs] end
  local known = { settimeout = methods.settimeout, gettimeout = methods.gettimeout, starttls = methods.starttls }
  local class = { __name = "phub.socket", __index = known, __close = methods.close }
  function class.__tostring(self) return tostring(self.raw) end -- by which copas knows what it has
  class.is_stream = raw.dohandshake ~= nil or tostring(raw):find("{client}", 1, true) ~= nil
  for name, value in pairs(theirs.__index) do
    local own = class.is_stream and streams[name] or methods[name]
    known[name] = own or type(value) ~= "function" and value or function(self, ...) return call(self, name, ...) end
  end
  classes[theirs], ours[class] = class, true
  return class
end

-- What luasocket itself has read ahead.
local function read_ahead(raw)
  local bytes = {}
  while raw:dirty() do bytes[#bytes + 1] = raw:receive(1) end
  return table.concat(bytes)
end

-- From now on `self` stands for this raw object, or for what that has become: its class and descriptor may be new.
local function adopt(self, raw)
  local class = class_of(raw)
  self.raw = raw
  core.adopt_fd(raw:getfd())
  if class.is_stream then
    local is_secured = raw.dohandshake ~= nil
    self.stream = core.stream(raw:getfd(), is_secured, self.wants, is_secured and "" or read_ahead(raw))
  end
  return setmetatable(self, class)
end

--- Makes an object of luasocket, or of luasec, one that lets others run. It must not be used by itself any more.
---@param raw userdata
---@return phub.socket.object
local function wrap(raw)
  if ours[getmetatable(raw)] then return raw end
  if type(raw) ~= "userdata" then schema.argerror(1, "wrap", "socket of luasocket or luasec", raw) end
  raw:settimeout(0)
  return adopt({}, raw)
end

-- The number that argument n of phub.socket's function `name` is, or says.
local function number(n, name, value)
  return tonumber(value) or schema.argerror(n, name, "number", value, 4)
end

function methods:settimeout(value, mode)
  local seconds = value ~= nil and number(1, "settimeout", value) or nil
  if not seconds or seconds < 0 then seconds = false end
  if mode == "t" or mode == "r" then self.total = seconds else self.block = seconds end
  return 1
end

function methods:gettimeout() return self.block or -1, self.total or -1 end

-- The results of a method that may have changed the class or the descriptor of the raw socket.
local function changed(self, ...)
  adopt(self, self.raw)
  return ...
end

local ROOM_MS = 10

-- connect(2) to the path of a Unix domain socket fails at once while too many clients wait for that server. luasocket
-- closes the descriptor then, so the next try gets a new one.
local function connect_path(self, ...)
  local due = limit(self) or self.block and process.now() + self.block * 1000 or math.huge
  while true do
    local ok, err = changed(self, call(self, "connect", ...))
    local ms = math.min(due - process.now(), ROOM_MS)
    if ok then return ok end
    if err ~= "timeout" or ms <= 0 then return nil, err end
    process.sleep(ms)
    local fresh, why = require "socket.unix".stream()
    if not fresh then return nil, why end
    self.raw:setfd(fresh:getfd())
    fresh:setfd(-1)
  end
end

---@class phub.socket.dial  the attempts of a socket to connect, until one has succeeded
---@field is_any_family boolean  the socket had no descriptor, so luasocket makes one for the first address
---@field address? string  of the last attempt
---@field pending? { host: string, port: any, addresses: string[], index: integer }  that attempt is still under way

local IN_PROGRESS = { timeout = true, ["Operation already in progress"] = true }

local function is_ipv6(address) return tostring(address):find(":", 1, true) ~= nil end

-- Linux refuses the next connect after one that has failed, and luasocket keeps the family of the first.
local function end_attempt(self, dial, next_address)
  if dial.is_any_family and is_ipv6(dial.address) ~= is_ipv6(next_address) then
    methods.close(self)
    adopt(self, luasocket.tcp())
    self.dial = dial
  else
    core.disconnect_fd(self.raw:getfd())
  end
end

-- Begins an attempt, or asks about the one that is under way. The third result is true if it is still under way.
local function attempt(self, due, address, port)
  local ok, err = changed(self, call(self, "connect", address, port))
  if ok then return ok end
  if err ~= "timeout" or self.block == 0 then return nil, err, IN_PROGRESS[err] end
  ok, err = wait(self, err, "w", due)
  if not ok then return nil, err, IN_PROGRESS[err] end
  err = self.raw:getoption "error"
  if err then return nil, err end
  return 1
end

local function addresses_for(self, dial, host)
  if dial.is_any_family or not self.raw.getfamily then return names.addresses(host) end
  return names.addresses(host, self.raw:getfamily() == "inet6" and "inet6" or "inet")
end

-- Tries the addresses from `first` on. `is_repeated`: an earlier call has begun the first of these attempts.
local function try_addresses(self, dial, host, port, addresses, first, is_repeated)
  local due = limit(self)
  local ok, err, is_under_way
  for index = first, #addresses do
    local is_new = index > first or not is_repeated
    if is_new and dial.address then end_attempt(self, dial, addresses[index]) end
    dial.pending = nil
    dial.address = addresses[index]
    ok, err, is_under_way = attempt(self, due, dial.address, port)
    if ok or err == "already connected" then self.dial = nil end
    if self.dial ~= dial then break end -- connected, or closed by another process
    if is_under_way then
      dial.pending = { host = host, port = port, addresses = addresses, index = index }
      if self.block == 0 or err ~= "timeout" then break end
    end
  end
  if ok then return ok end
  return nil, err
end

-- The index of the address whose attempt is under way. That attempt may have succeeded, and must not be ended.
local function find_pending(dial, addresses, port)
  if not dial.pending or tostring(dial.pending.port) ~= tostring(port) then return nil end
  for index, address in ipairs(addresses) do
    if address == dial.address then return index end
  end
end

function methods:connect(host, port)
  if host == nil or port == nil then return connect_path(self, host, port) end
  local is_connected = not self.dial and self.stream and call(self, "getpeername")
  if is_connected then return nil, "already connected" end
  local dial = self.dial or { is_any_family = not self.family and self.raw:getfd() < 0 }
  local pending = dial.pending
  if pending and pending.host == host and pending.port == port then
    return try_addresses(self, dial, host, port, pending.addresses, pending.index, true)
  end
  local addresses, err = addresses_for(self, dial, host)
  if not addresses then return nil, err end
  self.dial = dial
  local index = find_pending(dial, addresses, port)
  return try_addresses(self, dial, host, port, addresses, index or 1, index ~= nil)
end

function methods:setpeername(host, ...)
  if self.raw.connect then return methods.connect(self, host, ...) end -- a stream socket's other name for it
  local list, err = names.addresses(host, self.family)
  if not list then return nil, err end
  return changed(self, call(self, "setpeername", list[1], ...))
end

for _, name in ipairs { "bind", "setsockname", "listen", "setfd" } do
  methods[name] = function(self, ...) return changed(self, call(self, name, ...)) end
end

local SHORT_MS, QUIET_MS = 100, 60000
local quiet_until = 0

-- What goes wrong with accept(2) soon passes: mostly too many files are open. Clients wait in the kernel meanwhile.
local function wait_for_files(err, ms)
  local now = process.now()
  if now > quiet_until then core.log("warn", ("accept: %s: further clients wait"):format(err)) end
  quiet_until = now + QUIET_MS
  process.sleep(ms)
end

function methods:accept()
  local due = limit(self)
  while true do
    local client, err = call(self, "accept")
    if client then return wrap(client) end
    if err ~= "timeout" and err ~= "closed" then
      due = due or self.block and process.now() + self.block * 1000
      local ms = math.min(due and due - process.now() or math.huge, SHORT_MS)
      if ms <= 0 then return nil, err end
      wait_for_files(err, ms)
      err = "timeout"
    end
    local ready
    ready, err = wait(self, err, "r", due)
    if not ready then return nil, err end
  end
end

function methods:send(...) return retry(self, "send", "w", ...) end

function methods:receive(...) return retry(self, "receive", "r", ...) end

function methods:sendto(...) return retry(self, "sendto", "w", ...) end

function methods:receivefrom(...) return retry(self, "receivefrom", "r", ...) end

function methods:dohandshake() return retry(self, "dohandshake", "r") end

function streams:dirty() return core.stream_state(self) > 0 or self.raw:dirty() end

function streams:getstats()
  local received, sent, age = self.raw:getstats()
  local _, ours_received, ours_sent = core.stream_state(self)
  return received + ours_received, sent + ours_sent, age
end

function streams:setstats(received, sent, age)
  call(self, "setstats", received, sent, age)
  core.stream_state(self, received and 0, sent and 0)
  return 1
end

function methods:close()
  local raw = self.raw
  local fd = raw:getfd()
  self.dial = nil
  if self.stream then core.stream_end(self) end
  core.fd_closed(fd)
  select.wake(self)
  if not raw.dohandshake then return raw:close() end
  self.raw = luasocket.tcp() -- a closed one
  return tls.close(raw)
end

-- ---- TLS ---------------------------------------------------------------------------------------

local has_luasec, ssl = pcall(require, "ssl")
local secure = has_luasec and ssl.wrap

-- Libraries that call luasec's `wrap` themselves get one of our sockets for one of ours. Others are only kept from blocking
-- the node when they are closed.
if has_luasec then
  function ssl.wrap(object, parameters)
    local is_own = ours[getmetatable(object)]
    local secured, err = secure(is_own and object.raw or object, parameters)
    if not secured then return nil, err end
    if not is_own then
      core.adopt_fd(secured:getfd())
      return secured
    end
    if object.stream then core.stream_end(object) end -- as luasocket's, which has no descriptor any more
    secured:settimeout(0)
    return adopt({ wants = true }, secured)
  end
end

--- Goes on with TLS on this socket (luasec). `parameters` are those of `ssl.wrap`. `name` is the server's host name or
--- address, for a client: the certificate must be good for it, where `verify` is or has "peer".
---@param parameters table|userdata  or a context of `ssl.newcontext`
---@param name? string
---@return phub.socket.object?
---@return string? err
function methods:starttls(parameters, name)
  if type(parameters) ~= "table" and type(parameters) ~= "userdata" then -- luasec takes a context, too
    schema.argerror(1, "starttls", "table", parameters)
  end
  if not has_luasec then error("starttls needs luasec (Debian: lua-sec, LuaRocks: luasec): " .. ssl, 0) end
  local secured, err = secure(self.raw, parameters)
  if not secured then return nil, err end
  secured:settimeout(0)
  adopt(self, secured)
  if name and not names.is_address(name) then secured:sni(name) end
  local ok, why = self:dohandshake()
  if ok and name and not tls.is_trusted(secured, parameters, name) then
    ok, why = nil, "the server's certificate is not for " .. name
  end
  if not ok then return nil, why end
  return self
end

-- ---- The module --------------------------------------------------------------------------------

---@class phub.socket
local socket = { wrap = wrap, dns = setmetatable({}, { __index = luasocket.dns }) }

for _, name in ipairs { "toip", "tohostname", "getaddrinfo", "getnameinfo" } do
  socket.dns[name] = function(...) return names.look_up(name, ...) end
end

for _, name in ipairs { "tcp", "tcp4", "tcp6", "udp", "udp4", "udp6" } do
  socket[name] = function()
    local raw, err = luasocket[name]()
    if not raw then return nil, err end
    local object = wrap(raw)
    object.family = ({ ["4"] = "inet", ["6"] = "inet6" })[name:sub(4)]
    return object
  end
end

local FAMILIES = { inet = "tcp4", inet6 = "tcp6" }

local function has_address(host, family)
  local list = names.addresses(host, family)
  return list ~= nil and is_ipv6(list[1]) == (family == "inet6")
end

--- Connects to a host, from a local address and port if given.
---@param host string
---@param port integer|string
---@param local_address? string
---@param local_port? integer|string
---@param family? "inet"|"inet6"
---@return phub.socket.object?
---@return string? err
function socket.connect(host, port, local_address, local_port, family)
  -- luasocket insists on the family only for a local address.
  if FAMILIES[family] and not local_address and not has_address(host, family) then family = nil end
  local object, err = socket[FAMILIES[family] or "tcp"]()
  local ok = object
  if ok and local_address then ok, err = object:bind(local_address, local_port or 0) end
  if ok then ok, err = object:connect(host, port) end
  if ok then return object end
  if object then object:close() end
  return nil, err
end

function socket.connect4(host, port, address, from) return socket.connect(host, port, address, from, "inet") end

function socket.connect6(host, port, address, from) return socket.connect(host, port, address, from, "inet6") end

local function check_address(name, host, port)
  if type(host) ~= "string" then schema.argerror(1, name, "string", host, 4) end
  if type(port) ~= "string" and type(port) ~= "number" then schema.argerror(2, name, "port", port, 4) end
end

local function listen(host, port, backlog)
  local list, err = names.addresses(host)
  for _, address in ipairs(list or {}) do
    local raw
    raw, err = luasocket.bind(address, port, backlog)
    if raw then return wrap(raw) end
  end
  return nil, err
end

--- Listens on a host's first address that can be listened on; "*": on all.
---@param host string
---@param port integer|string
---@param backlog? integer
---@return phub.socket.object?
---@return string? err
function socket.bind(host, port, backlog)
  check_address("bind", host, port)
  return listen(host, port, backlog)
end

local BACKLOG = 1024 -- clients that wait in the kernel, which may allow fewer

---@class phub.socket.serve_options
---@field limit? integer  clients at a time, others wait; default: as many as the program may open files

--- Listens as `bind`, and runs fn(client) for each client in a process of its own, whose end closes the connection. The
--- result is the listening socket. After its `close` no more clients are taken. The server is linked to the caller: it
--- outlives a caller that returns, and otherwise ends with it, together with the clients' processes.
---@param host string
---@param port integer|string
---@param fn fun(client: phub.socket.object)
---@param options? phub.socket.serve_options
---@return phub.socket.object?
---@return string? err
function socket.serve(host, port, fn, options)
  check_address("serve", host, port)
  fn = callable.to_function(fn)
  if type(fn) ~= "function" then schema.argerror(3, "serve", "function", fn) end
  if options ~= nil and type(options) ~= "table" then schema.argerror(4, "serve", "table", options) end
  local key, wrong = schema.check(options or {}, { limit = schema.integer(1) })
  if key then error(("bad argument #4 to 'serve' (%s: %s)"):format(key, wrong), 2) end
  local server, err = listen(host, port, BACKLOG)
  if not server then return nil, err end
  process.spawn_link(function() run_clients(server, fn, options and options.limit or math.huge) end)
  return server
end

--- A constructor for `create` of socket.http, for https (luasec).
---@param parameters? table  of `ssl.wrap`, over { mode = "client", protocol = "any", verify = "peer", capath = "/etc/ssl/certs" }
---@return fun(): phub.socket.object?
function socket.https(parameters)
  local own = { mode = "client", protocol = "any", verify = "peer", capath = "/etc/ssl/certs" }
  local extra_cas, kind = core.real_path(os.getenv "SSL_CERT_FILE" or "")
  if kind == "file" and not (parameters and parameters.capath) then own.cafile = extra_cas end
  for key, value in pairs(parameters or {}) do own[key] = value end
  return function()
    local object, err = socket.tcp()
    if not object then return nil, err end
    function object:connect(host, port)
      local ok, why = methods.connect(self, host, port)
      if ok then ok, why = self:starttls(own, host) end
      return ok and 1, why
    end
    return object
  end
end

function socket.sleep(seconds) process.sleep(math.max(number(1, "sleep", seconds), 0) * 1000) end

--- Waits until one of the receivers can be read, or one of the senders written. When one of them is closed meanwhile, it
--- returns as after the time limit.
---@param receivers? table[]  sockets of luasocket or of this module
---@param senders? table[]
---@param seconds? number
---@return table receivers, table senders, string? err
function socket.select(receivers, senders, seconds)
  return select.select(receivers, senders, seconds ~= nil and number(3, "select", seconds) or nil)
end

return setmetatable(socket, { __index = luasocket })
