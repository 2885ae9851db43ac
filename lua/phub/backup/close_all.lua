-- Any number of to-be-closed values in one variable. They are closed in reverse order.

---@class phub.backup.resources
local Resources = {}
Resources.__index = Resources

---@generic T
---@param value T
---@return T
function Resources:add(value)
  table.insert(self, value)
  return value
end

function Resources:__close()
  while self[1] do
    local _ <close> = table.remove(self)
  end
end

---@return phub.backup.resources
return function() return setmetatable({}, Resources) end
