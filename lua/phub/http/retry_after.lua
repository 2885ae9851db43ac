-- Reads the header Retry-After (RFC 9110, section 10.2.3).
local retry_after = {}

local MONTHS = { jan = 1, feb = 2, mar = 3, apr = 4, may = 5, jun = 6, jul = 7, aug = 8, sep = 9, oct = 10, nov = 11,
  dec = 12 }
local MAX_LENGTH = 64
local UNIX_SECONDS, UNIX_MS = 1e9, 1e12 -- the year 2001. No server means a pause of 31 years

local function days_since_1970(year, month, day)
  if month <= 2 then year, month = year - 1, month + 12 end -- so that a leap day is the last of its year
  return 365 * year + year // 4 - year // 100 + year // 400 + (153 * (month - 3) + 2) // 5 + day - 719469
end

-- The ms since 1970 of a date in one of HTTP's three forms, which are all in UTC.
local function parse_date(text)
  if not text or #text > MAX_LENGTH then return nil end
  local day, name, year, clock = text:match "^%a+, +(%d%d?)[ -](%a+)[ -](%d%d%d?%d?) (%d%d:%d%d:%d%d)"
  if not day then name, day, clock, year = text:match "^%a+ (%a+) +(%d%d?) (%d%d:%d%d:%d%d) (%d%d%d%d)$" end
  local month = name and MONTHS[name:lower()]
  if not month then return nil end
  local days = days_since_1970(tonumber(year) + (#year == 2 and 2000 or 0), month, tonumber(day))
  local hours, minutes, seconds = clock:match "(..):(..):(..)"
  return (((days * 24 + tonumber(hours)) * 60 + tonumber(minutes)) * 60 + tonumber(seconds)) * 1000
end

--- The ms that a response asks to wait; 0 if it does not, or if the header is malformed.
---@param headers table<string, string>
---@param now number  ms since 1970. The response's Date comes first, because the clocks may differ
---@return number
function retry_after.ms(headers, now)
  local text = headers["retry-after"]
  if not text or #text > MAX_LENGTH then return 0 end
  local number = tonumber(text:match "^%d+%.?%d*$" or "")
  if number and number < UNIX_SECONDS then return number * 1000.0 end
  local time = number and (number < UNIX_MS and number * 1000.0 or number) or parse_date(text)
  return time and math.max(0, time - (parse_date(headers.date) or now)) or 0
end

return retry_after
