-- Calls with an idempotency key, and late replies to them.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local origins = require "phub.app.once.base.origins"
local schema = require "phub.internal.schema"
local senders = require "phub.internal.senders"
local values = require "phub.app.once.base.values"

local caller = {}

local TIMEOUT_MS, REPLY_MS = 5000, 60000
local PAUSES = backoff(5, 250)
local MOST_KEY_BYTES = 255
local RESEND_MS = 24 * 3600000 -- for a call without a timeout, whose key must not last for ever

local IN_DOUBT = { noconnection = true, exit = true, no_memory = true } -- the call may have run
local RESENT = { noconnection = true, exit = true, noproc = true, busy = true, partitioned = true, no_memory = true }

local NOT_DURABLE = "a key needs a durable gen_server: add durable = true to the spec of %s"

---@class phub.once.keyed_options
---@field key string
---@field key_lifetime? number
---@field timeout? number
---@field origin? phub.once.origin  by default that of the calling code
---@field ttl? number  see expiry.lua

--- Checks the options that a program has given.
---@param options table
---@return true?
---@return phub.error?
function caller.check_options(options)
  local key = options.key
  if type(key) ~= "string" or #key == 0 or #key > MOST_KEY_BYTES then
    return core.refuse("invalid_option", "key", "a string of 1 to 255 bytes expected")
  end
  if options.timeout ~= nil and schema.ms(options.timeout) then
    return core.refuse("invalid_option", schema.check({ timeout = options.timeout }, { timeout = schema.ms }))
  end
  local lifetime = options.key_lifetime
  if lifetime == nil or type(lifetime) == "number" and lifetime >= 1 then return true end
  return core.refuse("invalid_option", "key_lifetime", "milliseconds (a number >= 1) expected")
end

-- Continues after the first attempt has failed with `err`.
local function resend(call, hub, target, envelope, began, err)
  local deadline, ttl, pause = began + envelope.timeout, envelope.ttl, PAUSES.first
  local doubt -- the error of an attempt that may have run
  while not (doubt and err.code == "timeout") do
    if not RESENT[err.code] then return nil, doubt or err end
    if IN_DOUBT[err.code] then doubt = err end
    -- A child without exactly_once ends with its keys, so a resend must not start it again.
    if doubt and type(target) == "table" and not target.exactly_once then target = target.id end
    core.sleep(math.max(0, math.min(pause, deadline - core.now())))
    pause = PAUSES:after(pause)
    local now = core.now()
    if now >= deadline then break end
    envelope.ttl = ttl and math.min(ttl, deadline - now)
    local answer, problem = call(hub, target, envelope, deadline - now)
    if answer then return answer end
    err = assert(problem)
  end
  local message = ("no outcome after %s; call again with the same key"):format((doubt or err).code)
  local blockage = core.child_blockage(hub, values.id_of(target))
  local late = core.error("timeout", blockage and message .. ": " .. blockage or message)
  if not doubt and err.code == "partitioned" then late.waiting = "partitioned" end -- no attempt was delivered
  return nil, late
end

---@param err any
---@return boolean
local function is_key_reused(err)
  return type(err) == "table" and err.code == "key_reused" and not err.forwarded
end

-- Owns the keys of the gateway's own calls, whose names contain the user. A route's process must not repeat them.
local GATEWAY = 0

--- The owner of a key that the calling process sends. Only a hash is stored, because the name may be personal data.
---@param key string
---@return integer?
local function owner_of(key)
  local sender = senders.current()
  local name = sender and sender:owner_of(key)
  if not name then return nil end
  return (string.unpack("<i8", core.digest("sha256", string.pack("<s2", name) .. key)))
end

