-- How many bytes the command transfers before it waits for an answer. A large window fills a long, wide link. But calls
-- between the nodes may queue behind it, so it holds only what the link has carried in QUEUE_MS.
local window = {}

local QUEUE_MS = 400
local LEAST_BYTES, FIRST_BYTES = 16 << 10, 128 << 10
local MOST_GROWTH = 4 -- A short burst may pass faster than the link's rate.
local NEAR_MS, NEAR_BYTES = 10, 1 << 20 -- With so short a round trip, a larger window only takes memory.

---@class phub.backup.window
---@field bytes integer  for the next transfer
---@field most_bytes integer
---@field round_trip_ms number  the shortest that was seen
local Window = {}
Window.__index = Window

--- Adapts the window to a transfer that has ended.
---@param bytes integer
---@param ms number  from the question to its answer
function Window:record(bytes, ms)
  self.round_trip_ms = math.min(self.round_trip_ms, ms)
  local sending_ms = math.max(ms - self.round_trip_ms, QUEUE_MS / MOST_GROWTH)
  local fitting = math.floor(bytes * QUEUE_MS / sending_ms)
  local is_too_short_to_tell = bytes < self.bytes and sending_ms <= QUEUE_MS
  if is_too_short_to_tell then fitting = math.max(fitting, self.bytes) end
  if self.round_trip_ms < NEAR_MS then fitting = math.min(fitting, NEAR_BYTES) end
  self.bytes = math.min(math.max(fitting, LEAST_BYTES), self.most_bytes)
end

---@param round_trip_ms number  of a short question
---@param most_bytes integer
---@return phub.backup.window
function window.new(round_trip_ms, most_bytes)
  local bytes = math.min(FIRST_BYTES, most_bytes)
  return setmetatable({ bytes = bytes, most_bytes = most_bytes, round_trip_ms = round_trip_ms }, Window)
end

return window
