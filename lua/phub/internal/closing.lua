-- A `<close>` variable for modules that must keep to the syntax of Lua 5.1 (see lua_version.lua).

--- Returns the results of fn(value, ...), and closes the value however that ends.
---@param value any
---@param fn function
---@param ... any
---@return any ...
return function(value, fn, ...)
  local _ <close> = value
  return fn(value, ...)
end
