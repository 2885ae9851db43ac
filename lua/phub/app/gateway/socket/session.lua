-- One socket of gateway.socket. Its process runs `open`, and then `message` and `info`, one at a time.
--
-- The connection's reader hands over one message, and the next when that has been handled. So a fast client is held back by TCP.
-- A kill can end the process at any point, and a killed process cannot wait. So `closed` always gets a process of its own.
local admission = require "phub.app.gateway.limits.admission"
local async = require "phub.internal.async"
local Attempt = require "phub.app.gateway.route.attempt"
local causes = require "phub.internal.causes"
local core = require "phub.core"
local entry_points = require "phub.internal.entry_points"
local failure = require "phub.app.gateway.base.failure"
local frames = require "phub.app.gateway.websocket.frames"
local future = require "phub.future"
local handler = require "phub.app.gateway.route.handler"
local metrics = require "phub.app.gateway.base.metrics"
local new_guard = require "phub.app.gateway.route.guard"
local new_handle = require "phub.app.gateway.socket.handle"
local once = require "phub.app.once"
local Sender = require "phub.app.gateway.route.sender"
local senders = require "phub.internal.senders"
local turns = require "phub.app.gateway.limits.turns"
local watchdog = require "phub.app.actor.base.watchdog"

local WAKE = "phub.gateway.socket.wake"
local MAX_NAME = 255
local LARGE_MESSAGE = 16384
local LATE = failure.new(504, "timeout", "the handler has not returned in time")
local codes = frames.codes

local serial = 0

---@class phub.gateway.socket_client  what the handshake has found out
---@field user? table
---@field is_backend? boolean
---@field params table<string, string>
---@field protocol? string

---@class phub.gateway.socket_attempt : phub.gateway.attempt  one run of a callback
---@field ws phub.gateway.ws
---@field connection phub.gateway.connection

-- The states of the socket's process. Only an idle one is sent WAKE, so that no `receive` of a callback finds it.
local TRANSITIONS = {
  busy = { idle = true, ended = true },
  idle = { busy = true, woken = true, ended = true },
  woken = { busy = true, ended = true },
  ended = {},
}

---@class phub.gateway.socket_session : phub.gateway.socket_handler, phub.gateway.asker
---@field package state "busy"|"idle"|"woken"|"ended"
---@field package connection phub.gateway.connection
---@field package config phub.gateway.config
---@field package route phub.gateway.route
---@field package callbacks table<string, function>
---@field package ws phub.gateway.ws
---@field package pid? phub.pid
---@field package lease phub.gateway.lease  of the stream and the current message, until `closed` has returned
---@field package expires_at number  ms since 1970
---@field package is_backend? boolean
---@field package data? string  the client's message, until it has been handled
---@field package is_binary? boolean
---@field package handled? phub.future.object  while the reader must wait
---@field package is_draining? true
local Session = {}
Session.__index = Session

---@package
---@param state "busy"|"idle"|"woken"|"ended"
function Session:become(state)
  assert(TRANSITIONS[self.state][state])
  self.state = state
end

---@package
---@param subject string
---@param what string
function Session:log(subject, what)
  core.log("error", ("gateway: %s of the socket %s %s"):format(subject, self.route.pattern:match "/.*", what))
end

-- ---- one callback --------------------------------------------------------------------------------

---@param raised any
---@return string
local function with_traceback(raised)
  local cause, traceback = async.unwrap(raised, core.traceback(2))
  return core.text(cause) .. "\n" .. causes.trim(traceback)
end

-- The process outlives the callback, so this ends what the end of a route's process would.
local Running = {}
function Running:__close()
  watchdog.end_limit(self.pid)
  async.end_scope(self.pid)
  senders.assign(self.pid, nil)
end

--- Runs a callback like a route's handler: with its guard, its owner of keys and its timeout.
---@package
---@param name string
---@param ... any
function Session:call(name, ...)
  local callback, timeout = self.callbacks[name], self.config.timeout
  if not callback then return end
  local sender <close> = Sender.new { user = self.user, is_backend = self.is_backend, headers = {} }
  local attempt = Attempt.new(self.lease, sender, self.config, timeout) --[[@as phub.gateway.socket_attempt]]
  attempt.ws = self.ws
  attempt.connection = self.connection
  local pid = watchdog.begin_limit(self, core.now() + timeout, function()
    self:log(name, ("has not returned within %d ms"):format(timeout))
    return LATE
  end)
  local _ <close> = setmetatable({ pid = pid }, Running)
  local _ <close> = once.enter_origin("route", self.route.pattern, nil, new_guard(attempt))
  senders.assign(pid, sender)
  async.scopes[pid] = attempt
  local ok, problem = xpcall(callback, with_traceback, self.ws, ...)
  if ok then return end
  self:log(name, "has failed: " .. core.text(problem))
  self.connection:close(codes.INTERNAL_ERROR, "the handler has failed")
end

entry_points[Session.call] = function(self, name)
  return ("socket %s %s"):format(self.route.pattern:match "/.*", name)
