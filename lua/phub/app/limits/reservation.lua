-- Keeps the last free slot from much slower keys for a moment after a key has returned its only one.
--
-- Shares cannot protect a key that sends one request after another, since it is not queued when its slot becomes free.
-- Nor do they help if there are more keys than slots. Each quick request would then wait for a slow one.
local FACTOR = 10 -- between the durations of quick and slow work; an idle slot costs a slow key at most that fraction
local MIN_SLOW_MS = 1000
local MAX_IDLE_MS = 5000
local MAX_KEYS = 1000 -- also bounds how many keys a grant skips

---@class phub.limits.slow_key
---@field ms number  for which it has held its last slot
---@field skipped_at? number  since when it has let others pass while it has no slot

---@class phub.limits.reservation
---@field private slow table<string, phub.limits.slow_key>
---@field private slow_count integer
---@field private returned_at number  of the reserved slot
---@field private quick_ms number  for which that slot was held
local Reservation = {}
Reservation.__index = Reservation

---@return phub.limits.reservation
function Reservation.new()
  return setmetatable({ slow = {}, slow_count = 0, returned_at = -math.huge, quick_ms = 0 }, Reservation)
end

---@param key string
---@param ms number  for which it has held the slot that it returns
function Reservation:record(key, ms)
  if self.slow[key] then
    self.slow[key] = nil
    self.slow_count = self.slow_count - 1
  end
  if ms < MIN_SLOW_MS then return end
  if self.slow_count == MAX_KEYS then
    self.slow = {}
    self.slow_count = 0
  end
  self.slow[key] = { ms = ms }
  self.slow_count = self.slow_count + 1
end

---@param ms number  for which a key has held its only slot
---@param now number
function Reservation:begin(ms, now)
  local has_quicker = now < self.returned_at + MAX_IDLE_MS and self.quick_ms * FACTOR < ms
  if has_quicker then return end
  self.returned_at = now
  self.quick_ms = ms
end

function Reservation:finish() self.returned_at = -math.huge end

--- Until when this key must leave the slot to others. A key without slots is skipped for no longer than its own work
--- takes, so it cannot starve.
---@param key string
---@param has_slots boolean
---@param now number
---@return number?
function Reservation:defer(key, has_slots, now)
  local slow = self.slow[key]
  if not slow or slow.ms < self.quick_ms * FACTOR then return nil end
  local time = self.returned_at + math.min(slow.ms / FACTOR, MAX_IDLE_MS)
  if now < time and not has_slots then
    slow.skipped_at = slow.skipped_at or now
    time = math.min(time, slow.skipped_at + slow.ms)
  end
  return now < time and time or nil
end

return Reservation
