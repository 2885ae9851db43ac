-- The node's side of `phub state migrate` for defaults. Any message makes an actor store them.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local defaults = require "phub.app.actor.state.defaults"
local messages = require "phub.app.actor.base.messages"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

---@param type_name string
---@return boolean
local function has_defaults(type_name)
  local def = registry.get(type_name)
  return def ~= nil and def.defaults ~= nil
end

---@param def phub.actor.definition
---@param name string
---@param ms number
---@return boolean?, phub.error?
local function lacks_defaults(def, name, ms)
  local packed, err = states.fetch(def, name, ms)
  if not packed then return packed, err end
  local saved, problem = core.state_unpack(packed)
  if not saved then return nil, problem end
  return type(saved.state) == "table" and not defaults.is_complete(def.defaults, saved.state)
end

--- Wakes the actor only if its stored state lacks a default.
---@param type_name string  of a type with defaults
---@param name string
---@param ms number
---@return boolean? has_changed
---@return phub.error?
local function store(type_name, name, ms)
  local def = assert(registry.get(type_name))
  local is_lacking, err = lacks_defaults(def, name, ms)
  if not is_lacking then return is_lacking, err end
  err = select(2, core.hub_call(registry.HUB, registry.id(def, name), messages.PING, ms))
  if err then return nil, err end
  is_lacking, err = lacks_defaults(def, name, ms)
  if err then return nil, err end
  if is_lacking then return nil, core.error("not_migrated", "the actor runs on a node with other defaults") end
  return true
end

ask.handle("has_defaults", function(_, ...) return has_defaults(...) end)
ask.handle("store_defaults", function(_, ...) return store(...) end)

return { store = store }
