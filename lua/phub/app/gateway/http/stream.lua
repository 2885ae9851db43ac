-- GET /_watch: live views and events as server-sent events. The request's process waits for the end of the stream.
local acks = require "phub.app.gateway.http.acks"
local Checks = require "phub.app.gateway.http.watch_checks"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local grants = require "phub.app.gateway.live.grants"
local json = require "phub.json"
local permission = require "phub.app.gateway.auth.permission"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"
local targets = require "phub.app.gateway.http.targets"
local Watcher = require "phub.app.gateway.live.watcher"

---@class phub.gateway.stream_terms  what the gateway and the client have agreed on
---@field headers table<string, string>
---@field heartbeat integer  ms
---@field ack_id? string  if the client has to acknowledge
---@field max_silence? integer  ms without an acknowledgement, after which the stream ends

---@class phub.gateway.stream_plan
---@field claims? phub.gateway.claims
---@field targets phub.gateway.target[]
---@field refusals string[]  the messages for the other targets
---@field slow_paths string[]  whose `allow` has not answered yet
---@field timeout number  for `allow`
---@field has_presence boolean

local MAX_ACTORS = 100
local QUICK_CHECK_MS = 250 -- for which a partial stream waits before it opens without a watch
local NO_SLASH = failure.bad_request "actor: TYPE/NAME expected"
local HEARTBEAT_MS, FAST_HEARTBEAT_MS = 15000, 2000 -- a client asks for the second with `heartbeat=fast`

---@type phub.gateway.event_format
local function format(object, is_failure)
  return (is_failure and "event: failure\ndata: " or "data: ") .. object .. "\n\n"
end

---@param request phub.gateway.request
---@param name string
---@return string?
local function parameter(request, name) return (request.query[name] or {})[1] end

--- An acknowledgement costs a request, so only a stream that makes its user present needs them.
---@param request phub.gateway.request
---@param liveness phub.gateway.liveness
---@param has_presence boolean
---@return phub.gateway.stream_terms
local function negotiate(request, liveness, has_presence)
  local headers = response.headers("text/event-stream", { ["X-Accel-Buffering"] = "no" })
  local terms = { headers = headers, heartbeat = HEARTBEAT_MS }
  local is_announced = parameter(request, "liveness") == "1"
  if not is_announced and parameter(request, "heartbeat") ~= "fast" then return terms end
  terms.heartbeat = is_announced and liveness.heartbeat or FAST_HEARTBEAT_MS
  headers["Phub-Heartbeat"] = ("%d"):format(terms.heartbeat)
  headers["Access-Control-Expose-Headers"] = "Phub-Heartbeat"
  if is_announced and has_presence then
    terms.ack_id = acks.new_id()
    terms.max_silence = liveness.ack + liveness.timeout
    headers["Phub-Ack"] = ("%s %d"):format(terms.ack_id, liveness.ack)
    headers["Access-Control-Expose-Headers"] = "Phub-Heartbeat, Phub-Ack"
  end
  return terms
end

---@param path string
---@param denial phub.gateway.failure
---@return string
local function refusal_of(path, denial)
  return format(assert(json.encode { actor = path, status = denial.status, error = denial.error }), true)
end

--- Asks `allow` again for the watches that the stream has opened without, and adds or refuses each.
---@param watcher phub.gateway.watcher
---@param plan phub.gateway.stream_plan
---@param has_events boolean
---@return phub.gateway.watch_checks
local function check_slow_paths(watcher, plan, has_events)
  local lease = watcher.lease
  local checks = Checks.new(lease, plan.timeout, function(path, target, denial)
    denial = denial or lease.account:check("watches", 1) or targets.check_count(watcher.sub, { target })
    if denial then return watcher:send_signal(refusal_of(path, denial)) end
    assert(target)
    watcher:watch(target.def, target.name, has_events, target.query)
  end)
  for _, path in ipairs(plan.slow_paths) do checks:start(path, permission.copy_of(plan.claims and plan.claims.user)) end
  return checks
end

