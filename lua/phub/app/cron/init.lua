-- The due times of a cron expression in a time zone.
local core = require "phub.core"
local expression = require "phub.app.cron.expression"
local zones = require "phub.internal.zones"

local cron = {}

local DAY = 24 * 3600

---@class phub.cron.schedule
---@field text string  the zone and the expression, as in "UTC 0 2 * * *"
---@field expression phub.cron.expression
---@field offset_at phub.time_zone

---@param text string
---@param zone string
---@param quotes? fun(): boolean  whether a problem quotes what is wrong, which may be a user's argument
---@return phub.cron.schedule?
---@return string? problem  begins with the wrong field
function cron.new(text, zone, quotes)
  quotes = quotes or core.errors_quote
  local parsed, plain_text = expression.parse(text, quotes)
  if not parsed then return nil, "cron: " .. plain_text end
  local offset_at, problem = zones.open(zone, quotes)
  if not offset_at then return nil, "zone: " .. problem end
  return { text = zone .. " " .. plain_text, expression = parsed, offset_at = offset_at }
end

-- The first matching time after `now` that the clocks show for the first time. All times are seconds.
---@param schedule phub.cron.schedule
---@param now integer
---@return integer
local function first_showing(schedule, now)
  local minute = (now + schedule.offset_at(now)) // 60
  while true do -- more than once only while the clocks repeat an hour
    minute = expression.first_from(schedule.expression, minute + 1)
    local due = zones.reaches(schedule.offset_at, minute * 60)
    if due > now then return due end
  end
end

-- The first matching time between `now` and `limit` that the clocks show after they have gone back; else `limit`.
---@param schedule phub.cron.schedule
---@param now integer
---@param limit integer
---@return integer
local function second_showing(schedule, now, limit)
  local offset = schedule.offset_at(now + DAY)
  if offset >= schedule.offset_at(now - DAY) then return limit end
  local minute = (now + offset) // 60
  while true do
    minute = expression.first_from(schedule.expression, minute + 1)
    local due = minute * 60 - offset
    if due >= limit then return limit end
    if schedule.offset_at(due) == offset then return due end
  end
end

--- The first due time after `time`. Both are ms since 1970.
---@param schedule phub.cron.schedule
---@param time integer
---@return integer
function cron.next(schedule, time)
  local now = time // 1000
  local due = first_showing(schedule, now)
  if schedule.expression.is_frequent then due = second_showing(schedule, now, due) end
  return due * 1000
end

return cron
