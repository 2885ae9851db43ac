-- What a check has found, grouped by cause.
local core = require "phub.core"
local sources = require "phub.app.command.check.sources"

local findings = {}

---@alias phub.check.severity "error"|"warning"|"unchecked"|"note"

---@class phub.check.finding
---@field severity phub.check.severity
---@field kind string
---@field type? string  of actor
---@field place? string  "FILE:LINE"
---@field text string  without stored values
---@field advice string
---@field count? integer  of states, rows, timers, casts or runs
---@field id? string  of the first actor
---@field detail? any  the whole error for that actor, which may hold stored values

--- In the order of the report.
---@type phub.check.severity[]
findings.SEVERITIES = { "error", "warning", "unchecked", "note" }

---@class phub.check.findings
---@field main string  the program's file
---@field groups table<string, phub.check.finding>
---@field checked table<string, integer>  how many things of each kind were examined
---@field has_unreplayed? true  some journal was not replayed to its end
local Findings = {}
Findings.__index = Findings

---@param main string
---@return phub.check.findings
function findings.new(main)
  local checked = { states = 0, rows = 0, views = 0, timers = 0, schedules = 0, casts = 0, tasks = 0, journals = 0 }
  return setmetatable({ main = main, groups = {}, checked = checked }, Findings)
end

---@param things string  a key of `checked`
function Findings:tally(things) self.checked[things] = self.checked[things] + 1 end

--- Counts the finding for one actor. One without an id concerns only the code, and has no count.
---@param id string?
---@param finding phub.check.finding
---@param count? integer  of the actors, if `id` is only the first
function Findings:add(id, finding, count)
  local key = ("%s\n%s\n%s"):format(finding.type, finding.place, finding.text)
  local group = self.groups[key]
  if not group then
    group = finding
    group.id = id
    group.place = sources.place_in(finding.place) or finding.place or self.main .. ":1"
    if finding.detail ~= nil then group.detail = core.text(finding.detail) end
    self.groups[key] = group
  end
  if id then group.count = (group.count or 0) + (count or 1) end
end

---@param severity phub.check.severity
---@return phub.check.finding[]
function Findings:list(severity)
  local keys, list = {}, {}
  for key, group in pairs(self.groups) do
    if group.severity == severity then table.insert(keys, key) end
  end
  table.sort(keys)
  for i, key in ipairs(keys) do list[i] = self.groups[key] end
  return list
end

return findings
