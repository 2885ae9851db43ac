-- Removes a child's expired idempotency keys, in slices that are committed one after the other.
--
-- A sweep first scans all keys, and then removes the expired ones, oldest first. A storage has written them in that order,
-- so a slice changes few pages. Slices grow with the keys that the child adds meanwhile, so no load can outrun a sweep.
-- Expired segments go last.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"

local sweeps = {}

---@class phub.once.sweep
---@field cursor? integer  nil once the scan is complete
---@field queue userdata  the expired keys
---@field queued integer  their number
---@field segments integer  the number of the expired segments
---@field left integer  the number of the child's unsealed keys after the last slice
---@field sealed integer  the same of its sealed keys
---@field earliest integer  the first expiry among the keys that stay
---@field latest integer
---@field is_period_over? boolean  the clock had paused when the next slice was scheduled

local SCANNED, SCANNED_PER_NEW_KEY = 4096, 256 -- by one slice
local REMOVED, REMOVED_PER_NEW_KEY = 64, 2
local REMOVED_AT_ONCE = 8 -- without waiting for a turn
local MOST_NEW_KEYS = 2048 -- that enlarge one slice
local REMOVED_PER_MS = 16 -- by all children of the node; each second of backlog adds as much
local REMOVED_SEGMENTS, KEYS_PER_SEGMENT = 32, 8 -- by one slice; the keys whose removal takes as long

local next_turn = 0 -- the time of the node's next free turn to remove keys

---@param self phub.once.instance
---@return phub.once.sweep
function sweeps.new(self)
  return { cursor = 0, queue = core.once_key_queue(), queued = 0, segments = 0, sealed = 0,
    left = core.once_count_keys(self.pid), earliest = math.maxinteger, latest = 0 }
end

local function widen(sweep, earliest, latest)
  sweep.earliest = math.min(sweep.earliest, earliest)
  sweep.latest = math.max(sweep.latest, latest)
end

-- Segments come last, because keys may be sealed during the scan.
local function scan(self, sweep, now, most)
  local earliest, latest, cursor = core.once_scan_keys(self.pid, sweep.queue, most, now, sweep.cursor)
  widen(sweep, earliest, latest)
  sweep.cursor = cursor
  if cursor or sweep.sealed == 0 then return end
  earliest, latest, sweep.segments = core.once_survey_segments(self.pid, now)
  widen(sweep, earliest, latest)
end

local function remove_segments(self, sweep, now)
  local segments, keys = core.once_expire_segments(self.pid, now, REMOVED_SEGMENTS)
  sweep.segments = segments > 0 and math.max(sweep.segments - segments, 0) or 0
  sweep.sealed = sweep.sealed - keys
end

local function remove(self, sweep, most)
  local expired, queued = core.once_take_keys(self.pid, sweep.queue, most)
  for _, key in ipairs(expired) do
    local open = self.open_keys[key]
    if open then self.open_keys[key], self.waiters[open] = nil, nil end
    self:put(instances.KEY .. key, nil)
  end
  sweep.queued = queued
  sweep.left = sweep.left - #expired
end

--- Runs one slice. The caller has to save.
---@param self phub.once.instance
---@param sweep phub.once.sweep
---@param now integer  by the child's clock
function sweeps.advance(self, sweep, now)
  local count, sealed = core.once_count_keys(self.pid)
  local new_keys = math.min(math.max(count - sweep.left, 0), MOST_NEW_KEYS)
  sweep.left = count
  sweep.sealed = sealed
  if not sweep.cursor and sweep.queued == 0 then return remove_segments(self, sweep, now) end
  if not sweep.cursor then return remove(self, sweep, REMOVED + REMOVED_PER_NEW_KEY * new_keys) end
  scan(self, sweep, now, SCANNED + SCANNED_PER_NEW_KEY * new_keys)
  if not sweep.cursor then remove(self, sweep, REMOVED_AT_ONCE) end
end

--- Reserves a turn for the next slice.
---@param sweep phub.once.sweep
---@return number?  ms until then; nil if the sweep is complete
function sweeps.reserve_turn(sweep)
  if sweep.cursor then return 0 end
  local work = math.min(sweep.queued, REMOVED)
  if work == 0 then work = KEYS_PER_SEGMENT * math.min(sweep.segments, REMOVED_SEGMENTS) end
  if work == 0 then return nil end
  local now = core.now()
  local backlog = math.max(next_turn - now, 0)
  local rate = REMOVED_PER_MS * (1 + backlog / 1000)
  next_turn = now + backlog + work / rate
  return backlog
end

return sweeps
