-- Reads the committed states of actors, and announces their changes.
local core = require "phub.core"
local registry = require "phub.actor.registry"

local states = {}

local TOPIC_BYTES = 255

-- Actors with very long names may share a topic, which only causes a needless read.
local function topic_of(id) return ("phub.actor " .. id):sub(1, TOPIC_BYTES) end

--- The topic that gets `true` after each change of the actor's state, and when a new instance has loaded that state.
---@param def phub.actor.definition
---@param name string|integer
---@return string
function states.topic(def, name) return topic_of(registry.id(def, name)) end

--- Publishes that notice for the calling actor.
---@param instance { topic: string? }  remembers the topic
function states.announce(instance)
  instance.topic = instance.topic or topic_of(select(2, core.once_child()))
  core.publish(instance.topic, true)
end

--- Makes `self` of a saved state. Raises if the state is no table.
---@param def phub.actor.definition
---@param state any
---@return table
function states.adopt(def, state)
  if type(state) ~= "table" then error("the state of an actor must be a table, and is a " .. type(state), 0) end
  return setmetatable(state, def.metatable)
end

local function migrate(def, state, version)
  if version == def.state_version then return states.adopt(def, state) end
  if not def.migrate_state then error("the type has no migrate_state", 0) end
  local migrated, reason = def.migrate_state(state, version)
  if not migrated and reason ~= nil then error(reason, 0) end
  return states.adopt(def, migrated == nil and state or migrated)
end

--- The actor's committed state, in this node's version. Neither creates nor wakes the actor.
---@param def phub.actor.definition
---@param name string|integer
---@param timeout number
---@return table|false|nil state  false: the actor does not exist
---@return phub.error? err  `newer_state`, `bad_state`, or why the state cannot be reached
function states.read(def, name, timeout)
  local entry, saved
  local _, err = require "phub.hub.states".read(registry.HUB, { registry.id(def, name) }, timeout,
    function(entries) entry = entries[1] end)
  err = err or entry.err
  if err and (err.code == "no_child" or err.code == "not_found") then
    if not core.once_is_stopping(registry.HUB) then return false end
    err = core.error("not_alive", "the hub of actors is stopping")
  end
  if not err then saved, err = core.state_unpack(entry.packed) end
  if not saved then return nil, err end
  if saved.state == nil then return false end
  if saved.version > def.state_version then
    return nil, core.error("newer_state", ("the state has version %d, which needs newer code"):format(saved.version))
  end
  local ok, state = pcall(migrate, def, saved.state, saved.version)
  if ok then return state end
  return nil, core.error("bad_state", ("a state of version %d is unusable: %s"):format(saved.version, core.text(state)))
end

return states
