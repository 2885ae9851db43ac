-- Tells the check's own refusals from the program's errors, also if the program catches or rewords them.
local core = require "phub.core"

local refusals = {}

---@type table<any, string>  by process
local latest = setmetatable({}, { __mode = "k" })

---@param message string
function refusals.raise(message)
  latest[core.self() or refusals] = message
  error(message, 0)
end

--- Like xpcall with one result, but also returns the last refusal during the call.
---@param fn function
---@param handler function
---@return boolean ok
---@return any result
---@return string? refusal
function refusals.watch(fn, handler, ...)
  local process = core.self() or refusals
  latest[process] = nil
  local ok, result = xpcall(fn, handler, ...)
  return ok, result, latest[process]
end

return refusals
