-- The dates of HTTP (RFC 9110, section 5.6.7). Their names do not depend on the locale, unlike those of os.date.
local core = require "phub.app.core"

local dates = {}

local DAY_NAMES = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" }
local MONTH_NAMES = { "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" }

--- The ms since 1970 of a date in one of HTTP's three forms, or in another that libcurl reads.
---@param text? string
---@return number?
function dates.parse(text)
  local seconds = text and core.parse_http_date(text)
  return seconds and seconds * 1000.0 -- as an integer, a year of nine digits would overflow
end

---@param seconds integer  since 1970
---@return string
function dates.format(seconds)
  local date = os.date("!*t", seconds)
  return ("%s, %02d %s %04d %02d:%02d:%02d GMT"):format(DAY_NAMES[date.wday], date.day, MONTH_NAMES[date.month],
    date.year, date.hour, date.min, date.sec)
end

return dates
