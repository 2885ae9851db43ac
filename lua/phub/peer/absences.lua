-- The latest nodes that have gone, so that operators can tell a crash from a graceful stop.
local core = require "phub.core"

local absences = {}

local KEPT = 64

---@class phub.peer.absence  times are in ms since 1970
---@field name string
---@field time integer
---@field is_meant boolean  the node has stopped gracefully, or an operator has forgotten it
---@field back_at? integer

---@type phub.peer.absence[]  the newest first
absences.list = {}

---@param name string
---@param is_meant boolean
function absences.add(name, is_meant)
  table.insert(absences.list, 1, { name = name, time = core.wall(), is_meant = is_meant })
  absences.list[KEPT + 1] = nil
end

---@param name string
function absences.note_return(name)
  for _, absence in ipairs(absences.list) do
    if absence.name == name then absence.back_at = absence.back_at or core.wall() end
  end
end

--- The last absence of a node that has not come back.
---@param name string
---@return phub.peer.absence?
function absences.find(name)
  for _, absence in ipairs(absences.list) do
    if absence.name == name and not absence.back_at then return absence end
  end
end

return absences
