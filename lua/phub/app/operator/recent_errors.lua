-- The errors of methods in the last 15 minutes, by cause. These methods were rolled back, so nothing is stuck.
local causes = require "phub.internal.causes"
local core = require "phub.core"
local groups = require "phub.inspect.groups"

local recent_errors = {}

---@class phub.inspect.recent_error : phub.inspect.group  its example is the latest failure
---@field time integer  of that failure, in ms since 1970
---@field text? string  once the lists of all nodes are merged
---@field child? string  likewise: the example

local MINUTES, MINUTE_MS = 15, 60000
local MAX_CAUSES = 50 -- on one node

---@type table<string, { cause: phub.cause, example: string, time: integer, counts: table<number, integer> }>
local known = {} -- the counts are by minute

local function this_minute() return core.now() // MINUTE_MS end

-- Returns the sum of the remaining counts.
local function expire(counts)
  local sum, first = 0, this_minute() - MINUTES
  for minute, count in pairs(counts) do
    if minute < first then counts[minute] = nil else sum = sum + count end
  end
  return sum
end

local function make_room()
  local count, oldest = 0, nil
  for _, entry in pairs(known) do
    count = count + 1
    if not oldest or entry.time < oldest.time then oldest = entry end
  end
  if oldest and count >= MAX_CAUSES then known[oldest.cause.key] = nil end
end

---@param id string  of the actor
---@param method phub.inspect.method
---@param reason any  of the exit
function recent_errors.add(id, method, reason)
  local cause = causes.new("method", method.type .. "." .. method.method, core.text(reason), causes.place_of(reason))
  local earlier, minute = known[cause.key], this_minute()
  if not earlier then make_room() end
  local counts = earlier and earlier.counts or {}
  expire(counts)
  counts[minute] = (counts[minute] or 0) + 1
  known[cause.key] = { cause = cause, example = id, time = core.wall(), counts = counts }
end

--- Drops the errors whose text may quote this actor's data.
---@param id string
function recent_errors.forget(id)
  for key, entry in pairs(known) do
    if entry.example == id then known[key] = nil end
  end
end

---@return phub.inspect.recent_error[]
function recent_errors.here()
  local list = {}
  for _, entry in pairs(known) do
    local group = { cause = entry.cause, example = entry.example, time = entry.time, count = expire(entry.counts) }
    if group.count > 0 then table.insert(list, group) end
  end
  return list
end

---@param reports table<string, phub.problems.report>
---@return phub.inspect.recent_error[]  the most frequent first
function recent_errors.merge(reports)
  local merged = {}
  for _, report in pairs(reports) do
    for _, group in ipairs(report.errors) do
      local other = merged[group.cause.key]
      local latest = other and other.time > group.time and other or group
      latest.count = group.count + (other and other.count or 0)
      latest.child = latest.example
      latest.text = groups.text("errors", latest)
      merged[group.cause.key] = latest
    end
  end
  return groups.sorted(merged)
end

return recent_errors