--- Sends the call to a gen_server until it has an outcome or its time is over.
---@param call function  hub:call itself
---@param hub string
---@param target string|phub.hub_child_spec
---@param message any
---@param options phub.once.keyed_options  that are valid
---@return any
---@return phub.error?
function caller.call(call, hub, target, message, options)
  local body, problem = core.once_pack(message, "message")
  if not body then return nil, problem end
  local began, timeout = core.now(), options.timeout or TIMEOUT_MS
  local envelope = values.envelope { op = "keyed", key = options.key, body = body, lifetime = options.key_lifetime,
    timeout = timeout < math.huge and timeout or RESEND_MS, ttl = options.ttl,
    origin = options.origin or origins.current() }
  envelope.owner = options.origin and GATEWAY or owner_of(options.key)
  local answer, err = call(hub, target, envelope, timeout)
  if not answer then answer, err = resend(call, hub, target, envelope, began, err) end
  -- The key may have been stored by 0.9.0, with the digest of the message as that release has packed it.
  local refusal = answer and answer.outcome and answer.outcome.error
  local old_body = refusal and is_key_reused(refusal) and values.with_empty_lists(body)
  if old_body then
    envelope.body = old_body
    answer, err = call(hub, target, envelope, math.max(began + timeout - core.now(), 1))
    if not answer then answer, err = resend(call, hub, target, envelope, began, err) end
  end
  if not answer then return nil, err end
  if answer.plain then return core.refuse("invalid_option", "key", NOT_DURABLE:format(values.id_of(target))) end
  return values.result(answer.outcome)
end

---@class phub.once.keyed_cast
---@field spec phub.hub_child_spec  with exactly_once
---@field body string  the packed message
---@field key string
---@field key_lifetime number
---@field origin? phub.once.origin
---@field after? string  a key. A target that lacks it answers `busy`

--- The same for a cast, whose result is `true` once it has run. 0.10.0 runs it as a call, whatever `after` says.
---@param hub string
---@param cast phub.once.keyed_cast
---@param timeout number
---@return any
---@return phub.error?
function caller.cast(hub, cast, timeout)
  local began = core.now()
  local envelope = values.envelope { op = "keyed", key = cast.key, body = cast.body, lifetime = cast.key_lifetime,
    timeout = timeout, origin = cast.origin, owner = GATEWAY, cast = { after = cast.after } }
  local answer, err = core.hub_call(hub, cast.spec, envelope, timeout)
  if not answer then answer, err = resend(core.hub_call, hub, cast.spec, envelope, began, err) end
  if not answer then return nil, err end
  return values.result(answer.outcome)
end

local OWN_OPTIONS = { key = true, key_lifetime = true, timeout = true }

-- A program may name any child, and only a server understands an envelope. hub:call checks and uses the other options.
local function checking(call, options)
  local others
  for name, value in next, options do
    if not OWN_OPTIONS[name] then
      others = others or {}
      others[name] = value
    end
  end
  return function(hub, target, envelope, timeout)
    local kind, err = values.kind_of(hub, target, timeout)
    if not kind then return nil, err end
    local becomes_durable = type(target) == "table" and target.durable
    if kind == "plain" and not becomes_durable then return { plain = true } end
    if others then others.timeout = timeout end
    return call(hub, target, envelope, others or timeout)
  end
end

--- The same with the options that a program has passed to hub:call.
---@param call function
---@param hub string
---@param target string|phub.hub_child_spec
---@param message any
---@param options table
---@return any
---@return phub.error?
function caller.check_and_call(call, hub, target, message, options)
  local ok, err = caller.check_options(options)
  if not ok then return nil, err end
  return caller.call(checking(call, options), hub, target, message, options)
end

--- Passes a reply on to the durable server that has to record it.
---@param from phub.once.from
---@param outcome phub.once.outcome
function caller.reply(from, outcome)
  core.spawn(function()
    core.once_intercept(false)
    local deadline = core.now() + REPLY_MS
    repeat
      local _, err =
        core.hub_call(from.hub, from.child, values.envelope { op = "reply", from = from, outcome = outcome }, REPLY_MS)
      if not err or not RESENT[err.code] then return end
      core.sleep(PAUSES.longest)
    until core.now() > deadline
  end)
end

return caller
