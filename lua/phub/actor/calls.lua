-- Sends calls and casts to actors.
local core = require "phub.core"
local fence = require "phub.actor.tasks.fence"
local messages = require "phub.actor.base.messages"
local notes = require "phub.once.replay.notes"
local origins = require "phub.once.base.origins"
local readers = require "phub.actor.readers"
local registry = require "phub.actor.base.registry"

local calls = {}

---@class phub.actor.call_options
---@field timeout? number  ms, default 5000
---@field key? string  an idempotency key
---@field key_lifetime? number  ms, default 24 hours
---@field caller? string  what actor.caller() returns in the method
---@field cast? boolean  do not wait for the method

--- Gets a function that sends the call, followed by that function's arguments.
---@alias phub.actor.guard fun(send: function, def: phub.actor.definition, spec: phub.hub_child_spec, message: phub.actor.message, options: phub.actor.call_options): any, phub.error?

local hub_call, hub_cast = core.hub_call, core.hub_cast
local guards = {} ---@type table<phub.pid, phub.actor.guard>

---@param def phub.actor.definition
---@param name string|integer
---@return phub.hub_child_spec
function calls.spec(def, name)
  return { id = registry.id(def, name), start = def.start, restart = "transient", durable = true, exactly_once = true,
    sleep_after = def.sleep_after }
end

---@param def phub.actor.definition
---@param spec phub.hub_child_spec
---@param message phub.actor.message
---@param options phub.actor.call_options
---@return any
---@return phub.error?
local function call(def, spec, message, options)
  local keyed = options.key and { key = options.key, key_lifetime = options.key_lifetime, timeout = options.timeout }
  local job = fence.job_for(def, spec.id)
  local reply, err
  if job then
    reply, err = fence.call(job, message, keyed or options.timeout)
  elseif def.readers and def.readers[message[1]] and not notes.is_journalled() then
    message.origin = origins.current()
    reply, err = readers.call(def, spec.id, message, options.timeout)
  else
    if not keyed then message.origin = origins.entered() end
    reply, err = hub_call(registry.HUB, spec, message, keyed or options.timeout)
  end
  if not reply then return nil, err end
  if reply.reason ~= nil then return nil, messages.refusal(def, message[1], reply) end
  return reply[1]
end

---@param def phub.actor.definition
---@param spec phub.hub_child_spec
---@param message phub.actor.message
---@param options phub.actor.call_options
---@return any
---@return phub.error?
function calls.send(def, spec, message, options)
  if options.cast then
    local job = fence.job_for(def, spec.id)
    if job then return fence.cast(job, message) end
    message.origin = origins.entered()
    return hub_cast(registry.HUB, spec, message)
  end
  local guard = core.unordered_next(guards) and guards[core.self()]
  if guard then return guard(call, def, spec, message, options) end
  return call(def, spec, message, options)
end

--- Has the calls of a process pass through `guard`, until it is set to nil. The gateway applies its limits this way.
---@param pid phub.pid
---@param guard? phub.actor.guard
function calls.set_guard(pid, guard) guards[pid] = guard end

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
  local reply, err = hub_call(registry.HUB, registry.id(def, name), messages.PING, timeout)
  return reply and true, err
end

return calls
