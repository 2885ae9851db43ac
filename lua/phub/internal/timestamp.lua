-- Writes times in the one format that phub prints: RFC 3339, which `--time` reads back. Times are ms since 1970.
--
-- UTC is for JSON, for lines that stand beside the log, and for texts that another host may show. Other times are local.
local timestamp = {}

---@param ms number
---@param is_local boolean
---@param fraction string
---@return string
local function write(ms, is_local, fraction)
  local seconds = math.floor(ms / 1000)
  local offset = is_local and os.date("%z", seconds) or "+0000" --[[@as string]]
  if offset == "+0000" then return os.date("!%Y-%m-%dT%H:%M:%S", seconds) .. fraction .. "Z" end
  return os.date("%Y-%m-%dT%H:%M:%S", seconds) .. fraction .. offset:gsub("%d%d$", ":%0")
end

---@param ms number
---@return string  such as 2026-03-02T13:04:00Z
function timestamp.utc(ms) return write(ms, false, "") end

---@param ms integer
---@return string  such as 2026-03-02T13:04:00.250Z
function timestamp.precise_utc(ms) return write(ms, false, (".%03d"):format(ms % 1000)) end

---@param ms number
---@return string  such as 2026-03-02T14:04:00+01:00
function timestamp.in_zone(ms) return write(ms, true, "") end

---@param ms integer
---@return string  such as 2026-03-02T14:04:00.250+01:00
function timestamp.precise_in_zone(ms) return write(ms, true, (".%03d"):format(ms % 1000)) end

--- Of a date in the Gregorian calendar.
---@param year number
---@param month number
---@param day number
---@return number
function timestamp.days_since_1970(year, month, day)
  if month <= 2 then year, month = year - 1, month + 12 end -- so that a leap day is the last of its year
  return 365 * year + year // 4 - year // 100 + year // 400 + (153 * (month - 3) + 2) // 5 + day - 719469
end

return timestamp
