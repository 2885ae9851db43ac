-- Callbacks may be tables with `__call`, such as the spies of busted.
local callable = {}

--- True for a function, and for a table that can be called.
---@param value any
---@return boolean
function callable.is(value)
  if type(value) ~= "table" then return type(value) == "function" end
  local metatable = debug.getmetatable(value)
  return metatable ~= nil and rawget(metatable, "__call") ~= nil
end

--- For code that inspects its callback: a callable table becomes a function. Any other value stays as it is.
---@param value any
---@return any
function callable.to_function(value)
  if type(value) ~= "table" or not callable.is(value) then return value end
  return function(...) return value(...) end
end

return callable
