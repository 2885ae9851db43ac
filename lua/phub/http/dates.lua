-- The dates of HTTP (RFC 9110, section 5.6.7). Their names do not depend on the locale, unlike those of os.date.
local dates = {}

local DAY_NAMES = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" }
local MONTH_NAMES = { "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" }
local MAX_LENGTH = 64

local MONTHS = {}
for number, name in ipairs(MONTH_NAMES) do MONTHS[name:lower()] = number end

local function days_since_1970(year, month, day)
  if month <= 2 then year, month = year - 1, month + 12 end -- so that a leap day is the last of its year
  return 365 * year + year // 4 - year // 100 + year // 400 + (153 * (month - 3) + 2) // 5 + day - 719469
end
dates.days_since_1970 = days_since_1970

--- The ms since 1970 of a date in one of HTTP's three forms, which are all in UTC.
---@param text? string
---@return number?
function dates.parse(text)
  if not text or #text > MAX_LENGTH then return nil end
  local day, name, year, clock = text:match "^%a+, +(%d%d?)[ -](%a+)[ -](%d%d%d?%d?) (%d%d:%d%d:%d%d)"
  if not day then name, day, clock, year = text:match "^%a+ (%a+) +(%d%d?) (%d%d:%d%d:%d%d) (%d%d%d%d)$" end
  local month = name and MONTHS[name:lower()]
  if not month then return nil end
  if #year == 2 then year = (tonumber(year) < 80 and "20" or "19") .. year end
  local days = days_since_1970(tonumber(year), month, tonumber(day))
  local hours, minutes, seconds = clock:match "(..):(..):(..)"
  return (((days * 24 + tonumber(hours)) * 60 + tonumber(minutes)) * 60 + tonumber(seconds)) * 1000
end

---@param seconds integer  since 1970
---@return string
function dates.format(seconds)
  local date = os.date("!*t", seconds)
  return ("%s, %02d %s %04d %02d:%02d:%02d GMT"):format(DAY_NAMES[date.wday], date.day, MONTH_NAMES[date.month],
    date.year, date.hour, date.min, date.sec)
end

return dates
