-- Counts the open runs by the name, the form and the answer of their markers, and says which markers may go.
local causes = require "phub.app.command.check.causes"
local sources = require "phub.app.command.check.sources"

local markers = {}

---@class phub.check.marker  a call of actor.changed in the program
---@field place string
---@field is_settled boolean
---@field is_needed? true  in this form

---@class phub.check.census
---@field found phub.check.findings
---@field in_code table<string, phub.check.marker>  by name
local Census = {}
Census.__index = Census

local CALL = "%.changed%s*%(?%s*([\"'])(.-)%1()"

-- A marker that no run has reached shows only in the source. A computed name counts under its literal beginning.
---@return table<string, phub.check.marker>
local function find_in_code()
  local in_code = {}
  sources.each_line(function(line, place)
    for _, literal, after in line:gmatch(CALL) do
      local name = line:find("^%s*%.%.", after) and literal .. "..." or literal
      local is_settled = line:find("^[^)]*,%s*[\"']settled", after) ~= nil
      in_code[name] = in_code[name] or { place = place, is_settled = is_settled }
    end
  end)
  return in_code
end

---@param found phub.check.findings
---@return phub.check.census
function markers.new(found) return setmetatable({ found = found, in_code = find_in_code() }, Census) end

---@param self phub.check.census
---@param name string  as a run has it
---@return string name  without stored values
---@return phub.check.marker?
local function look_up(self, name)
  if self.in_code[name] then return name, self.in_code[name] end
  for known, marker in pairs(self.in_code) do
    local prefix = known:match "^(.*)%.%.%.$"
    if prefix and name:sub(1, #prefix) == prefix then return known, marker end
  end
  return causes.of_name(name)
end

--- A journal has the marker in its first form.
---@param id string
---@param stored_name string
function Census:count_first_form(id, stored_name)
  local name, marker = look_up(self, stored_name)
  if not marker then return end
  if marker.is_settled then marker.is_needed = true end
  self.found:add(id, {
    severity = "note", kind = "marker_recorded", place = marker.place,
    text = ('runs have recorded the first form of the marker "%s"'):format(name),
    advice = "Keep the call and the new branch until these runs have ended, also in a rollback.",
  })
end

--- A run had passed the place of the marker before the marker was there.
---@param id string
---@param asked_name string
function Census:count_false(id, asked_name)
  local name, marker = look_up(self, asked_name)
  if marker then marker.is_needed = true end
  if marker and marker.is_settled then
    -- No warning, because a correct rollback of the call's removal has the same journals.
    return self.found:add(id, {
      severity = "note", kind = "marker_settled_early", place = marker.place,
      text = ('runs have passed the settled marker "%s" without it, and would take the new branch'):format(name),
      advice = "Keep the first form and the old branch until these runs have ended, unless you are rolling back the " ..
        "removal of the call.",
    })
  end
  self.found:add(id, {
    severity = "note", kind = "marker_false", place = marker and marker.place,
    text = ('runs answer false for the marker "%s"'):format(name),
    advice = ('Keep if actor.changed "%s" then ... else ... end until these runs have ended.'):format(name),
  })
end

function Census:finish()
  if self.found.has_unreplayed then return end
  for name, marker in pairs(self.in_code) do
    local text = ('no run answers false for the marker "%s"'):format(name)
    local advice = ('write actor.changed("%s", "settled"), and remove the old branch'):format(name)
    if marker.is_settled then
      text = ('no run has the first form of the marker "%s"'):format(name)
      advice = "remove the call"
    end
    if not marker.is_needed then
      self.found:add(nil, {
        severity = "note", kind = "unused_marker", place = marker.place, text = text,
        advice = ("If all nodes ran this code at the time of the backup, %s."):format(advice),
      })
    end
  end
end

return markers
