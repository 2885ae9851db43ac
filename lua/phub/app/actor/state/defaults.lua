-- A type's option `defaults`: fields that are filled in wherever they are nil.
local core = require "phub.core"

local defaults = {}

local next = core.unordered_next

--- Gives the state its own copy of each default that it lacks.
---@param values table  the option
---@param state table
---@return string?  one of those fields, unless all have become false
function defaults.fill(values, state)
  local filled
  for field, value in next, values do
    if rawget(state, field) == nil then
      rawset(state, field, (core.copy(value)))
      if value then filled = field end
    end
  end
  return filled
end

---@param values table  the option
---@param state table  as it is stored
---@return boolean
function defaults.is_complete(values, state)
  for field in next, values do
    if rawget(state, field) == nil then return false end
  end
  return true
end

return defaults