--- Silence is counted in heartbeats, so a node that has stalled does not blame its clients.
---@param socket phub.httpd.socket
---@param caller phub.gateway.caller
---@param plan phub.gateway.stream_plan
---@param terms phub.gateway.stream_terms
---@param has_events boolean
local function serve(socket, caller, plan, terms, has_events)
  local watcher <close> = Watcher.new(caller, socket, format, plan.claims)
  if targets.check_count(watcher.sub, plan.targets) then return end -- another stream has opened meanwhile
  if plan.refusals[1] then watcher:send_signal(table.concat(plan.refusals)) end
  local record <close> = terms.ack_id and acks.expect(terms.ack_id)
  for _, target in ipairs(plan.targets) do watcher:watch(target.def, target.name, has_events, target.query) end
  local _ <close> = plan.slow_paths[1] and check_slow_paths(watcher, plan, has_events)
  while true do
    local left = watcher.expires - core.wall()
    if left <= 0 or not socket:stays_open(math.min(left, terms.heartbeat)) then return end
    if record then
      if record.silent_ms >= terms.max_silence then return end
      record.silent_ms = record.silent_ms + terms.heartbeat
    end
    watcher:send_heartbeat ":\n\n"
  end
end

---@class phub.gateway.path_verdict  has neither field while `allow` runs
---@field path string
---@field target? phub.gateway.target
---@field denial? phub.gateway.failure

---@param caller phub.gateway.caller
---@param paths string[]
---@param timeout number  of each check
---@param wait number  ms for all of them
---@return phub.gateway.path_verdict[]  one for each different path, in their order
local function authorize_all(caller, paths, timeout, wait)
  local verdicts, by_path = {}, {}
  local checks <close> = Checks.new(caller.lease, timeout, function(path, target, denial)
    by_path[path].target = target
    by_path[path].denial = denial
  end)
  for _, path in ipairs(paths) do
    if not by_path[path] then
      local denial = not path:find "/" and NO_SLASH or nil
      by_path[path] = { path = path, denial = denial }
      table.insert(verdicts, by_path[path])
      if not denial then checks:start(path, caller.user) end
    end
  end
  checks:await(wait)
  return verdicts
end

---@param plan phub.gateway.stream_plan
---@param caller phub.gateway.caller
---@param verdict phub.gateway.path_verdict  without a denial
---@return phub.gateway.failure?
local function add_target(plan, caller, verdict)
  local target = verdict.target
  if target then table.insert(plan.targets, target) else table.insert(plan.slow_paths, verdict.path) end
  local denial = target and target.query and targets.check_count(caller.lease.account:sub(), plan.targets)
  if denial then
    table.remove(plan.targets)
    return denial
  end
  local viewed = registry.get(verdict.path:match "^[^/]*") -- nil for a reader
  if caller.user and viewed and viewed.presence then plan.has_presence = true end
end

---@param caller phub.gateway.caller
---@param paths string[]
---@param timeout number
---@param is_partial boolean  one target that is not refused is enough
---@return phub.gateway.stream_plan?, phub.gateway.failure?
local function plan_stream(caller, paths, timeout, is_partial)
  local plan = {
    claims = grants.claims_of(caller.user), targets = {}, refusals = {}, slow_paths = {}, timeout = timeout,
    has_presence = false,
  }
  local first_denial
  for _, verdict in ipairs(authorize_all(caller, paths, timeout, is_partial and QUICK_CHECK_MS or math.huge)) do
    local denial = verdict.denial or add_target(plan, caller, verdict)
    if denial then
      if not is_partial then return nil, denial end
      first_denial = first_denial or denial
      table.insert(plan.refusals, refusal_of(verdict.path, denial))
    end
  end
  if not (plan.targets[1] or plan.slow_paths[1]) then return nil, first_denial end
  return plan
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  local paths, caller = request.query.actor, { user = request.user, lease = request.lease }
  if not paths or #paths > MAX_ACTORS then
    return response.bad_request(("1 to %d parameters actor=TYPE/NAME expected"):format(MAX_ACTORS))
  end
  local refusal = caller.lease.account:check("watches", 1) -- the checks count as watches
  if refusal then return response.failure(refusal) end
  local timeout = request.timeout or config.timeout
  local plan, denial = plan_stream(caller, paths, timeout, parameter(request, "partial") == "1")
  if not plan then return response.failure(assert(denial)) end
  refusal = Watcher.admit(caller.lease, #plan.targets + #plan.slow_paths)
  if refusal then return response.failure(refusal) end
  local terms = negotiate(request, config.liveness, plan.has_presence)
  local has_events = parameter(request, "events") == "1"
  local function stream(socket) serve(socket, caller, plan, terms, has_events) end
  return { status = 200, headers = terms.headers, body = "", stream = stream }
end
