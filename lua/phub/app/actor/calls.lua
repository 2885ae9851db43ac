-- Sends calls and casts to actors.
local core = require "phub.core"
local fence = require "phub.app.actor.tasks.fence"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local readers = require "phub.app.actor.readers"
local registry = require "phub.app.actor.base.registry"

local calls = {}

---@class phub.actor.call_options
---@field timeout? number  ms, default 5000
---@field key? string  an idempotency key
---@field key_lifetime? number  ms, default 24 hours
---@field caller? string  what actor.caller() returns in the method
---@field cast? boolean  do not wait for the method

---@class phub.actor.send_options : phub.actor.call_options, phub.actor.read_limit  what phub's own callers may add
---@field origin? phub.once.origin  by default that of the calling code
---@field ttl? number  ms. A call that waits for longer on a busy node is dropped: `timeout` with waiting = "overload"

--- Gets a function that sends the call or the cast, followed by that function's arguments. A process gets its guard
--- from once.enter_origin. The gateway applies its limits this way.
---@alias phub.actor.guard fun(send: function, def: phub.actor.definition, spec: phub.hub_child_spec, message: phub.actor.message, options: phub.actor.call_options): any, phub.error?

local HUB = registry.HUB
local hub_call, hub_cast = core.hub_call, core.hub_cast

--- The result is shared, and must not be changed.
---@param def phub.actor.definition
---@param name string|integer
---@return phub.hub_child_spec
function calls.spec(def, name)
  local spec = def.specs[name]
  if spec then return spec end
  spec = { id = registry.id(def, name), start = def.start, restart = "transient", durable = true, exactly_once = true,
    sleep_after = def.sleep_after }
  def.specs[name] = spec
  return spec
end

local function hub_options(options)
  if not options.key then return options.timeout end
  return { key = options.key, key_lifetime = options.key_lifetime, timeout = options.timeout }
end
calls.hub_options = hub_options

---@return phub.actor.reply?
---@return phub.error?
local function transmit(def, spec, message, options)
  if core.once_is_intercepted() then
    local job = fence.job_for(def, spec.id)
    if job then return fence.call(job, message, hub_options(options)) end
    if once.is_journalled() then return hub_call(HUB, spec, message, hub_options(options)) end
  end
  local plan = def.plans[message[1]]
  if plan and plan.is_reader then
    message.origin = options.origin or once.origin()
    return readers.call(def, spec.id, message, options.timeout, options.asker and options)
  end
  if options.key then return once.call_with_key(hub_call, HUB, spec, message, options) end
  message.origin = options.origin or once.entered_origin()
  message.ttl = options.ttl
  return hub_call(HUB, spec, message, options.timeout)
end

--- The path of every call. The result may be nil or false, so test the error.
---@param def phub.actor.definition
---@param spec phub.hub_child_spec
---@param message phub.actor.message
---@param options phub.actor.send_options|phub.actor.call_options  that are valid
---@return any
---@return phub.error?
---@return true? is_json  only for a message with `takes_json`
function calls.call(def, spec, message, options)
  local reply, err = transmit(def, spec, message, options)
  if not reply then return nil, err end
  if reply.reason ~= nil then return nil, messages.refusal(def, message[1], reply) end
  if reply.is_json then return reply[1], nil, true end
  return reply[1]
end

local function ask_for_receipt(hub, id, envelope, timeout)
  envelope.op = "recall"
  return hub_call(hub, id, envelope, timeout)
end

--- The outcome of an earlier call with this key and message, or the error `not_found`. Runs and creates nothing.
---@param def phub.actor.definition
---@param id string
---@param message phub.actor.message
---@param options phub.once.keyed_options
---@return any
---@return phub.error?
function calls.recall(def, id, message, options)
  local reply, err = once.call_with_key(ask_for_receipt, HUB, id, message, options)
  if not reply then return nil, err end
  if reply.reason ~= nil then return nil, messages.refusal(def, message[1], reply) end
  return reply[1]
end

local function cast(def, spec, message)
  local job = fence.job_for(def, spec.id)
  if job then return fence.cast(job, message) end
  message.origin = once.entered_origin()
  return hub_cast(HUB, spec, message)
end

local function send(def, spec, message, options)
  if options.cast then return cast(def, spec, message) end
  if options.key then
    local ok, err = once.check_key_options(options)
    if not ok then return nil, err end
  end
  return calls.call(def, spec, message, options)
end

--- Sends a program's call or cast, through the guard of its process.
---@param def phub.actor.definition
---@param spec phub.hub_child_spec
---@param message phub.actor.message
---@param options phub.actor.call_options
---@return any
---@return phub.error?
function calls.send(def, spec, message, options)
  local context = once.context()
  if context and context.guard then return context.guard(send, def, spec, message, options) end
  return send(def, spec, message, options)
end

--- Calls a method whose name and arguments the caller has checked. The result may be nil or false, so test the error.
---@param def phub.actor.definition
---@param name string|integer
---@param method string
---@param args { n: integer, [integer]: any }
---@param options phub.actor.call_options
---@return any
---@return phub.error?
function calls.invoke(def, name, method, args, options)
  local message = messages.new(method, table.unpack(args, 1, args.n))
  message.caller = options.caller
  return calls.send(def, calls.spec(def, name), message, options)
end

--- Waits until the actor has handled the earlier calls. Runs no method, and creates no actor.
---@param def phub.actor.definition
---@param name string|integer
---@param timeout number
---@return true?
---@return phub.error?
function calls.ping(def, name, timeout)
  local reply, err = hub_call(HUB, registry.id(def, name), messages.PING, timeout)
  return reply and true, err
end

return calls
