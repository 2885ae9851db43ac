-- Names the standard libraries that a host has not opened, or has removed from the globals. This module uses none itself.
local missing
for _, name in ipairs { "coroutine", "debug", "math", "os", "package", "string", "table", "utf8" } do
  local is_there = type(_ENV[name]) == "table"
  if name == "string" then is_there = is_there or getmetatable "" ~= nil end -- processes and hubs use only its methods
  if not is_there then missing = missing and missing .. ", " .. name or name end
end
if missing then
  error("phub needs Lua's standard libraries, and these are missing from the globals: " .. missing ..
    ". Open them with luaL_openlibs, and give untrusted scripts an _ENV of their own", 0)
end

-- Processes, hubs and nodes work without these, so a host may lack them.
for _, name in ipairs { "io", "string" } do
  if type(_ENV[name]) ~= "table" then
    local message = "the standard library " .. name .. " is missing from the globals, so parts of phub will fail"
    require "phub.core".log("warn", message)
  end
end
