-- References to actors, such as Wallet("ann"). A reference has no string keys, so every name is free for methods.
local actor_names = require "phub.internal.actor_names"
local ambiguities = require "phub.app.actor.state.ambiguities"
local calls = require "phub.app.actor.calls"
local context = require "phub.app.actor.base.context"
local hub = require "phub.app.actor.base.hub"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local schema = require "phub.internal.schema"

local reference = {}

local NAME = "phub.actor.reference"
local SPEC, OPTIONS = 1, 2
local NO_OPTIONS = {}
local RULES = {
  timeout = schema.ms, key = schema.string(255), key_lifetime = schema.ms, cast = schema.boolean,
  caller = schema.string(100),
}

---@return any
local function check_name(def, name)
  return actor_names.parse(name) or
    mistakes.raise("the name of an actor of type %s must be %s, got %s", def.name, actor_names.RULE,
      schema.describe(name))
end

local function check_options(def, options)
  mistakes.check_options(def.name, options, RULES)
  local timeout, key, key_lifetime, cast = options.timeout, options.key, options.key_lifetime, options.cast
  if cast and key then mistakes.raise("%s: a cast cannot have a key: leave out the option cast", def.name) end
  if (key or timeout and timeout ~= math.huge) and context.current() then
    mistakes.raise("%s: a call from a method takes effect once, and waits for its outcome: leave out the option %s",
      def.name, key and "key" or "timeout")
  end
  return { timeout = timeout, key = key, key_lifetime = key_lifetime, cast = cast, caller = options.caller }
end

--- Raises if a message has failed because the program has not started its actors.
---@param id string
---@param err phub.error
function reference.check_started(id, err)
  if err.code ~= "not_alive" or hub.has_started then return end
  mistakes.raise("%s cannot be called yet: call actor.start first, or run this file with phub serve", id)
end

-- Methods rarely test the result of a cast, and must not commit without it.
local function check_failure(ref, method, err)
  reference.check_started(ref[SPEC].id, err)
  if ref[OPTIONS].cast and context.current() then
    mistakes.raise("the cast of %s to %s cannot be sent: %s", method, ref[SPEC].id, err.message)
  end
end

local function new_stub(def, metatable, method)
  return function(ref, ...)
    if getmetatable(ref) ~= metatable then
      mistakes.raise("call the method %s with a colon: write :%s(...) instead of .%s(...)", method, method, method)
    end
    local message = messages.new(method, ...)
    if ref[OPTIONS].caller then message.caller = ref[OPTIONS].caller end
    local result, err = calls.send(def, ref[SPEC], message, ref[OPTIONS])
    if not err then return result end
    check_failure(ref, method, err)
    ambiguities.note_failed_call(err)
    return nil, err
  end
end

---@param value any
---@return boolean
function reference.is(value)
  local metatable = getmetatable(value)
  return type(metatable) == "table" and metatable.__name == NAME
end

---@param ref table
---@return phub.actor.definition
---@return phub.hub_child_spec
---@return phub.actor.call_options
function reference.parts(ref) return getmetatable(ref).def, ref[SPEC], ref[OPTIONS] end

--- The function that makes the references of a type.
---@param def phub.actor.definition
---@return fun(name: string|integer, options?: phub.actor.call_options): table
function reference.maker(def)
  local metatable = { __name = NAME, def = def, __tostring = function(ref) return ref[SPEC].id end }
  metatable.__index = setmetatable({}, { __index = function(stubs, method)
    if not def.methods[method] then mistakes.raise("%s", mistakes.no_method(def, method)) end
    stubs[method] = new_stub(def, metatable, method)
    return stubs[method]
  end })
  function metatable.__newindex(ref, key)
    mistakes.raise("%s is a reference: only a method of the actor can set %s", ref[SPEC].id, schema.show(key))
  end
  local recent = setmetatable({}, { __mode = "v" }) -- references without options, which cannot change
  return function(name, options)
    local ref = recent[name] or setmetatable({ calls.spec(def, check_name(def, name)), NO_OPTIONS }, metatable)
    recent[name] = ref
    return options == nil and ref or setmetatable({ ref[SPEC], check_options(def, options) }, metatable)
  end
end

return reference
