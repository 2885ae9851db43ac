-- Converts between UTC and the local time of a zone. Both are seconds since 1970.
local core = require "phub.core"
local schema = require "phub.internal.schema"

local zones = {}

---@alias phub.time_zone fun(time: integer): integer  the seconds by which local time is ahead at a time in UTC

local MAX_NAME, DAY = 64, 24 * 3600

---@type table<string, phub.time_zone>
local opened = { UTC = function() return 0 end }

-- Links since tzdata 2024b. Debian's tzdata.zi may define them as zones instead, whose files need tzdata-legacy.
local SUCCESSORS = {
  CET = "Europe/Brussels", MET = "Europe/Brussels", EET = "Europe/Athens", WET = "Europe/Lisbon",
  EST = "America/Panama", MST = "America/Phoenix", HST = "Pacific/Honolulu", EST5EDT = "America/New_York",
  CST6CDT = "America/Chicago", MST7MDT = "America/Denver", PST8PDT = "America/Los_Angeles",
}

-- These entries of tzdata differ from machine to machine, or count leap seconds.
local function is_portable(name) return name ~= "localtime" and name ~= "posixrules" and not name:find "^right/" end

---@param name string
---@param quotes? fun(): boolean  whether a problem quotes the name
---@return phub.time_zone?
---@return string? problem
function zones.open(name, quotes)
  quotes = quotes or core.errors_quote
  if opened[name] then return opened[name] end
  if #name > MAX_NAME or not name:find "^[A-Za-z][A-Za-z0-9/_+-]*$" or not is_portable(name) then
    local got = quotes() and ("%q"):format(name:sub(1, MAX_NAME)) or schema.describe(name)
    return nil, 'a name such as "Europe/Berlin" expected, got ' .. got
  end
  local zone, problem = core.zone_open(name)
  if not zone and SUCCESSORS[name] then zone = core.zone_open(SUCCESSORS[name]) end
  if not zone then
    return nil, ('%s %s: write a name such as "Europe/Berlin", with its capital letters')
      :format(problem, quotes() and ("%q"):format(name) or "of that name")
  end
  opened[name] = function(time) return core.zone_offset(zone, time) end
  return opened[name]
end

--- The first moment at which the zone's clocks show this time or a later one. So a time that they show twice is the
--- first of the two, and one that they skip is the moment of the change.
---@param offset_at phub.time_zone
---@param local_time integer
---@return integer
function zones.reaches(offset_at, local_time)
  local by_former = local_time - offset_at(local_time - DAY)
  if by_former + offset_at(by_former) == local_time then return by_former end
  local by_later = local_time - offset_at(local_time + DAY)
  local low, high = math.min(by_former, by_later), math.max(by_former, by_later)
  while low < high do
    local middle = (low + high) // 2
    if middle + offset_at(middle) >= local_time then high = middle else low = middle + 1 end
  end
  return low
end

return zones
