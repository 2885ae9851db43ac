-- Starts a process that serves the whole node, whoever happens to need it first.
local core = require "phub.core"

--- In a method the spawn is no effect, and the process does not count as one that the method has spawned.
---@param fn function
---@param is_unheld? boolean  the process does not depend on the next commit of a durable server that starts it
---@return phub.pid
return function(fn, is_unheld)
  local is_intercepted = core.once_is_intercepted()
  core.once_intercept(false)
  local spawn = is_unheld and core.spawn_unheld or core.spawn
  local ok, pid, err = pcall(function() return spawn(fn) end) -- senders.lua looks at the caller of a spawn
  core.once_intercept(is_intercepted)
  if not (ok and pid) then error(err or pid, 0) end
  return pid
end
