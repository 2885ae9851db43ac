-- Asks an actor type's `allow` what a user may do.
local admission = require "phub.app.gateway.limits.admission"
local async = require "phub.internal.async"
local core = require "phub.core"
local errors = require "phub.internal.error"
local failure = require "phub.app.gateway.base.failure"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"
local turns = require "phub.app.gateway.limits.turns"
local undecided = require "phub.app.gateway.auth.undecided"
local watchdog = require "phub.app.actor.base.watchdog"

local permission = {}

local MAX_NAME = registry.MAX_NAME
local BAD_NAME = failure.bad_request(("an actor's name has 1 to %d bytes"):format(MAX_NAME))
local SLOT_MS = 10 -- for which `allow` may keep a read slot

local now = core.now
local traceback, type, xpcall = debug.traceback, type, xpcall
local getmetatable, next, setmetatable = getmetatable, next, setmetatable

local has_flat_claims = setmetatable({}, { __mode = "k" }) ---@type table<phub.gateway.user, boolean>

--- `allow` may change the claims, also their lists, so each check needs its own.
---@param user? phub.gateway.user
---@return phub.gateway.user?
function permission.copy_of(user)
  if not user then return nil end
  local copy = { sub = nil, exp = nil, iat = nil, iss = nil } -- room for the usual claims
  if has_flat_claims[user] then
    for name, value in next, user do copy[name] = value end
  else
    local is_flat = true
    for name, value in next, user do
      local is_nested = type(value) == "table"
      copy[name] = is_nested and core.copy(value) or value
      is_flat = is_flat and not is_nested
    end
    has_flat_claims[user] = is_flat
  end
  return setmetatable(copy, getmetatable(user))
end

---@param why string
---@return phub.gateway.failure
local function forbidden(why)
  local refusal = failure.forbidden()
  refusal.hint = refusal.error.message .. ": " .. why
  return refusal
end

--- Returns nil, 400 for a bad name, 403, or 503 if `allow` cannot decide.
---@param user phub.gateway.user?  nil for a backend
---@param def phub.actor.definition
---@param name string
---@param action string  a method, or "view"
---@param state? table|false  if `allow` takes it. false: the actor does not exist
---@return phub.gateway.failure?
function permission.check(user, def, name, action, state)
  if name == "" or #name > MAX_NAME then return BAD_NAME end
  if not user then return nil end
  local allow = def.allow
  if not allow then return forbidden(("the type %s has no function allow, so it serves no user"):format(def.name)) end
  local ok, verdict, err
  if state == nil then
    ok, verdict, err = xpcall(allow, traceback, user, name, action)
  else
    ok, verdict, err = xpcall(allow, traceback, user, name, action, state or states.adopt(def, core.copy(def.state)))
  end
  if ok and verdict == true then return nil end
  local returned = verdict or err
  local cause, trace = async.unwrap(returned, "")
  if errors.is(cause) and cause.code ~= "refused" then return undecided.because_of(def, cause) end
  if not ok or trace ~= "" then
    core.log("error", ("gateway: allow of %s has failed: %s%s"):format(def.name, core.text(cause), trace))
  end
  return forbidden(("the function allow of %s has not returned true"):format(def.name))
end

-- ---- within a request's time ---------------------------------------------------------------------

--- The part of `check` that needs no state. The caller has to ask an `allow` that takes the state later.
--- After the timeout, the calling process is killed (watchdog.lua).
---@param caller phub.gateway.asker
---@param timeout number
---@param def phub.actor.definition
---@param name string
---@param action string
---@return phub.gateway.failure?
function permission.check_without_state(caller, timeout, def, name, action)
  local user = not def.allow_takes_state and caller.user or nil
  if not user then return permission.check(nil, def, name, action) end
  local pid = watchdog.begin_limit(caller, now() + timeout, undecided.overdue, def)
  local denial = permission.check(user, def, name, action)
  watchdog.end_limit(pid)
  return denial
end

local Check = { __close = function(check)
  if core.alive(check.pid) then core.kill(check.pid, "kill") end
end }

---@class phub.gateway.state_read
---@field state? table|false
---@field packed? string|false
---@field deadline number

--- `check` within `admission.run_read`. A slow `allow` leaves the user's read slot, and is killed at the deadline.
---@param caller phub.gateway.caller
---@param def phub.actor.definition
---@param name string
---@param action string
---@param read phub.gateway.state_read
---@return phub.gateway.failure?
function permission.check_in_read(caller, def, name, action, read)
  if not caller.user then return nil end
  local done, denial = core.future_new(), nil
  local pid = assert(core.spawn(function()
    denial = permission.check(caller.user, def, name, action, read.state)
    done:resolve(true)
  end))
  local _ <close> = setmetatable({ pid = pid }, Check)
  if done:await(SLOT_MS) then return denial end
  admission.leave_read_slot(caller.lease, #(read.packed or ""))
  if done:await(math.max(read.deadline - now(), 0)) then return denial end
  return undecided.overdue(def)
end

---@param timeout number
---@param caller phub.gateway.caller
---@param def phub.actor.definition
---@param name string
---@param action string
---@return phub.gateway.failure?
local function read_and_check(timeout, caller, def, name, action)
  local deadline, state = now() + timeout, nil
  local packed, err = states.fetch(def, name, timeout)
  if not err then state, err = turns.run(caller.lease.account, states.decode, def, name, packed) end
  if not err then
    return permission.check_in_read(caller, def, name, action, { state = state, packed = packed, deadline = deadline })
  end
  return undecided.because_of(def, err)
end

--- `check` with the actor's committed state.
---@param caller phub.gateway.caller
---@param timeout number
---@param def phub.actor.definition  whose `allow` takes the state
---@param name string
---@param action string
---@return phub.gateway.failure?
function permission.check_with_state(caller, timeout, def, name, action)
  return permission.check_without_state(caller, timeout, def, name, action)
    or admission.run_read(caller.lease, timeout, read_and_check, caller, def, name, action)
end

return permission
