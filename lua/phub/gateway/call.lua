-- A client's call of a public method, whatever the transport: authorisation, arguments, budgets, and the call itself.
local backlog = require "phub.gateway.limits.backlog"
local calls = require "phub.actor.calls"
local core = require "phub.core"
local failure = require "phub.gateway.base.failure"
local origins = require "phub.once.base.origins"
local permission = require "phub.gateway.auth.permission"
local read_slots = require "phub.gateway.limits.read_slots"
local registry = require "phub.actor.base.registry"
local signature = require "phub.internal.signature"
local stored_keys = require "phub.gateway.limits.stored_keys"
local turns = require "phub.gateway.limits.turns"
local waits = require "phub.gateway.limits.waits"

local call = {}

---@class phub.gateway.caller  an authenticated sender, for the time of one request
---@field user? phub.gateway.user  nil for a backend
---@field lease phub.gateway.lease

---@class phub.gateway.call
---@field def phub.actor.definition
---@field name string
---@field method string
---@field body string  the text that holds the arguments
---@field decode fun(body: string, params: phub.gateway.signature): table?, string?  the arguments by name, or a problem
---@field key? string
---@field key_seconds? number

local MAX_KEY = 128
local KEY_SECONDS = 24 * 3600
local CALL_BYTES, TEXT_FACTOR, TABLE_FACTOR = 4096, 4, 32 -- memory for a call, and for each byte of its body
local MAX_CALL_BYTES = 64 << 20                           -- any call must fit into an idle gateway

local signatures = {} ---@type table<string, phub.gateway.signature>  by their text

---@param def phub.actor.definition
---@param method string
---@return boolean
function call.is_public(def, method) return def.public ~= nil and rawget(def.public, method) ~= nil end

---@param def phub.actor.definition
---@param method string
---@return boolean
function call.is_reader(def, method) return def.readers ~= nil and def.readers[method] == true end

---@param wanted phub.gateway.call
---@param sub? string
---@param timeout number
---@return phub.actor.call_options?
---@return string? problem
local function options_of(wanted, sub, timeout)
  local key, seconds = wanted.key, wanted.key_seconds or KEY_SECONDS
  if seconds < 1 then return nil, "Phub-Key-Lifetime: a whole number of seconds expected, at least 1" end
  if not key or call.is_reader(wanted.def, wanted.method) then return { caller = sub, timeout = timeout } end
  if #key == 0 or #key > MAX_KEY then return nil, ("Idempotency-Key: 1 to %d bytes expected"):format(MAX_KEY) end
  return {
    caller = sub, timeout = timeout, key_lifetime = seconds < KEY_SECONDS and seconds * 1000 or nil,
    key = sub and "user:" .. #sub .. ":" .. sub .. ":" .. key or "backend:" .. key, -- actors store keys in this form
  }
end

---@param wanted phub.gateway.call
---@return { n: integer, [integer]: any }?
---@return string? problem
local function arguments_of(wanted)
  local declared = wanted.def.public[wanted.method]
  signatures[declared] = signatures[declared] or assert(signature.parse(declared))
  local named, problem = wanted.decode(wanted.body, signatures[declared])
  if not named then return nil, problem end
  return signature.bind(signatures[declared], named)
end

---@param args { n: integer, [integer]: any }
---@param body string
---@return integer
local function memory_of(args, body)
  for i = 1, args.n do
    if type(args[i]) == "table" then return CALL_BYTES + #body * TABLE_FACTOR end
  end
  return CALL_BYTES + #body * TEXT_FACTOR
end

--- About the size in which an actor stores this result or error.
---@param outcome any
---@return integer
local function size_of(outcome)
  if type(outcome) == "table" then outcome = core.state_pack(outcome) end
  return type(outcome) == "string" and #outcome or 0
end

--- Counts the reply of a user's call, and its key unless the call did not run.
---@param lease phub.gateway.lease
---@param key? phub.gateway.key
---@param outcome any  the result or the error
---@param failed? phub.gateway.failure
local function count_reply(lease, key, outcome, failed)
  local account, status = lease.account, failed and failed.status
  local bytes = status == 504 and account.largest_reply or size_of(outcome)
  if key and status ~= 503 then stored_keys.count(lease, key, bytes, status == 504) end
  account.largest_reply = math.max(account.largest_reply, bytes)
end

---@param lease phub.gateway.lease
---@param wanted phub.gateway.call
---@param args { n: integer, [integer]: any }
---@param options phub.actor.call_options
---@return any, phub.gateway.failure?
local function invoke(lease, wanted, args, options)
  local def, account, id = wanted.def, lease.account, registry.id(wanted.def, wanted.name)
  local bytes = math.min(memory_of(args, wanted.body) + account.largest_reply, MAX_CALL_BYTES)
  local denial, key = lease:take("call_bytes", bytes) or lease:take(id, 1), nil
  if options.key and not (denial or account.is_backend) then
    local lifetime = math.max(options.key_lifetime or KEY_SECONDS * 1000, options.timeout)
    key, denial = stored_keys.reserve(lease, id, options.key, lifetime)
  end
  if denial then return nil, denial end

  local _ <close> = waits.begin(lease, id, core.self())
  local _ <close> = origins.enter(options.caller and "user" or "backend", options.caller)
  local result, err = calls.invoke(def, wanted.name, wanted.method, args, options)
  local is_reader = call.is_reader(def, wanted.method)
  local failed = err and (is_reader and failure.of_read(err) or failure.of_call(err))
  if not account.is_backend then count_reply(lease, key, err or result, failed) end
  if not err then return result end
  if backlog.may_be_queued(err) and not is_reader then
    backlog.hold(lease, def, wanted.name, bytes, options.timeout)
  elseif err.code == "not_serialisable" or err.code == "too_large" then -- the actor's node has logged nothing
    core.log("error", ("gateway: %s of %s: %s"):format(wanted.method, def.name, err.message))
  end
  return nil, failed
end

--- Returns the method's result, which may be nil or false. What the call has held stays in the caller's lease.
---@param caller phub.gateway.caller
---@param timeout number
---@param wanted phub.gateway.call
---@return any, phub.gateway.failure?
function call.run(caller, timeout, wanted)
  if not call.is_public(wanted.def, wanted.method) then
    return nil, failure.not_found "there is no such public method"
  end
  local options, bad_key = options_of(wanted, caller.user and caller.user.sub, timeout) -- `allow` can change the claims
  local denial = permission.check(caller.user, wanted.def, wanted.name, wanted.method)
  if denial then return nil, denial end
  if not options then return nil, failure.bad_request(assert(bad_key)) end
  local args, problem = turns.run(caller.lease.account, arguments_of, wanted)
  if not args then return nil, failure.bad_request(problem) end
  if not call.is_reader(wanted.def, wanted.method) then return invoke(caller.lease, wanted, args, options) end
  local deadline = core.now() + timeout
  local _ <close> = read_slots.await(caller.lease.account)
  options.timeout = math.max(deadline - core.now(), 0)
  return invoke(caller.lease, wanted, args, options)
end

return call
