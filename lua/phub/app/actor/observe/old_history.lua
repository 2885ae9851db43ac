-- The node's side of `phub state migrate` for the history of a type that no longer has that option.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local history = require "phub.app.actor.observe.history"
local hub_states = require "phub.hub.states"
local messages = require "phub.app.actor.base.messages"
local registry = require "phub.app.actor.base.registry"

---@param type_name string
---@return boolean
local function lacks_history(type_name)
  local def = registry.get(type_name)
  return def ~= nil and not def.history
end

-- Entries come with an incarnation. Most actors have none, and then their rows need not be read.
---@param id string
---@param ms number
---@return boolean?, phub.error?
local function has_entries(id, ms)
  local packed, err = hub_states.read_one(registry.HUB, id, ms, "bare")
  if packed and not core.state_incarnation(packed) then return false end
  if packed or err and err.code == "not_found" then return history.is_stored(id, ms) end
  return nil, err
end

--- Wakes the actor only if it stores entries.
---@param id string
---@param ms number
---@return boolean? has_changed
---@return phub.error?
local function drop(id, ms)
  local is_stored, err = has_entries(id, ms)
  if not is_stored then return is_stored, err end
  err = select(2, core.hub_call(registry.HUB, id, messages.DROP_HISTORY, ms))
  if err then return nil, err end
  is_stored, err = history.is_stored(id, ms)
  if err then return nil, err end
  if is_stored then return nil, core.error("not_migrated", "the actor runs on a node that has the option history") end
  return true
end

ask.handle("lacks_history", function(_, ...) return lacks_history(...) end)
ask.handle("drop_history", function(_, ...) return drop(...) end)
