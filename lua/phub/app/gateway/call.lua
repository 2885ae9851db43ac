-- A client's call of a public method, whatever the transport and the sender: authorisation, arguments, and the call itself.
local admission = require "phub.app.gateway.limits.admission"
local calls = require "phub.app.actor.calls"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local permission = require "phub.app.gateway.auth.permission"
local signature = require "phub.internal.signature"
local turns = require "phub.app.gateway.limits.turns"

local call = {
  NO_METHOD = failure.not_found "there is no such public method",
  TTL_SHARE = 0.8, -- of its timeout, in which a call must begin. The rest is for the method, or for the news of the drop
}

---@class phub.gateway.caller : phub.gateway.asker  an authenticated sender, for the time of one request
---@field lease phub.gateway.lease

--- A transport makes this record, with the client's key. `call.run` completes it, and passes it on as the call's options.
---@class phub.gateway.call : phub.actor.send_options
---@field plan phub.gateway.plan
---@field name string
---@field timeout number
---@field body string  the text that holds the arguments
---@field decode fun(body: string, params: phub.gateway.signature): table?, string?  the arguments by name, or a problem
---@field key_seconds? number
---@field trace? phub.trace.context
---@field has_tables? boolean  among the arguments
---@field is_one_way? true  nobody gets the result
---@field is_json? true  the result is its JSON text already

local MAX_KEY = 128
local USER_KEY_SECONDS, BACKEND_KEY_SECONDS = 24 * 3600, 1000000000 -- at most
local BAD_KEY = failure.bad_request(("Idempotency-Key: 1 to %d bytes expected"):format(MAX_KEY))
local BAD_LIFETIME = failure.bad_request "Phub-Key-Lifetime: a whole number of seconds expected, at least 1"
local LONG_LIFETIME = "Phub-Key-Lifetime: at most %d seconds expected"
local NEVER_RAN = { not_found = true, no_child = true, key_reused = true } -- among the errors of calls.recall
local MIN_TIME_SHARE = 0.1 -- of the timeout, which `allow` leaves to the call
local FROM_BACKEND = { kind = "backend", takes_json = true }

local now = core.now

--- Replaces the client's key by the form in which actors store it.
---@param wanted phub.gateway.call
---@param sub? string
---@return phub.gateway.failure?
local function scope_key(wanted, sub)
  local key, seconds = wanted.key, wanted.key_seconds
  local most_seconds = sub and USER_KEY_SECONDS or BACKEND_KEY_SECONDS
  if seconds then
    if seconds < 1 then return BAD_LIFETIME end
    if seconds <= most_seconds then wanted.key_lifetime = seconds * 1000 end
  end
  if not key or wanted.plan.is_reader then
    wanted.key = nil
  elseif #key == 0 or #key > MAX_KEY then
    return BAD_KEY
  elseif seconds and seconds > most_seconds then
    return failure.bad_request(LONG_LIFETIME:format(most_seconds))
  elseif sub then
    wanted.key = "user:" .. #sub .. ":" .. sub .. ":" .. key
  else
    wanted.key = "backend:" .. key
  end
end

---@param wanted phub.gateway.call
---@return phub.actor.message?
---@return string? problem
local function message_of(wanted)
  local plan = wanted.plan
  local named, problem = wanted.decode(wanted.body, plan.params)
  if not named then return nil, problem end
  local message = { plan.method, n = 1, caller = nil } -- room for the caller or the origin
  problem = signature.append(plan.params, named, message)
  if problem then return nil, problem end
  for i = 2, message.n do
    if type(message[i]) == "table" then wanted.has_tables = true end
  end
  return message
end

---@param plan phub.gateway.plan
---@param err phub.error
---@return phub.gateway.failure
local function failure_of(plan, err)
  if err.code == "not_serialisable" or err.code == "too_large" then -- the actor's node has logged nothing
    core.log("error", ("gateway: %s of %s: %s"):format(plan.method, plan.def.name, err.message))
  end
  if err.code == "ruined" then
    return failure.new(503, err.code, ("all copies of %s are damaged, and this attempt did not run"):format(err.id))
  end
  if plan.is_reader then return failure.of_read(err) end
  return failure.of_call(err)
end

local function overdue_read() return failure.of_read(core.error("timeout", "the reader has not answered in time")) end

