-- What goes wrong in a run, and how several failures are recognised as one cause.
local core = require "phub.core"
local program = require "phub.internal.program"

local problems = {}

---@class phub.simulation.problem
---@field kind string
---@field text string  begins with the place, if that is known
---@field cause string
---@field invented? string  the service whose answer was invented before
---@field step_count? integer  the steps that had begun
---@field is_after_edge? boolean  one of them had an edge value

local PLACE = "^[^:]+:%d+"
local MAX_BYTES = 500
local HAS_VARYING_PLACE = { circular = true, endless = true }

--- "PLACE: SUBJECT: TEXT", with the first line of a text that may name the place itself.
---@param place? string
---@param subject string
---@param text string
---@return string
function problems.describe(place, subject, text)
  text = text:match "[^\n]*"
  if not place then return ("%s: %s"):format(subject, text) end
  local first, last = text:find(place .. ": ", 1, true)
  if first then text = text:sub(1, first - 1) .. text:sub(last + 1) end
  return ("%s: %s: %s"):format(place, subject, text)
end

--- Nodes name files without their directories. This gives the place at the beginning of a text its path.
---@param text string
---@param files { app: string, rules: string? }
---@return string
function problems.locate(text, files)
  local name = text:match "^([^:]+):%d+"
  if not name then return text end
  local is_rules = files.rules and files.rules:match "[^/]*$" == name
  local directory = (is_rules and files.rules or files.app):match "^.*/"
  return directory and core.real_path(directory .. name) and directory .. text or text
end

--- Calls a function of the rules file.
---@param subject string
---@param rule function
---@return string? failure  if it raises or returns false
---@return any ...  its results
function problems.try(subject, rule, ...)
  local function explain(err)
    local file = debug.getinfo(rule, "S").short_src:gsub("%p", "%%%0")
    local place = debug.traceback():match("\t(" .. file .. ":%d+)") or program.place_of(rule)
    return problems.describe(place, subject, core.text(type(err) == "table" and err.message or err))
  end
  local ok, result, detail = xpcall(rule, explain, ...)
  if not ok then return tostring(result) end
  if result == false then return explain "it returns false" end
  return nil, result, detail
end

---@param kind string
---@param text string
---@return phub.simulation.problem
function problems.new(kind, text)
  text = text:match "[^\n]*":sub(1, MAX_BYTES):gsub(": 0x%x+", "")
  if text:find "is not simulated" then
    kind = "effect"
    text = text:match "^.-is not simulated"
  elseif text:find "circular_call: " then -- a consequence of the cycle
    kind = "circular"
  end
  local where = HAS_VARYING_PLACE[kind] and "" or " at " .. (text:match(PLACE) or text:match "^[^:]*")
  return { kind = kind, text = text, cause = kind .. where }
end

return problems
