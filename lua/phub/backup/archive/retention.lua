-- Deletes the chains of an archive that no wanted time needs.
local catalog = require "phub.backup.archive.catalog"
local notices = require "phub.backup.notices"
local times = require "phub.backup.archive.times"

local retention = {}

local JUMP_MS, JUMP_FACTOR, HOLD_MS = 3600000, 3, 86400000

--- An unusual gap between points may come from a wrong clock, so the time before it counts for another day.
---@param points phub.archive.point[]
---@param now integer
---@return integer
local function trusted_time(points, now)
  local trusted, later = now, now
  for i = #points, 2, -1 do
    if later <= now - HOLD_MS then break end
    local time = points[i].time
    local usual = time - points[i - 1].time
    if later - time > math.max(JUMP_MS, JUMP_FACTOR * usual) then
      trusted = math.min(trusted, time)
      if i == #points then notices.warn "points were missed or the clock has jumped, so no more expire for a day" end
    end
    later = time
  end
  return trusted
end

--- The number of the first point that must stay: the last intact and complete base that is old enough, like all
--- points before it. A time after `now` comes from a wrong clock, and holds nothing back.
---@param archive phub.archive
---@param now integer
---@param keep_ms integer
---@return integer?  nil: nothing has expired
function retention.first_kept(archive, now, keep_ms)
  local points, bases = archive.points, {}
  local horizon = trusted_time(points, now) - keep_ms
  for i, point in ipairs(points) do
    local is_old = point.time <= horizon
    if not is_old and point.time <= now then break end
    if is_old and point.is_base and i > 1 and not catalog.twin_of(points, i) then table.insert(bases, point) end
  end
  for i = #bases, 1, -1 do
    local found, problem = archive:scan(bases[i], function() end)
    if found and not found.gaps then return bases[i].number end
    if problem then notices.warn(problem .. "; the points before it are kept") end
  end
  return nil
end

---@param archive phub.archive
---@param deleted phub.archive.point[]  of one chain, the newest first
local function report(archive, deleted)
  local oldest, newest = deleted[#deleted], deleted[1]
  if not oldest then return end
  notices.warn(("deleted %d expired point%s, %s to %s, beginning with %s"):format(#deleted, deleted[2] and "s" or "",
    times.label(oldest.time), times.label(newest.time), archive:path(oldest.name)))
end

--- Deletes the newest first, so that all points that a crash leaves can be restored.
---@param archive phub.archive
---@param first_kept integer
---@return boolean  all are deleted
function retention.delete_before(archive, first_kept)
  local deleted, is_complete = {}, true
  for i = #archive.points, 1, -1 do
    local point = archive.points[i]
    if point.number < first_kept then
      local ok, problem = os.remove(archive:path(point.name))
      if not ok then
        notices.warn("an expired point cannot be deleted: " .. problem)
        is_complete = false
        break
      end
      table.insert(deleted, point)
      if point.is_base then
        os.remove(archive:path(tostring(point.timeline))) -- fails unless it is empty
        report(archive, deleted)
        deleted = {}
      end
    end
  end
  report(archive, deleted)
  return is_complete
end

return retention
