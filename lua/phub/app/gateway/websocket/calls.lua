-- The calls of one socket, and its requests for single views. Those to one actor wait in a lane, which one process works
-- off. Each holds a lease like an HTTP request from its arrival on, and runs even if the socket has closed meanwhile.
local admission = require "phub.app.gateway.limits.admission"
local call = require "phub.app.gateway.call"
local core = require "phub.app.core"
local failure = require "phub.app.gateway.base.failure"
local hub = require "phub.app.actor.base.hub"
local message = require "phub.app.gateway.websocket.message"
local metrics = require "phub.app.gateway.base.metrics"
local once = require "phub.app.once"
local one_way = require "phub.app.gateway.limits.one_way"
local permission = require "phub.app.gateway.auth.permission"
local plans = require "phub.app.gateway.base.plans"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"
local trace_headers = require "phub.app.trace.headers"
local turns = require "phub.app.gateway.limits.turns"
local view = require "phub.app.gateway.live.view"
local codes = require "phub.app.gateway.websocket.frames".codes

local GROUPS = 64 -- of actors, which bounds the memory for `after`. Actors of one group can cause each other a needless 503
local SMALL_BYTES = 1024
local MIN_TIME_SHARE = 0.1 -- of the timeout. A call that begins with less would probably run after its client has got 504
local SEED = core.once_random()
local STOPPING = failure.busy "the gateway is stopping"
local OVERTAKES = failure.busy "the call named by `after` has no outcome, and this attempt did not run"
local BAD_CALL_PATH = failure.not_found "call: TYPE/NAME/METHOD expected"
local BAD_VIEW_PATH = failure.not_found "view: TYPE/NAME expected"
local NO_TYPE = failure.not_found "there is no such path or actor type; see /_openapi"
local INTERRUPTED = failure.new(504, "interrupted", "the outcome of a call is unknown")
local ABANDONED = failure.did_not_run "an earlier call was interrupted"
local TOO_LATE = failure.new(503, "timeout", "earlier calls have taken too long, and this attempt did not run")

---@class phub.gateway.socket_call : phub.gateway.caller, phub.gateway.call
---@field id? integer
---@field after? integer
---@field path string  TYPE/NAME
---@field is_view boolean
---@field began number
---@field def phub.actor.definition
---@field is_awaited? boolean  by one_way.lua
---@field next? phub.gateway.socket_call  in its lane

---@class phub.gateway.lane
---@field path string
---@field job? phub.gateway.socket_call  the first that has no answer
---@field last phub.gateway.socket_call
---@field length integer
---@field is_watched? boolean  by `watch_deadlines`

---@class phub.gateway.socket_calls
---@field private connection phub.gateway.connection
---@field private config phub.gateway.config
---@field private lanes table<string, phub.gateway.lane>  by the actor's path
---@field private undecided table<integer, integer>  by group: the highest id that has got 503 or 504
---@field private malformed? integer  the highest id of such a message
---@field private is_draining? boolean
local Calls = {}
Calls.__index = Calls

---@param connection phub.gateway.connection
---@param config phub.gateway.config
---@return phub.gateway.socket_calls
function Calls.new(connection, config)
  return setmetatable({ connection = connection, config = config, lanes = {}, undecided = {} }, Calls)
end

---@param path string
---@return integer
local function group_of(path) return core.fingerprint(path, SEED) % GROUPS end

--- Puts the body of an HTTP response into a message.
---@param head string  the members before the status, each with a comma
---@param reply phub.gateway.response
---@return string
function Calls.message_of(head, reply)
  if reply.status == 200 then return "{" .. head .. '"result":' .. reply.body:sub(1, -2) .. "}" end
  return "{" .. head .. '"status":' .. reply.status .. "," .. reply.body:sub(2, -2)
end

