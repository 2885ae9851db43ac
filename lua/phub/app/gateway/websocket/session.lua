-- The messages of one WebSocket: its user's token, calls and watches. It is the sink of that user's watcher.
local access = require "phub.app.gateway.http.access"
local Calls = require "phub.app.gateway.websocket.calls"
local Checks = require "phub.app.gateway.http.watch_checks"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local frames = require "phub.app.gateway.websocket.frames"
local json = require "phub.json"
local message = require "phub.app.gateway.websocket.message"
local metrics = require "phub.app.gateway.base.metrics"
local permission = require "phub.app.gateway.auth.permission"
local response = require "phub.app.gateway.http.response"
local targets = require "phub.app.gateway.http.targets"
local turns = require "phub.app.gateway.limits.turns"
local Watcher = require "phub.app.gateway.live.watcher"

local JOIN_MS = 0.2 -- about what a new feed and its first read cost
local QUICK_CHECK_MS = 50 -- for which later messages wait, so that a quick `allow` keeps the answers in order
local NONCE_BYTES = 16
local NEEDS_TOKEN = failure.new(401, "unauthorized", 'the first message must be {"token": TOKEN}')
local EXPIRED = failure.new(401, "unauthorized", "the token has expired")
local OTHER_USER = failure.new(401, "unauthorized", "a renewed token must be of the same user")
local BAD_PATH = failure.not_found "watch: TYPE/NAME expected"
local codes = frames.codes

---@class phub.gateway.session : phub.gateway.socket_handler, phub.gateway.sink
---@field private connection phub.gateway.connection
---@field private config phub.gateway.config
---@field private lease? phub.gateway.lease  of the connection; nil until a token is accepted
---@field private user? phub.gateway.user  nil for a backend
---@field private calls? phub.gateway.socket_calls
---@field private watcher? phub.gateway.watcher  nil until the first watch
---@field private checks? phub.gateway.watch_checks  likewise
---@field private began number
---@field private watched table<string, phub.gateway.target>  by path
local Session = {
  is_stream = true,
  token_ms = 5000, -- tests on a loaded machine need more
}
Session.__index = Session

---@param connection phub.gateway.connection
---@param config phub.gateway.config
---@return phub.gateway.session
function Session.new(connection, config)
  return setmetatable({ connection = connection, config = config, began = core.now(), watched = {} }, Session)
end

---@private
---@param head string  the members that say what has failed, each with a comma
---@param failed phub.gateway.failure
function Session:report(head, failed) self.connection:send(Calls.message_of(head, response.failure(failed))) end

---@private
---@param failed phub.gateway.failure
function Session:refuse(failed)
  self:report("", failed)
  self.connection:close(failed.status == 503 and codes.TRY_AGAIN or codes.UNAUTHORIZED, failed.error.code)
end

-- ---- watches -------------------------------------------------------------------------------------

--- A socket counts as one stream. Its watcher takes that over.
---@private
---@param change integer
function Session:count_stream(change)
  self.lease:add("streams", change)
  metrics.streams = metrics.streams + change
end

---@private
---@param path string
---@param denial phub.gateway.failure
function Session:deny(path, denial) self:report('"actor":' .. json.encode(path) .. ",", denial) end

---@private
---@param path string
---@param target phub.gateway.target
function Session:open_watch(path, target)
  local lease = assert(self.lease)
  local denial = lease.account:check("watches", 1) or targets.check_count(lease.account:sub(), { target })
  if denial then return self:deny(path, denial) end
  if not self.watcher then
    self.watcher = Watcher.new({ user = self.user, lease = lease }, self, self.connection:get_format())
    self:count_stream(-1)
  end
  self.watched[path] = target
  self.watcher:watch(target.def, target.name, true, target.query)
end

--- Applies the verdict for a new watch, or for an open one after a renewal.
---@private
---@type fun(self: phub.gateway.session, path: string, target?: phub.gateway.target, denial?: phub.gateway.failure)
function Session:apply_verdict(path, target, denial)
  local open = self.watched[path]
  local is_refused = denial and not (open and denial.status == 503)
  if is_refused then
    self:unwatch(path)
    self:deny(path, assert(denial))
  elseif open then
    self.watcher:decide(open, denial and "undecided" or "allowed")
  else
    self:open_watch(path, assert(target))
  end
end

--- The process that keeps the connection alive must not run `allow`.
---@private
---@param path string
function Session:start_check(path)
  local lease = assert(self.lease)
  turns.spend(lease.account, JOIN_MS)
  self.checks = self.checks or Checks.new(lease, self.config.timeout, function(...) self:apply_verdict(...) end)
  self.checks:start(path, permission.copy_of(self.user))
end

