-- The options that choose a point of an archive.
local catalog = require "phub.backup.archive.catalog"
local core = require "phub.core"
local times = require "phub.backup.archive.times"

local points = {
  TIME = { value = "TIME", help = 'of an archive: the last point not after 14:04, "10m ago" or 2026-03-02T14:04:00Z' },
  TIMELINE = { value = "NUMBER", help = "of an archive: choose only among the points of this timeline" },
}

--- Finds mistakes in these options.
---@param path? string
---@param given table
---@param name? string  of the option with the time, default "time"
---@return string?
function points.check(path, given, name)
  name = name or "time"
  if not given[name] and not given.timeline then return nil end
  local is_file = not path or core.real_path(path) and not catalog.is_directory(path)
  if is_file then return ("--%s and --timeline need the directory of an archive"):format(name) end
  if given.timeline and not math.tointeger(given.timeline) then return "--timeline: a number expected" end
  local problem = given[name] and select(2, times.parse(given[name], core.wall()))
  return problem and ("--%s: %s"):format(name, problem)
end

--- Call this before anything slow, because a time such as "10m ago" counts from now.
---@param given table  after `check`
---@param name? string
---@return phub.backup.request
function points.request(given, name)
  local text = given[name or "time"]
  return {
    time = text and assert(times.parse(text, core.wall())),
    timeline = given.timeline and math.tointeger(given.timeline),
  }
end

return points
