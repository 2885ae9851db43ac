-- What a loss beyond the promise can have touched: the children that the nodes name, and the events that use them.
--
-- An accepted loss excuses those actors and their earlier events. A lost task or other hidden child excuses the earlier
-- events that may have one, since its id does not show its owner. If the nodes cannot name all children, as after the
-- loss of a majority, all earlier events are excused. One disk always stays good.
local losses = {}

---@class year.loss
---@field ids table<string, true>
---@field is_total? boolean  the nodes cannot name all children

---@class year.symptom  something wrong that only a loss can explain
---@field text string
---@field id? string  the actor that has lost a write
---@field event? year.event  or else the event that has gone wrong

local function survey() return require "phub.inspect.verification".all().storages end

--- Adds what the nodes report at present.
---@param event year.event
---@param loss year.loss
function losses.collect(event, loss)
  for _, storage in ipairs(assert(event:request(1, survey))) do
    if storage.unaccepted_losses > #storage.lost_children then loss.is_total = true end
    for _, id in ipairs(storage.lost_children) do loss.ids[id] = true end
  end
end

--- The number of the event that an actor belongs to, unless events share the actor.
---@param id string
---@return number?
function losses.event_of(id)
  local is_shared = id:find "^account:" or id:find "^wallet:" or id:find "^_"
  return not is_shared and tonumber(id:match ":%D*(%d+)") or nil
end

---@param loss year.loss
---@param id string
function losses.has_actor(loss, id) return loss.is_total or loss.ids[id] or false end

--- The id of a task or of another hidden child does not show whose it was.
---@param loss year.loss
---@param event year.event
function losses.has_touched(loss, event)
  local may_use_hidden = not (event.entry and event.entry.has_only_actors)
  for id in pairs(loss.ids) do
    local is_used = event.actors[id] or event.called[id] or losses.event_of(id) == event.number
    if is_used or may_use_hidden and id:find "^_" then return true end
  end
  return loss.is_total or false
end

---@param loss year.loss
---@param symptom year.symptom
function losses.explains(loss, symptom)
  if symptom.id then return losses.has_actor(loss, symptom.id) end
  return losses.has_touched(loss, symptom.event)
end

---@param loss year.loss
---@return string
function losses.describe(loss)
  local ids = {}
  for id in pairs(loss.ids) do table.insert(ids, id) end
  table.sort(ids)
  return loss.is_total and "any child" or "{ " .. table.concat(ids, ", ") .. " }"
end

return losses
