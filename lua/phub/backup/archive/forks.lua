-- Tells the histories of two archivers apart, when their files were copied into one directory.
--
-- Points with one number show a fork, but these may have expired. A point that is later than one with a higher number
-- shows it too, unless the links between the points connect the two: then a clock was set back.
local catalog = require "phub.backup.archive.catalog"

local forks = {}

---@param archive phub.archive
---@param point phub.archive.point
---@return phub.archive.point?  its file may be missing
local function previous_of(archive, point)
  local header = archive:header(point)
  return header and catalog.point_of(header.position.previous)
end

--- Returns a test whether the links lead from `point` to another point. Ask it with descending numbers.
---@param archive phub.archive
---@param point phub.archive.point
---@return fun(other: phub.archive.point): boolean
function forks.ancestry(archive, point)
  local ancestor = point ---@type phub.archive.point?
  return function(other)
    while ancestor and ancestor.number > other.number do
      local previous = previous_of(archive, ancestor)
      ancestor = previous and previous.number < ancestor.number and previous or nil
    end
    return ancestor ~= nil and ancestor.name == other.name
  end
end

--- Two points of different branches. A new timeline that continues an older copy is intended, and does not count.
---@param archive phub.archive
---@return phub.archive.point?, phub.archive.point?
function forks.find(archive)
  local latest, leads_to_latest = nil, {}
  for i, point in ipairs(archive.points) do
    local twin = catalog.twin_of(archive.points, i)
    if twin and twin.timeline == point.timeline then return point, twin end
    if not latest or point.time >= latest.time then
      latest = point
      leads_to_latest = { [point.name] = true }
    elseif latest.timeline <= point.timeline then
      local previous = previous_of(archive, point)
      if not previous or not leads_to_latest[previous.name] then return latest, point end
      leads_to_latest[point.name] = true
    end
  end
  return nil
end

return forks