---@private
---@param job phub.gateway.socket_call
---@param result any  JSON for a view, and if `job.is_json`
---@param failed? phub.gateway.failure
function Calls:answer(job, result, failed)
  local def, id, status = job.def, job.id, failed and failed.status or 200
  if id then
    local is_json = job.is_view or job.is_json
    local reply = failed and response.failure(failed) or (is_json and response.json_text or response.json)(result)
    if self.config.is_local then reply = response.with_hint(reply) end
    if self.config.is_dev then reply = response.with_cause(reply) end
    status = reply.status
    if status == 503 or status == 504 then
      local group = group_of(job.path)
      self.undecided[group] = math.max(self.undecided[group] or 0, id)
    end
    self.connection:send(Calls.message_of('"id":' .. id .. ",", reply))
  else
    if job.is_awaited then one_way.finish(self.config) end
    job.is_awaited = nil
    if failed and job.plan then one_way.report(job.plan, failed) end
  end
  local label = def and (job.is_view and "view" or job.plan and job.plan.method)
  metrics.count(def and def.name or "", label or "", status, core.now() - job.began)
end

---@private
---@param job phub.gateway.socket_call
---@return any, phub.gateway.failure?
function Calls:run(job)
  if job.after and job.after <= (self.undecided[group_of(job.path)] or -1) then return nil, OVERTAKES end
  if job.id then -- nobody would learn that a call without an id was dropped
    job.timeout = job.began + job.timeout - core.now()
    if job.timeout <= MIN_TIME_SHARE * self.config.timeout then return nil, TOO_LATE end
    job.ttl = call.TTL_SHARE * job.timeout
    local denial = job.lease.account:check("unsent_bytes", 0)
    if denial then return nil, denial end
  end
  if job.is_view then return view.get(job, job.timeout, job.def, job.name) end
  if not job.plan then return nil, call.NO_METHOD end
  if not job.id then job.is_one_way = true end
  return call.run(job, job)
end

--- Replaces `run` while tracing is on, so that the calls of `allow` continue the client's trace.
---@private
---@param job phub.gateway.socket_call
---@return any, phub.gateway.failure?
function Calls:run_in_trace(job)
  local _ <close> = job.trace and once.enter_origin(nil, nil, job.trace)
  return Calls.run(self, job)
end

---@private
function Calls:close_if_drained()
  if self.is_draining and not next(self.lanes) then self.connection:close(codes.GOING_AWAY, STOPPING.error.message) end
end

-- A process that ends before its lane is empty leaves outcomes unknown, which only a closed socket tells the client.
local Lane = {}
function Lane:__close()
  if self.job and self.job.overdue then return self.calls:skip_overdue(self) end
  self.calls:end_lane(self.path, self.job)
end

---@package
---@param path string
---@param job? phub.gateway.socket_call  the first that has no answer
function Calls:end_lane(path, job)
  self.lanes[path] = nil
  if not job then return self:close_if_drained() end
  self.connection:close(self.is_draining and codes.GOING_AWAY or codes.INTERNAL_ERROR, INTERRUPTED.error.message)
  local first = job
  while job do
    job.lease:close()
    if job.is_awaited then self:answer(job, nil, job == first and INTERRUPTED or ABANDONED) end
    job = job.next
  end
end

---@param lane phub.gateway.lane
local function remove_first(lane)
  local job = lane.job --[[@as phub.gateway.socket_call]]
  lane.job = job.next
  lane.length = lane.length - 1
  job.lease:close()
end

---@private
---@param lane phub.gateway.lane
function Calls:work_off(lane)
  local _ <close> = lane
  while lane.job do
    local job = lane.job --[[@as phub.gateway.socket_call]]
    turns.run(job.lease.account, self.answer, self, job, self:run(job))
    remove_first(lane)
  end
end

---@private
---@param lane phub.gateway.lane
function Calls:start_lane(lane)
  if not core.spawn(function() self:work_off(lane) end) then self:end_lane(lane.path, lane.job) end
end

--- The lane's process was killed by the watchdog, so its first call has not run.
---@package
---@param lane phub.gateway.lane
function Calls:skip_overdue(lane)
  local job = assert(lane.job)
  self:answer(job, nil, job.overdue)
  remove_first(lane)
  self:start_lane(lane)
end

