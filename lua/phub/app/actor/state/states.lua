-- Reads the committed states of actors.
local added_fields = require "phub.app.actor.base.added_fields"
local core = require "phub.app.core"
local defaults = require "phub.app.actor.state.defaults"
local hub_states = require "phub.hub.states"
local in_use = require "phub.app.in_use"
local migration = require "phub.app.actor.state.migration"
local notices = require "phub.app.actor.state.notices"
local registry = require "phub.app.actor.base.registry"

local states = {}

--- The topic that gets a notice after each change of the actor's state.
---@param def phub.actor.definition
---@param name string|integer
---@return string
function states.topic(def, name) return notices.topic(registry.id(def, name)) end

--- Makes `self` of a saved state. Raises if the state is no table.
---@param def phub.actor.definition
---@param state any
---@return table
function states.adopt(def, state)
  if type(state) ~= "table" then error("the state of an actor must be a table, and is a " .. type(state), 0) end
  if def.defaults then defaults.fill(def.defaults, state) end
  return setmetatable(state, def.metatable)
end

--- Makes `self` of a saved state of this version or a lower one, for reading. Raises if the migration fails.
---@param def phub.actor.definition
---@param name string|integer
---@param state any
---@param version integer
---@param cancelled? table<string, true>  gets the names of the timers that the migration cancels
---@return table
function states.migrate(def, name, state, version, cancelled)
  if version == def.state_version then return states.adopt(def, state) end
  if not def.migrate_state then error("the type has no migrate_state", 0) end
  local migrated, reason = migration.run(def, tostring(name), state, version, true, cancelled)
  if not migrated and reason ~= nil then error(reason, 0) end
  if migrated == nil then migrated = state end
  added_fields.fill(def, migrated, version)
  return states.adopt(def, migrated)
end

--- The actor's committed state, as it is saved, without its timers. Neither creates nor wakes the actor.
---@param def phub.actor.definition
---@param name string|integer
---@param timeout number
---@return string|false|nil packed  false: the actor does not exist
---@return phub.error? err  why the state cannot be reached
function states.fetch(def, name, timeout)
  local packed, err = hub_states.read_one(registry.HUB, registry.id(def, name), timeout, "bare")
  if not err then return packed end
  if err.code ~= "no_child" and err.code ~= "not_found" then return nil, err end
  return false
end

--- Makes `self` of the result of `fetch`, in this node's version.
---@param def phub.actor.definition
---@param name string|integer
---@param packed string|false
---@param cancelled? table<string, true>  gets the names of the timers that the migration cancels
---@return table|false|nil state  false: the actor does not exist
---@return phub.error? err  `newer_state`, `bad_state`
function states.decode(def, name, packed, cancelled)
  if not packed then return false end
  local version, saved = core.state_value(packed)
  if not version then return nil, saved end
  if saved == nil then return false end
  if version > def.state_version then
    return nil, core.error("newer_state", ("the state has version %d, which needs newer code"):format(version))
  end
  local is_ready = version == def.state_version and type(saved) == "table" and not def.defaults
  if is_ready then return setmetatable(saved, def.metatable) end
  local ok, state = pcall(states.migrate, def, name, saved, version, cancelled)
  if ok then return state end
  return nil, core.error("bad_state", ("a state of version %d is unusable: %s"):format(version, core.text(state)))
end
in_use.decode_actor = states.decode

--- The actor's committed state: `fetch`, and then `decode`.
---@param def phub.actor.definition
---@param name string|integer
---@param timeout number
---@return table|false|nil state
---@return phub.error? err
function states.read(def, name, timeout)
  local packed, err = states.fetch(def, name, timeout)
  if packed == nil then return nil, err end
  local state, problem = states.decode(def, name, packed)
  return state, problem
end

return states