---@param timeout number
---@param lease phub.gateway.lease
---@param wanted phub.gateway.call
---@param message phub.actor.message
---@return any, phub.gateway.failure?
local function send(timeout, lease, wanted, message)
  local def = wanted.plan.def
  local spec = calls.spec(def, wanted.name)
  wanted.timeout = timeout
  local denial, key = admission.begin_call(lease, wanted, spec.id)
  if denial then return nil, denial end
  local result, err, is_json = calls.call(def, spec, message, wanted)
  if not err then
    if is_json then wanted.is_json = true end
    admission.end_call(lease, wanted, key, result, 200)
    if wanted.plan.mark_objects then return (turns.run(lease.account, wanted.plan.mark_objects, result)) end
    return result
  end
  local failed = failure_of(wanted.plan, err)
  admission.end_call(lease, wanted, key, err, failed.status)
  return nil, failed
end

--- A denial says that nothing has run. But the call may be a repetition, and its first attempt may have removed the user.
---@param lease phub.gateway.lease
---@param wanted phub.gateway.call
---@param sub string
---@return any, phub.gateway.failure?
local function recall(lease, wanted, sub)
  local has_key = not scope_key(wanted, sub) and wanted.key
  local message = has_key and turns.run(lease.account, message_of, wanted)
  if not message then return nil, failure.forbidden() end
  message.caller = sub
  local def = wanted.plan.def
  local id = calls.spec(def, wanted.name).id
  local denial = lease:take_call(id, core.self())
  if denial then return nil, denial end
  local result, err = calls.recall(def, id, message, wanted --[[@as phub.once.keyed_options]])
  if not err then return wanted.plan.mark_objects and wanted.plan.mark_objects(result) or result end
  if NEVER_RAN[err.code] then return nil, failure.forbidden() end
  if admission.may_be_queued(err) then admission.hold_abandoned(lease, def, #wanted.body, wanted.timeout) end
  return nil, failure.of_read(err)
end

--- `allow`, and the read of the state for it, count against the call's time.
---@param caller phub.gateway.caller  a user
---@param wanted phub.gateway.call
---@return phub.gateway.failure?
local function authorize(caller, wanted)
  local plan, timeout, began = wanted.plan, wanted.timeout, now()
  local limit = (1 - MIN_TIME_SHARE) * timeout
  local denial
  if plan.def.allow_takes_state then
    denial = permission.check_with_state(caller, limit, plan.def, wanted.name, plan.method)
  else
    denial = permission.check_without_state(caller, limit, plan.def, wanted.name, plan.method)
  end
  local spent = now() - began
  if spent < 1 then return denial end
  wanted.timeout = math.max(timeout - spent, MIN_TIME_SHARE * timeout)
  wanted.ttl = wanted.ttl and call.TTL_SHARE * wanted.timeout
  return denial
end

--- Returns the method's result, which may be nil or false, or its JSON text if `wanted.is_json` is set afterwards. What the
--- call has held stays in the caller's lease.
---@param caller phub.gateway.caller  whose request has been admitted
---@param wanted phub.gateway.call
---@return any, phub.gateway.failure?
function call.run(caller, wanted)
  local plan, user, lease = wanted.plan, caller.user, caller.lease
  local sub = user and user.sub -- `allow` can change the claims
  local denial
  if sub then
    denial = authorize(caller, wanted)
    local may_be_repetition = denial and denial.status == 403 and plan.def.allow_takes_state
    if may_be_repetition then return recall(lease, wanted, sub) end
  else
    denial = permission.check(nil, plan.def, wanted.name, plan.method)
  end
  denial = denial or scope_key(wanted, sub)
  if denial then return nil, denial end

  local turn = #wanted.body > turns.SHORT_BYTES and turns.await(lease.account)
  local message, problem = message_of(wanted)
  if turn then turns.finish(lease.account, turn) end
  if not message then return nil, failure.bad_request(assert(problem)) end
  local takes_json = not wanted.is_one_way or nil
  if sub then
    message.caller = sub
    wanted.origin = { kind = "user", name = sub, trace = wanted.trace, takes_json = takes_json }
  elseif wanted.trace or not takes_json then
    wanted.origin = { kind = "backend", trace = wanted.trace, takes_json = takes_json }
  else
    wanted.origin = FROM_BACKEND
  end

  if not plan.is_reader then return send(wanted.timeout, lease, wanted, message) end
  if plan.returns_tables and not plan.mark_objects then message.takes_json = true end
  wanted.asker, wanted.report_overdue = caller, overdue_read
  local result, failed = admission.run_read(lease, wanted.timeout, send, lease, wanted, message)
  if type(result) == "table" then plan.returns_tables = true end
  return result, failed
end

return call
