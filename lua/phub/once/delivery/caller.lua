-- Calls with an idempotency key, and late replies to them.
local core = require "phub.core"
local origins = require "phub.once.base.origins"
local schema = require "phub.internal.schema"
local values = require "phub.once.base.values"

local caller = {}

local TIMEOUT_MS, REPLY_MS, FIRST_PAUSE_MS, MOST_PAUSE_MS = 5000, 60000, 5, 250
local MOST_KEY_BYTES = 255
local RESEND_MS = 24 * 3600000 -- for a call without a timeout, whose key must not last for ever

local IN_DOUBT = { noconnection = true, exit = true, no_memory = true } -- the call may have run
local RESENT = { noconnection = true, exit = true, noproc = true, busy = true, partitioned = true, no_memory = true }

local NOT_DURABLE = "a key needs a durable gen_server: add durable = true to the spec of %s"

local function check_options(options)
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

local OWN_OPTIONS = { key = true, key_lifetime = true, timeout = true }

-- The options that hub:call has to check and use itself; nil if there are none, as is usual.
local function other_options(options)
  local others
  for name, value in next, options do
    if not OWN_OPTIONS[name] then
      others = others or {}
      others[name] = value
    end
  end
  return others
end

local function attempt(call, hub, target, envelope, timeout, others)
  local kind, err = values.kind_of(hub, target, timeout)
  if not kind then return nil, err end
  if kind == "plain" then return { plain = true } end
  if others then others.timeout = timeout end
  return call(hub, target, envelope, others or timeout)
end

--- Sends the call again until it has an outcome or its time is over.
---@param call function  hub:call itself
---@param hub string
---@param target string|phub.hub_child_spec
---@param message any
---@param options phub.message_options
---@return any
---@return phub.error?
function caller.call(call, hub, target, message, options)
  local ok, err = check_options(options)
  if not ok then return nil, err end
  local body
  body, err = core.once_pack(message, "message")
  if not body then return nil, err end
  local timeout, others = options.timeout or TIMEOUT_MS, other_options(options)
  local envelope = values.envelope { op = "keyed", key = options.key, body = body, lifetime = options.key_lifetime,
    timeout = timeout < math.huge and timeout or RESEND_MS, origin = origins.current() }
  local deadline, pause = core.now() + envelope.timeout, FIRST_PAUSE_MS
  local doubt -- the error of an attempt that may have run
  repeat
    local answer
    answer, err = attempt(call, hub, target, envelope, timeout, others)
    if answer and answer.plain then
      return core.refuse("invalid_option", "key", NOT_DURABLE:format(values.id_of(target)))
    end
    if answer then return values.result(answer.outcome) end
    ---@cast err -nil
    if doubt and err.code == "timeout" then break end
    if not RESENT[err.code] then return nil, doubt or err end
    doubt = IN_DOUBT[err.code] and err or doubt
    -- A child without exactly_once ends with its keys, so a resend must not start it again.
    if doubt and type(target) == "table" and not target.exactly_once then target = target.id end
    core.sleep(math.max(0, math.min(pause, deadline - core.now())))
    pause, timeout = math.min(2 * pause, MOST_PAUSE_MS), deadline - core.now()
  until timeout <= 0
  local late = core.error("timeout", ("no outcome after %s; call again with the same key"):format((doubt or err).code))
  if not doubt and err.code == "partitioned" then late.waiting = "partitioned" end -- no attempt was delivered
  return nil, late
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
      core.sleep(MOST_PAUSE_MS)
    until core.now() > deadline
  end)
end

return caller
