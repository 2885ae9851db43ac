-- Times and durations, as operators type and read them. All numbers are milliseconds.
local timestamp = require "phub.internal.timestamp"
local zones = require "phub.internal.zones"

local times = {}

local SECOND, MINUTE, HOUR, DAY = 1000, 60000, 3600000, 86400000
local LONGEST = 36500 * DAY
local UNITS = {
  ms = 1, s = SECOND, sec = SECOND, second = SECOND, m = MINUTE, min = MINUTE, minute = MINUTE,
  h = HOUR, hr = HOUR, hour = HOUR, d = DAY, day = DAY, w = 7 * DAY, week = 7 * DAY, y = 366 * DAY, year = 366 * DAY,
}
local DAYS_AGO = { [""] = 0, today = 0, yesterday = 1 }
local MONTHS = { jan = 1, feb = 2, mar = 3, apr = 4, may = 5, jun = 6, jul = 7, aug = 8, sep = 9, oct = 10, nov = 11,
  dec = 12 }
local IS_WEEKDAY = { mon = true, tue = true, wed = true, thu = true, fri = true, sat = true, sun = true }
local SHOWN_UNITS = { { DAY, "day" }, { HOUR, "hour" }, { MINUTE, "minute" }, { SECOND, "second" } }
local IS_UTC = { z = true, utc = true, gmt = true }
local EXPECTED = 'a time such as 14:04, "yesterday 14:04:30", "2026-03-02 14:04", 2026-03-02T14:04:00+01:00 or ' ..
  '"10m ago" expected'
local GIVE_OFFSET = "write an offset, as in 14:04+01:00, or set TZ to an installed zone such as Europe/Berlin"

--- Reads "90s", "1h30m" or "10 minutes". "6M" is refused, since it may mean months.
---@param text string
---@return integer?  positive
function times.duration(text)
  local total = 0.0
  local rest = text:gsub("([%d.]+) *(%l+) *", function(digits, word)
    local count, unit = tonumber(digits), UNITS[word] or UNITS[word:match "^(..+)s$"]
    if not count or not unit then return nil end
    total = total + 1.0 * count * unit
    return ""
  end)
  if rest ~= "" or total < 1 or total > LONGEST then return nil end
  return math.floor(total + 0.5)
end

--- Other programs read the "m" of "6m" or "1y6m" as months, though not that of "1h30m" or "5m30s".
---@param text string  a duration
---@return string? as_minutes  nil if the text is clear
---@return string? as_months
function times.readings(text)
  local before, count, after = text:match "^(.-)([%d.]+) *m%f[%L](.*)$"
  if not count or after:find "[%d. ]m?s" then return nil end
  if before ~= "" and not before:find "[%d. ]y%l* *$" then return nil end
  return ("%s%smin%s"):format(before, count, after), ("%s%.0fd%s"):format(before, 30 * tonumber(count), after)
end

-- ---- Writing

-- A point's time has its milliseconds, so that `--time` selects exactly that point.
times.utc = timestamp.precise_utc
times.label = timestamp.precise_in_zone

--- Such as "3 days 2 hours before now".
---@param time integer
---@param reference integer
---@param name string  of the reference
---@return string
function times.distance(time, reference, name)
  if time == reference then return "exactly " .. name end
  local rest, parts = math.abs(reference - time), {}
  for _, unit in ipairs(SHOWN_UNITS) do
    local count, is_last = rest // unit[1], parts[1] ~= nil
    if count > 0 then table.insert(parts, ("%d %s%s"):format(count, unit[2], count == 1 and "" or "s")) end
    if is_last then break end
    rest = rest % unit[1]
  end
  local span = parts[1] and table.concat(parts, " ") or "less than a second"
  return ("%s %s %s"):format(span, time < reference and "before" or "after", name)
end

-- ---- Reading

