-- Reads the header Retry-After (RFC 9110, section 10.2.3).
local dates = require "phub.app.http.dates"

local retry_after = {}

local MAX_LENGTH = 64
local UNIX_SECONDS, UNIX_MS = 1e9, 1e12 -- the year 2001. No server means a pause of 31 years

--- The ms that a response asks to wait; 0 if it does not, or if the header is malformed.
---@param headers table<string, string>
---@param now number  ms since 1970. The response's Date comes first, because the clocks may differ
---@return number
function retry_after.ms(headers, now)
  local text = headers["retry-after"]
  if not text or #text > MAX_LENGTH then return 0 end
  local number = tonumber(text:match "^%d+%.?%d*$" or "")
  if number and number < UNIX_SECONDS then return number * 1000.0 end
  local time = number and (number < UNIX_MS and number * 1000.0 or number) or dates.parse(text)
  return time and math.max(0, time - (dates.parse(headers.date) or now)) or 0
end

return retry_after
