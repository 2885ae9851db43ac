-- Reads the program's actors from a backup or a point, one at a time, without their idempotency keys and receipts.
local actor_ids = require "phub.app.command.base.actor_ids"
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local image = require "phub.app.actor.image"
local registry = require "phub.app.actor.base.registry"
local sources = require "phub.backup.client.source"
local users = require "phub.app.actor.presence.users"

local stored_actors = {}

--- Checks all files, and sorts the wanted actors.
---@param path string
---@param request phub.backup.request
---@param is_wanted fun(id: string, type_name: string): any
---@return phub.backup.sorted?
---@return string? problem
function stored_actors.open(path, request, is_wanted)
  function request.keeps(kind, id, key)
    local type_name = actor_ids.type_of(id)
    if not type_name or not is_wanted(id, type_name) then return false end
    if kind ~= entries.RECORD or not entries.is_once_record(key) then return true end
    return image.role_of((core.once_unpack(key))) ~= nil
  end
  request.hub = registry.HUB
  local source, problem = sources.read(path, request)
  if not source or source.hub == registry.HUB then return source, problem end
  source:__close()
  return nil, ("%s has no actors, because this is hub %s"):format(path, source.hub)
end

--- False for other children, and for an actor that is deleted or whose first method has not returned.
---@param child phub.backup.child
---@return boolean
local function is_existing_actor(child)
  if not child.state or not (child.spec or ""):find("phub.actor.types", 1, true) then return false end
  return select(2, core.state_value(child.state)) ~= nil
end

--- Iterates in the order of the ids' bytes. The iterator raises if a temporary file fails.
---@param source phub.backup.sorted
---@param activity? string  for the progress
---@return fun(): phub.backup.child?
function stored_actors.each(source, activity)
  local next_child = entries.children(source:batches(activity))
  return function()
    for child in next_child do
      if is_existing_actor(child) then return child end
    end
    return nil
  end
end

--- The name and the record of a timer that the program has set; nil for any other record.
---@param key string  packed
---@param value string  packed
---@return string?, table?
function stored_actors.timer_of(key, value)
  local name, record = entries.timer_of(key, value)
  if not name or users.is_timer(name) then return nil end
  return name, record
end

return stored_actors