--- Answers and removes the waiting calls that have an id, and too little time left to begin.
---@private
---@param lane phub.gateway.lane
function Calls:refuse_overdue(lane)
  local latest_overdue = core.now() - (1 - MIN_TIME_SHARE) * self.config.timeout
  local previous = assert(lane.job)
  local job = previous.next
  while job and job.began <= latest_overdue do
    if job.id then
      previous.next = job.next
      if job == lane.last then lane.last = previous end
      lane.length = lane.length - 1
      job.lease:close()
      self:answer(job, nil, TOO_LATE)
    else
      previous = job
    end
    job = job.next
  end
end

--- Each call without an id may take a whole timeout, so the turn of a call behind them may come long after its deadline.
---@private
---@param path string
---@param lane phub.gateway.lane
function Calls:watch_deadlines(path, lane)
  while self.lanes[path] == lane and lane.job do
    if not lane.job.id then self:refuse_overdue(lane) end -- answers keep their order
    core.sleep(MIN_TIME_SHARE * self.config.timeout)
  end
end

---@private
---@param lane phub.gateway.lane
---@param job phub.gateway.socket_call
function Calls:append(lane, job)
  local may_become_overdue = job.id and not lane.last.id
  lane.last.next = job
  lane.last = job
  lane.length = lane.length + 1
  if lane.is_watched or not may_become_overdue then return end
  local path = job.path
  lane.is_watched = core.spawn(function() self:watch_deadlines(path, lane) end) ~= nil
end

--- Decoded arguments can take 32 times the memory of their text, and no budget counts that while a call waits for its lane,
--- for `allow` or for a turn. So a large call keeps only the text.
---@param given phub.gateway.message
---@param text string
---@return fun(text: string): table
local function decoder_for(given, text)
  if #text > SMALL_BYTES then return message.arguments end
  local args = given.args or {}
  return function() return args end
end

---@private
---@param job phub.gateway.socket_call
---@param lane? phub.gateway.lane
---@return phub.gateway.failure?
function Calls:admit(job, lane)
  if not job.name then return job.is_view and BAD_VIEW_PATH or BAD_CALL_PATH end
  if not job.def then return NO_TYPE end
  if self.is_draining then return STOPPING end
  if job.after and job.after <= (self.malformed or -1) then return OVERTAKES end
  if not job.id then
    job.is_awaited = true
    one_way.begin(self.config)
    return admission.admit(job.lease, self.config, job.body)
  end
  local kind = job.is_view and job.def or job.plan
  return admission.admit(job.lease, self.config, job.body, kind, job.def, job.name, lane and lane.length)
end

--- Does not wait.
---@param given phub.gateway.message  with `call` or `view`
---@param text string  its source
---@param user? phub.gateway.user
---@param lease phub.gateway.lease  of the socket
function Calls:add(given, text, user, lease)
  local path, method = given.view, nil
  if not path then path, method = given.call:match "^(.*)/(.*)$" end
  local type_name, name = (path or ""):match "^([^/]*)/(.*)$"
  local def, lane = registry.get(type_name), self.lanes[path]
  local job = {
    id = given.id, after = given.after, path = path or "", is_view = given.view ~= nil, began = core.now(),
    user = permission.copy_of(user), lease = lease:fork(), def = def, name = name,
    body = text, decode = decoder_for(given, text), key = given.key, key_seconds = given.key_lifetime,
    timeout = self.config.timeout,
  }
  if def and method then job.plan = plans.get(def, method) end
  if hub.is_traced then
    job.trace = trace_headers.parse(given.traceparent, given.tracestate)
    self.run = self.run_in_trace
  end
  local denial = self:admit(job, lane)
  if denial then
    job.lease:close()
    return self:answer(job, nil, denial)
  end
  if lane then return self:append(lane, job) end
  lane = setmetatable({ calls = self, path = job.path, job = job, last = job, length = 1 }, Lane)
  self.lanes[job.path] = lane
  self:start_lane(lane)
end

--- A malformed message may have been a link in a chain of `after`. Neither its actor nor its own `after` is known, so each
--- later call that may depend on it gets 503.
---@param id integer
function Calls:note_malformed(id) self.malformed = math.max(self.malformed or 0, id) end

--- Refuses further calls, and closes the socket when the others have been answered.
function Calls:drain()
  self.is_draining = true
  self:close_if_drained()
end

return Calls
