-- Errors as phub hands them out: tables { code =, message =, ... } that print as one line and keep
-- that when they are copied or sent.
local core = require "phub.core"

-- phub's own code is preempted only where it waits.
core.own(debug.getinfo(1, "S").source:match "^(.*/)internal/error%.lua$")

---@class phub.error
---@field code string  documented with each function
---@field message string
---@field key? string  the option that is wrong
---@field index? integer  the position of the entry that is wrong
---@field waiting? "backoff"|"blocked"|"labels"|"moving"|"node_down"|"partitioned"|"state"|"asleep"  why a child does not run (code "timeout")
---@field reason? any  why a process ended (code "exit"), or a child last failed (waiting = "backoff", "state")
---@field id? string  `ruined`: the child whose copies are all damaged
---@field details? any  of a refusal (code "refused"), which also has a `reason`
---@field forwarded? true  the server has handled the call, and has passed this error on with gen_server.refusing
---@field rolled_back? true  `exit` from an exactly_once child: the callback has failed, and has had no effect
---@field suspended? true  `exit` from an exactly_once child: the callback has failed, and may complete later
---@field limit? "max_key_memory"|"outbox"  `busy`: the limit that has refused the call
---@field sqlstate? string  `sql`: the code of PostgreSQL
---@field constraint? string  `sql`: the one that was violated
---@field needs_spec? true  `no_child`: the child was stopped, and only a spec with exactly_once starts the next one yet
local Error = {}
Error.__index = Error
Error.__name = "phub.error"

-- What raises errors, and where that happened: a traceback.
local raisers = {
  [assert] = function() return debug.traceback("", 5) end,
  [error] = function() return debug.traceback("", 5) end,
  [core.run] = core.run_trace,
}

-- The line of an error that ends the program, as Lua puts it before texts: `lua` asks for the text of other errors while
-- they are raised.
local function place()
  local asks, raises = debug.getinfo(3, "Sf"), debug.getinfo(4, "f")
  local is_lua = asks and asks.what == "C" and asks.func ~= tostring -- that is a message handler of the user's
  local trace = is_lua and raises and raisers[raises.func]
  local line = trace and (trace() or ""):match "\n\t([^\n]-:%d+): in "
  return line and line .. ": " or ""
end

function Error:__tostring()
  local text = ("%s: %s"):format(tostring(self.code), tostring(self.message))
  if self.reason ~= nil then text = ("%s (%s)"):format(text, core.text(self.reason)) end
  return place() .. text:gsub("%s*[\r\n]%s*", " ")
end

core.object(1, Error)
require "phub.internal.advice"

local err = {}

--- A new error.
---@param code string
---@param message string
---@param fields? table  further fields
---@return phub.error
function err.new(code, message, fields)
  local e = core.error(code, message)
  for k, v in pairs(fields or {}) do e[k] = v end
  return e
end

--- Is it an error of phub's?
---@param value any
---@return boolean
function err.is(value)
  return getmetatable(value) == Error
end

return err
