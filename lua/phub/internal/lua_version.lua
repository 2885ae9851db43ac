-- Refuses a Lua that phub does not support. Each module that programs load requires this one first. Both must keep to
-- the syntax of Lua 5.1, or that Lua would report a syntax error instead.
if _VERSION ~= "Lua 5.4" and _VERSION ~= "Lua 5.5" then
  error("phub needs Lua 5.4 or 5.5, and this is " .. _VERSION .. ": run lua5.4, or busted --lua=lua5.4", 0)
end
