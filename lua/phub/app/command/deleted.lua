-- Only its saved state shows that an actor is deleted.
local core = require "phub.core"

local ENDED = "E" -- the record of a child that stays only for its keys or messages

---@param hub string
---@param packed string  a saved state
---@return boolean
return function(hub, packed)
  if hub ~= "actors" then return false end
  return core.state_record(packed, ENDED) and true or false
end
