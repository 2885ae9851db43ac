-- Finds the point for a time. If another point may be the right one, the operator has to give an exact time.
local catalog = require "phub.backup.archive.catalog"
local core = require "phub.core"
local forks = require "phub.backup.archive.forks"
local times = require "phub.backup.archive.times"

local FUTURE_MS = 300000 -- clocks differ, and operators round up

--- A point that is not later in the archive's order, and yet may be the later one.
---@param archive phub.archive
---@param points phub.archive.point[]
---@param chosen integer
---@param is_by_time boolean
---@return string? problem
local function find_rival(archive, points, chosen, is_by_time)
  local point, rival = points[chosen], catalog.twin_of(points, chosen)
  local is_fork = rival ~= nil
  local is_ancestor = forks.ancestry(archive, point)
  for i = chosen - 1, 1, -1 do
    if rival then break end
    if points[i].time > point.time then
      is_fork = not is_ancestor(points[i])
      if is_by_time or is_fork then rival = points[i] end
    end
  end
  if not rival then return nil end
  local cause = is_fork and "two archivers have written to this archive" or "a clock was set back"
  local options = rival.timeline == point.timeline and "" or "--timeline, or "
  return ("the point is ambiguous, because %s: see %s and %s. Give %sthe exact time of a point from " ..
    "`phub archive list`, such as %s or %s"):format(cause, rival.name, point.name, options, times.label(rival.time),
    times.label(point.time))
end

--- The archive does not tell at which time between two timelines the new cluster has replaced the old one.
---@param points phub.archive.point[]
---@param point phub.archive.point  the last before the wanted time
---@param time integer
---@return string? problem
local function find_change_of_timeline(points, point, time)
  local following
  for _, other in ipairs(points) do
    if other.time > time then
      if other.timeline == point.timeline then return nil end
      following = following or other
    end
  end
  if not following then return nil end
  return ("this time is between two timelines: %d ends at %s, and %d follows at %s. Give --timeline %d, or one " ..
    "of these exact times"):format(point.timeline, times.label(point.time), following.timeline,
    times.label(following.time), point.timeline)
end

---@param archive phub.archive
---@param point phub.archive.point
---@param missing phub.archive.point
---@param others integer  that are missing between the two
---@return string
local function explain_missing(archive, point, missing, others)
  return ("%s: the file is missing%s, and may have the wanted point. To restore an earlier one, give --time %s"):format(
    archive:path(missing.name), others > 0 and (" with the %d before it"):format(others) or "", times.label(point.time))
end

--- Only the next file can tell the time of a missing one. After a fork, another branch may have its number.
---@param archive phub.archive
---@param point phub.archive.point
---@param time? integer
---@param timeline? integer
---@return string? problem
local function find_missing(archive, point, time, timeline)
  local absent -- numbers right after the point
  for _, other in ipairs(archive.points) do
    local between = other.number - point.number - 1
    if between >= 0 then
      absent = absent or between
      if between > math.max(absent, 1) then break end
      local header, problem = archive:header(other)
      if not header and absent > 0 then return problem end
      local previous = header and catalog.point_of(header.position.previous)
      if previous and not archive.by_name[previous.name] then
        local is_later = time and previous.time > time or timeline and previous.timeline ~= timeline
        if absent > 1 or not is_later then return explain_missing(archive, point, previous, absent - 1) end
      end
    end
  end
  return nil
end

---@param archive phub.archive
---@param points phub.archive.point[]
---@return string
local function explain_too_early(archive, points)
  local first = points[1]
  for _, point in ipairs(points) do
    if point.time < first.time then first = point end
  end
  local text = ("the archive has no point so early: its first is %s"):format(times.label(first.time))
  local header = archive:header(first)
  local previous = header and header.position.previous or ""
  if previous == "" or archive.by_name[previous] then return text end
  return ("%s. The one before, %s, has expired or is missing"):format(text, archive:path(previous))
end

---@param archive phub.archive
---@param time? integer  nil: the newest point
---@param timeline? integer
---@return phub.archive.point?
---@return string? problem
return function(archive, time, timeline)
  local points, chosen = {}, nil
  for _, point in ipairs(archive.points) do
    if not timeline or point.timeline == timeline then
      if point.time == time then return point end
      table.insert(points, point)
      if not time or point.time < time then chosen = #points end
    end
  end
  if not points[1] then
    return nil, ("%s has no point of %s"):format(archive.directory, timeline and "that timeline" or "an archive")
  end
  if time and time > core.wall() + FUTURE_MS then
    return nil, ("%s is in the future, %s: check its date and zone. The newest point is %s"):format(times.label(time),
      times.distance(time, core.wall(), "now"), times.label(points[#points].time))
  end
  if not chosen then return nil, explain_too_early(archive, points) end
  local problem = find_rival(archive, points, chosen, time ~= nil)
    or find_missing(archive, points[chosen], time, timeline)
    or time and find_change_of_timeline(points, points[chosen], time)
  if problem then return nil, problem end
  return points[chosen]
end
