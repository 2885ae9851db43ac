-- What a thread of process.offload does with a call: `phub.process` has the function itself.
local callable = require "phub.internal.callable"
local core = require "phub.core"
require "phub.internal.error"

if core.file_notes_wanted() then require "phub.internal.file_notes".track() end

-- The message handler: an error as the reasons of processes have it.
local function describe(value)
  local travels = core.copy(value)
  if travels == nil then travels = tostring(select(2, pcall(tostring, value))) end
  return { "error", travels, debug.traceback("", 2):sub(2) }
end

local function raised(what, reason)
  local err = core.error("raised", what .. " has failed") -- printed with its reason, as all errors are
  err.reason = reason
  return nil, err
end

local function results(what, ok, ...)
  if ok then return ... end
  return raised(what, (...))
end

---@param module string
---@param name string  of a function of it
---@return any ...  the function's results, or `nil, err`
return function(module, name, ...)
  local ok, found = xpcall(require, describe, module)
  if not ok then
    local missing = ("module '%s' not found:"):format(module)
    local text = tostring(found[2])
    if text:sub(1, #missing) == missing then
      return nil, core.error("module_not_found", module .. ":" .. text:sub(#missing + 1))
    end
    return raised(module, found)
  end
  local fn = type(found) == "table" and found[name]
  if not callable.is(fn) then
    return nil, core.error("function_not_found", ("module '%s' has no function '%s'"):format(module, name))
  end
  return results(module .. "." .. name, xpcall(fn, describe, ...))
end