---@private
---@param path string
function Session:watch(path)
  local checks = self.checks
  if self.watched[path] or checks and checks:has(path) then return end
  if not path:find "/" then return self:deny(path, BAD_PATH) end
  local denial = assert(self.lease).account:check("watches", 1)
  if denial then return self:deny(path, denial) end
  local has_slow_checks = checks and not checks:is_idle()
  self:start_check(path)
  if not has_slow_checks then self.checks:await(QUICK_CHECK_MS) end
end

---@private
---@param path string
function Session:unwatch(path)
  if self.checks then self.checks:cancel(path) end
  local target = self.watched[path]
  if not target then return end
  self.watched[path] = nil
  self.watcher:unwatch(target.def, target.name, target.query)
end

---@param frame string
---@return boolean
function Session:write(frame) return self.connection:write(frame) end

--- Only the watcher calls this.
function Session:close()
  if self:check_deadline() > 0 then self.connection:close(codes.INTERNAL_ERROR, "a watched actor cannot be read") end
end

-- ---- tokens --------------------------------------------------------------------------------------

---@private
---@return number
function Session:seconds_left() return (self.user and self.user.exp or math.huge) - core.wall() / 1000 end

--- A token that is late is not refused: its client has only paused, and connects again.
---@return number ms
function Session:check_deadline()
  local ms = self.lease and self:seconds_left() * 1000 or self.began + self.token_ms - core.now()
  if ms > 0 then return ms end
  if self.lease then self:refuse(EXPIRED) else self.connection:close(codes.TOO_SLOW, "the token has not arrived") end
  return ms
end

---@private
---@param user? phub.gateway.user
---@return phub.gateway.failure?
function Session:admit(user)
  local lease = self.config.budgets:lease(user and user.sub)
  self.connection:admit(lease, self.config.max_body)
  local denial = lease.account:check("streams", 1)
  if denial then return denial end
  self.lease, self.user = lease, user
  self:count_stream(1)
end

---@private
---@param user? phub.gateway.user
---@return phub.gateway.failure?
function Session:renew(user)
  if (user and user.sub) ~= (self.user and self.user.sub) then return OTHER_USER end
  self.user = user
  local checks = self.checks
  if not (user and checks) then return nil end
  local paths = {}
  for _, path in ipairs(checks:cancel_all()) do -- they have the former claims
    if not self.watched[path] then table.insert(paths, path) end
  end
  for path, target in next, self.watched do
    if not target.def.allow_takes_state then table.insert(paths, path) end
  end
  if self.watcher then self.watcher:set_user(user) end
  for _, path in ipairs(paths) do self:start_check(path) end
  checks:await(QUICK_CHECK_MS)
end

---@private
---@return string  the last member of a message, and its brace
function Session:describe_liveness() return '"liveness":' .. json.encode(self.connection.liveness) .. "}" end

---@private
---@param given phub.gateway.message
function Session:authenticate(given)
  local request = { headers = { authorization = "Bearer " .. given.token, ["phub-user"] = given.user } }
  local denial = access.authenticate(request --[[@as phub.gateway.request]], self.config)
  if denial then return self:refuse(assert(denial.failure)) end
  local failed = (self.lease and self.renew or self.admit)(self, request.user)
  if failed then return self:refuse(failed) end
  local seconds = self:seconds_left()
  local ready = assert(json.encode {
    ready = true, max_bytes = self.config.max_body, expires_in = seconds < math.huge and seconds // 0.001 / 1000 or nil,
    nonce = core.hex_encode(core.random_bytes(NONCE_BYTES)), -- for the keys of a client without good random numbers
  })
  self.connection:send(ready:sub(1, -2) .. "," .. self:describe_liveness())
end

-- ---- for the connection --------------------------------------------------------------------------

---@private
---@return phub.gateway.socket_calls
function Session:get_calls()
  self.calls = self.calls or Calls.new(self.connection, self.config)
  return self.calls
end

---@param text string
function Session:on_message(text)
  local given, kind, problem = message.parse(text)
  if kind == "token" then return self:authenticate(given) end
  if not self.lease then return self:refuse(NEEDS_TOKEN) end
  if self:check_deadline() <= 0 then return end
  if problem then
    if given.id then self:get_calls():note_malformed(given.id) end
    self:report(given.id and '"id":' .. given.id .. "," or "", failure.bad_request(problem))
  elseif given.watch then
    self:watch(given.watch)
  elseif given.unwatch then
    self:unwatch(given.unwatch)
    if given.id then self.connection:send('{"id":' .. given.id .. ',"result":true}') end
  elseif kind == "liveness" then
    self.connection.liveness = self.config.liveness
    self.connection:send("{" .. self:describe_liveness())
  elseif kind then
    self:get_calls():add(given, text, self.user, self.lease)
  end
end

function Session.await_turn() end

function Session:drain() self:get_calls():drain() end

function Session:stop()
  local watcher <close> = self.watcher
  local _ <close> = self.checks
  if self.lease and not watcher then self:count_stream(-1) end
end

return Session