end

-- ---- the socket's process ------------------------------------------------------------------------

--- Lets the reader go on.
---@package
function Session:finish_message()
  local handled = self.handled
  self.data = nil
  self.handled = nil
  admission.end_message(self.lease)
  if handled then handled:resolve(true) end
end

---@param message any
---@return boolean
local function is_wake(message) return message == WAKE end

--- Handles what has ended an idle wait: WAKE, or a message of another process.
---@package
---@param message any
---@param err? phub.error
function Session:on_received(message, err)
  if self.state == "woken" and not is_wake(message) then core.receive(is_wake, 0) end
  self:become "busy"
  if err or is_wake(message) then return end
  self:check_deadline()
  if self.connection:is_open() then self:call("info", message) end
end

--- Handles the client's message, if there is one.
---@package
---@return boolean  true if the process has become idle, and false if it must end
function Session:work()
  if self.data and self.connection:is_open() then
    if #self.data > LARGE_MESSAGE then turns.spend(self.lease.account) end -- the callback will probably decode it
    self:call("message", self.data, self.is_binary)
    self:finish_message()
  end
  if self.is_draining then self.connection:close(codes.GOING_AWAY, "the gateway is stopping") end
  if not self.connection:is_open() then return false end
  self:become "idle"
  return true
end

local Ending = {}
function Ending:__close()
  local session = self.session ---@type phub.gateway.socket_session
  local budgets = session.config.budgets
  budgets.sockets = budgets.sockets - 1
  metrics.streams = metrics.streams - 1
  session.lease:close()
end

--- At the end of the socket's process, whatever has ended it.
---@package
function Session:finish()
  self:become "ended"
  self:finish_message()
  local ending = setmetatable({ session = self }, Ending)
  local pid = core.spawn(function()
    local _ <close> = ending
    self:call("closed", self.connection:get_close_code())
  end)
  local _ <close> = not pid and ending or nil
  if self.connection:is_open() and not self.overdue then self:log("the process", "has exited") end
  self.connection:close(codes.INTERNAL_ERROR, self.overdue and self.overdue.error.message or "the handler has ended")
end

local Deferred = { __close = function(self) self[1]() end }

--- The memory estimate of a process follows its locals, and the session refers to the whole gateway. So it is an upvalue.
---@param self phub.gateway.socket_session
---@return function
local function body_of(self)
  return function()
    local _ <close> = setmetatable({ function() self:finish() end, self.ws }, Deferred) -- `ws.state` counts
    self:call "open"
    self:finish_message()
    while self:work() do
      local message, err = core.receive()
      self:on_received(message, err)
    end
    core.exit "shutdown" -- which ends linked processes too
  end
end

---@param connection phub.gateway.connection
---@param config phub.gateway.config
---@param route phub.gateway.route
---@param callbacks table
---@param client phub.gateway.socket_client
---@return phub.gateway.socket_session
function Session.start(connection, config, route, callbacks, client)
  local user = client.user
  local self = setmetatable({
    state = "busy", connection = connection, config = config, route = route, callbacks = callbacks,
    ws = new_handle(client), lease = handler.lease_for(route, client, config), handled = future.new(),
    user = user, is_backend = client.is_backend or nil, expires_at = (user and user.exp or math.huge) * 1000,
  }, Session)
  connection:admit(self.lease:fork(), config.max_body)
  connection:use_own_protocol(config.socket_liveness)
  self.lease:add("streams", 1)
  metrics.streams = metrics.streams + 1
  config.budgets.sockets = config.budgets.sockets + 1
  self.pid = core.spawn(body_of(self))
  self.ws.pid = self.pid
  if self.pid then
    serial = serial + 1
    core.register(("socket %d %s"):format(serial, user and user.sub or route.pattern):sub(1, MAX_NAME), self.pid)
  else
    local _ <close> = setmetatable({ session = self }, Ending)
    self:finish_message()
    connection:close(codes.TRY_AGAIN, "the gateway lacks resources")
  end
  return self
end

-- ---- for the connection --------------------------------------------------------------------------

---@private
function Session:wake()
  if self.state ~= "idle" then return end
  core.send(self.pid, WAKE)
  self:become "woken"
end

---@return number ms
function Session:check_deadline()
  local ms = self.expires_at - core.wall()
  if ms <= 0 then self.connection:close(codes.UNAUTHORIZED, "the login has expired") end
  return ms
end

---@param data string
---@param is_binary boolean
function Session:on_message(data, is_binary)
  if self.is_draining or self:check_deadline() <= 0 then return end
  local denial = admission.begin_message(self.lease, data)
  if denial then return self.connection:close(codes.TRY_AGAIN, denial.error.message) end
  self.handled = future.new()
  self.data = data
  self.is_binary = is_binary
  self:wake()
end

function Session:await_turn()
  if self.handled then self.handled:await() end
end

function Session:drain()
  self.is_draining = true
  self:wake()
end

function Session:stop() self:wake() end

return Session