---@param format string
---@param time integer
---@return string
local function date(format, time) return os.date(format, time // SECOND) --[[@as string]] end

--- The arguments are a date and a time of day in UTC, as digits.
---@return integer
function times.join(year, month, day, hour, minute, second, ms)
  local days = timestamp.days_since_1970(assert(tonumber(year)), assert(tonumber(month)), (assert(tonumber(day))))
  return days * DAY + hour * HOUR + minute * MINUTE + second * SECOND + ms
end

---@param zone string
---@return integer?
local function read_offset(zone)
  if IS_UTC[zone] then return 0 end
  local sign, hours, minutes = (#zone == 3 and zone .. "00" or zone):match "^([+-])([01]%d):?([0-5]%d)$"
  return sign and (sign == "-" and -1 or 1) * (hours * HOUR + minutes * MINUTE)
end

---@param time integer
---@return integer
local function local_offset(time) return assert(read_offset(date("%z", time))) end

---@param text string  such as "2:04:30.5 pm utc"
---@return integer? since_midnight
---@return string? zone
local function read_clock(text)
  local hours, minutes, rest = text:match "^(%d%d?):([0-5]%d)(.*)$"
  if not hours then return nil end
  local seconds, after_seconds = rest:match "^:([0-5]%d)(.*)$"
  local fraction, after_fraction = (after_seconds or ""):match "^[.,](%d+)(.*)$"
  rest = after_fraction or after_seconds or rest
  local half, zone = rest:match "^ *([ap])m%f[%A](.*)$"
  local hour = tonumber(hours)
  if hour > (half and 12 or 23) then return nil end
  if half then hour = hour % 12 + (half == "p" and 12 or 0) end
  local ms = ((fraction or "") .. "000"):sub(1, 3)
  return hour * HOUR + minutes * MINUTE + (seconds or 0) * SECOND + ms, (zone or rest):match "^ *(.*)$"
end

---@param text string
---@param shown_now integer  what the zone's clocks show
---@return integer?  what they show at the day's beginning
local function read_day(text, shown_now)
  if DAYS_AGO[text] then return (shown_now // DAY - DAYS_AGO[text]) * DAY end
  local year, month, day = text:match "^(%d%d%d%d)%-(%d%d)%-(%d%d)$"
  local midnight = year and times.join(year, month, day, 0, 0, 0, 0)
  return midnight and date("!%Y-%m-%d", midnight) == text and midnight or nil
end

--- The C library takes a zone that it cannot find for UTC.
---@param time integer
---@return boolean
local function is_local_zone_unknown(time)
  local name = (os.getenv "TZ" or ""):match "^:?(%a[%a/_-]*)$"
  if not name or IS_UTC[name:lower():match "%a*$"] or local_offset(time) ~= 0 then return false end
  local offset_at = zones.open(name)
  return not offset_at or offset_at(time // SECOND) ~= 0
end

---@param shown integer  by local clocks
---@param zone string  "", or the local zone's abbreviation
---@return integer?
---@return string? problem
local function from_local(shown, zone)
  if is_local_zone_unknown(shown) then
    return nil, ("this host does not know the zone TZ=%s: %s"):format(os.getenv "TZ", GIVE_OFFSET)
  end
  local found = {}
  for _, side in ipairs { -DAY, DAY } do
    local time = shown - local_offset(shown + side)
    local is_in_zone = zone == "" or date("%Z", time):lower() == zone
    if is_in_zone and time + local_offset(time) == shown and time ~= found[1] then table.insert(found, time) end
  end
  if found[2] then
    return nil, ("this time is ambiguous, because the clocks were set back: write %s or %s")
      :format(times.label(found[1]), times.label(found[2]))
  end
  if found[1] then return found[1] end
  if zone == "" then return nil, "this local time does not exist, because the clocks were set forward" end
  if not zone:find "^%a" then return nil, EXPECTED end
  return nil, ("%q is not the local zone's abbreviation at that time: %s"):format(zone, GIVE_OFFSET)
end

--- Rewrites "2 P.M. yesterday" as "yesterday 2:00pm", and "2026/03/02 at 14:04" as "2026-03-02 14:04".
---@param text string
---@return string
local function normalize(text)
  text = text:lower():gsub("([ap])%.m%.?", "%1m"):gsub(" at ", " "):gsub("^(%d+)/(%d+)/", "%1-%2-")
  text = text:gsub("%f[%d:.,](%d%d?) *([ap]m)", "%1:00%2")
  local clock, day = text:match "^(.*) (%a+)$"
  return DAYS_AGO[day] and day .. " " .. clock or text
end

--- Rewrites the forms of `date` and `journalctl` to begin with the date in digits: "mon mar  2 14:04:00 cet 2026",
--- "mon, 02 mar 2026 14:04:00 +0100", "mon 2026-03-02 14:04:00 cet" and "mar 02 14:04:00".
---@param text string
---@param now integer
---@return string
local function with_numeric_date(text, now)
  local weekday, dated = text:match "^(%l+),? +(%w+[ -].*%d:.*)$"
  if IS_WEEKDAY[weekday] then text = dated end
  local name, day, rest = text:gsub("^(%d%d?) +(%l+)", "%2 %1"):match "^(%l+) +(%d%d?),? +(.*)$"
  local month = MONTHS[name]
  if not month then return text end
  local year, clock = rest:gsub("^(.*) (%d%d%d%d)$", "%2 %1"):match "^(%d%d%d%d),? +(.*)$"
  if not year then -- A date of the next week is a mistake, and a later one is of last year.
    local limit = now + UNITS.week
    year = tonumber(date("!%Y", limit))
    if times.join(year, month, day, 0, 0, 0, 0) > limit then year = year - 1 end
  end
  return ("%04d-%02d-%02d %s"):format(year, month, day, clock or rest)
end

--- Rewrites the time in the name of a point's file, and seconds since 1970, in RFC 3339.
---@param text string
---@return string
local function expand_stamp(text)
  local fields = { text:match ".*%f[%d](%d%d%d%d)(%d%d)(%d%d)t(%d%d)(%d%d)(%d%d%.?%d*)z" }
  if fields[1] then return ("%s-%s-%s %s:%s:%sz"):format(table.unpack(fields)) end
  local seconds, fraction = text:match "^@?([1-9]%d%d%d%d%d%d%d%d%d)%f[%D](%.?%d*)$"
  return seconds and date("!%Y-%m-%d %H:%M:%S", seconds * SECOND) .. fraction .. "z" or text
end

--- A time with a date may be in the future, as that of a point from a fast clock is.
---@param text string
---@param now integer
---@return integer?
---@return string? problem
function times.parse(text, now)
  text = text:match "^%s*(.-)%s*$"
  if text == "now" then return now end
  local age = times.duration(text:match "^(.*) ago$" or "")
  if age then return now - age end
  text = with_numeric_date(expand_stamp(normalize(text)), now)
  local day, rest = text:match "^(.-)[t ]*%f[%d](%d%d?:.*)$"
  local clock, zone = read_clock(rest or "")
  if not clock or not zone then return nil, EXPECTED end
  local offset = read_offset(zone)
  local midnight = read_day(day, now + (offset or local_offset(now)))
  if not midnight then return nil, EXPECTED end
  local time, problem
  if offset then time = midnight + clock - offset else time, problem = from_local(midnight + clock, zone) end
  if time and time > now and DAYS_AGO[day] then
    return nil, times.label(time) .. " is in the future: give the date and the zone"
  end
  return time, problem
end

return times
