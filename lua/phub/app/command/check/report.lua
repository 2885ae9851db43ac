-- Prints the result of a check.
local findings = require "phub.app.command.check.findings"
local json = require "phub.inspect.json"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

local report = {}

---@class phub.check.report  as --json prints it
---@field ok boolean
---@field time string  of the backup
---@field missing? phub.backup.gap[]  if that is incomplete
---@field unchecked_hubs string[]  all others that are known
---@field checked table<string, integer>
---@field errors phub.check.finding[]
---@field warnings phub.check.finding[]
---@field unchecked phub.check.finding[]
---@field notes phub.check.finding[]
---@field environment table<string, boolean>  the variables that the program has read, and whether each is set

local LISTS = { error = "errors", warning = "warnings", unchecked = "unchecked", note = "notes" }
local THINGS = { "states", "rows", "views", "timers", "schedules", "casts", "tasks", "journals" }

---@param found phub.check.findings
---@param time integer  of the backup, in seconds since 1970
---@param variables table<string, boolean>
---@param given { strict?: true, values?: true }
---@return phub.check.report
function report.new(found, time, variables, given)
  ---@type table
  local result = { time = timestamp.utc(time * 1000), checked = found.checked, environment = variables }
  json.object(variables)
  for severity, name in pairs(LISTS) do
    local list = found:list(severity)
    result[name] = list
    for _, finding in ipairs(list) do
      if not given.values then finding.detail = nil end
    end
  end
  local fails_strictly = given.strict and result.warnings[1]
  result.ok = not result.errors[1] and not fails_strictly
  return result
end

local function line(format, ...) out.line(out.plain(format:format(...))) end

---@param count integer
---@param plural string
---@return string
local function counted(count, plural) return ("%d %s"):format(count, count == 1 and plural:sub(1, -2) or plural) end

---@param finding phub.check.finding
local function show_finding(finding)
  line("%s: %s: %s%s", finding.place, finding.severity, finding.type and finding.type .. ": " or "", finding.text)
  if finding.id then line("  %s, as in %s", counted(finding.count, "cases"), finding.id) end
  if finding.detail then line("  %s", finding.detail) end
  line("  %s", finding.advice)
end

---@param variables table<string, boolean>
local function show_environment(variables)
  local list = {}
  for name, is_set in pairs(variables) do table.insert(list, is_set and name or name .. " (not set)") end
  table.sort(list)
  if list[1] then line("Variables that need the values of production: %s.", table.concat(list, ", ")) end
end

---@param result phub.check.report
function report.show(result)
  for _, severity in ipairs(findings.SEVERITIES) do
    for _, finding in ipairs(result[LISTS[severity]]) do show_finding(finding) end
  end
  local counts = {}
  for i, things in ipairs(THINGS) do counts[i] = counted(result.checked[things], things) end
  line("Checked as of %s: %s.", result.time, table.concat(counts, ", "))
  line "Not checked: methods that have not begun, and code beyond the end of a journal."
  for _, hub in ipairs(result.unchecked_hubs) do line("Not checked: the saved states of hub %s.", hub) end
  show_environment(result.environment)
  line("%s, %s", counted(#result.errors, "errors"), counted(#result.warnings, "warnings"))
end

return report
