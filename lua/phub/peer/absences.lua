-- The latest nodes that have gone and not come back, so that operators can tell a crash from a graceful stop.
local absences = {}

local KEPT = 64

---@class phub.peer.absence
---@field name string
---@field is_meant boolean  the node has stopped gracefully, or an operator has forgotten it

---@type phub.peer.absence[]  the newest first
local list = {}

---@param name string
---@return phub.peer.absence?
---@return integer? position
function absences.find(name)
  for position, absence in ipairs(list) do
    if absence.name == name then return absence, position end
  end
end

---@param name string
function absences.remove(name)
  local _, position = absences.find(name)
  if position then table.remove(list, position) end
end

---@param name string
---@param is_meant boolean
function absences.add(name, is_meant)
  absences.remove(name)
  table.insert(list, 1, { name = name, is_meant = is_meant })
  list[KEPT + 1] = nil
end

return absences
