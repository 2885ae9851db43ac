-- What a restore reads: a single backup, or a point of an archive. All of it is checked and sorted by child first.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local catalog = require "phub.backup.archive.catalog"
local choose = require "phub.backup.archive.choose"
local core = require "phub.core"
local gaps = require "phub.backup.format.gaps"
local notices = require "phub.backup.notices"
local times = require "phub.backup.archive.times"
local timestamp = require "phub.internal.timestamp"

local sources = {
  TIME = { value = "TIME", help = 'of an archive: the last point not after 14:04, "10m ago" or 2026-03-02T14:04:00Z' },
  TIMELINE = { value = "NUMBER", help = "of an archive: choose only among the points of this timeline" },
  REPEATS = "the restored state has forgotten all later outside effects, so steps, HTTP requests and transactions " ..
    "of phub.sql may be repeated",
}

---@class phub.backup.sorted: phub.backup.description
---@field utc string  its time in RFC 3339
---@field label string  its time for people
---@field sorter any
---@field first? string  the first batch, until it is taken
local Sorted = {}
Sorted.__index = Sorted

function Sorted:__close() self.sorter:__close() end

--- Iterates over strings with all entries of some children. The iterator raises if a temporary file fails.
---@param activity? string  for the progress
---@return fun(): string?
function Sorted:batches(activity)
  local progress = activity and backup_session.progress(activity)
  if not self.first then self.sorter:rewind() end
  return function()
    local entries = self.first or self.sorter:read()
    self.first = nil
    if entries and progress then progress(#entries) end
    return entries
  end
end

--- Writes a single backup.
---@param path string
---@return string? problem
function Sorted:save(path)
  local writer <close>, problem = backup_file.create(path, self.hub, self.time, nil, true)
  if not writer then return problem end
  for entries in self:batches() do writer:write(entries) end
  writer:finish(self.children, self.states, self.gaps)
  return writer.problem and ("%s: %s"):format(path, writer.problem)
end

---@param path string
---@param given table
---@param each fun(entries: string)
---@return table?
---@return string? problem
local function scan_point(path, given, each)
  local archive, problem = catalog.read(path)
  if not archive then return nil, problem end
  archive:warn_of_unfinished_copy()
  local time = given.time and assert(times.parse(given.time, core.wall()))
  local point, objection = choose(archive, time, given.timeline and math.tointeger(given.timeline))
  if not point then return nil, objection end
  local label = times.label(point.time)
  local place = point == archive.points[#archive.points] and "the newest" or "number " .. point.number
  notices.warn(("the point is %s, %s of timeline %d"):format(label, place, point.timeline))
  local found, failure = archive:scan_chain(point, each) ---@type table?, string?
  if not found then return nil, failure .. ". `phub verify` shows the points that can be restored" end
  found.utc = times.utc(point.time)
  found.label = label
  return found
end

---@param path string
---@param each fun(entries: string)
---@return table?
---@return string? problem
local function scan_file(path, _, each)
  local found, problem = backup_file.scan(path, each) ---@type table?, string?
  if not found then return nil, problem end
  found.utc = timestamp.utc(found.time * 1000)
  found.label = found.utc
  return found
end

---@param path string
---@param given table
---@param only? table<string, any>
---@param sorter any
---@return phub.backup.sorted
local function read(path, given, only, sorter)
  local progress = backup_session.progress("reading " .. path)
  local function add_if_wanted(kind, id, a, b, n)
    if only and only[id] then sorter:add(backup_file.ENTRY:pack(kind, n, id, a, b)) end
  end
  local scan = catalog.is_directory(path) and scan_point or scan_file
  local found, problem = scan(path, given, function(entries)
    if only then backup_file.visit(entries, add_if_wanted) else sorter:add(entries) end
    progress(#entries)
  end)
  if not found then error(problem, 0) end
  gaps.warn(path, found.gaps)
  if not only then backup_session.progress "sorting the children" end
  found.sorter = sorter
  found.first = sorter:read() -- The sort blocks, so it must precede any session with the nodes.
  return setmetatable(found, Sorted)
end

---@param path string
---@param given table  with --time and --timeline, which are checked
---@param only? table<string, any>  the ids of the wanted children
---@param directory? string  for temporary files, instead of TMPDIR
---@return phub.backup.sorted?
---@return string? problem
function sources.read(path, given, only, directory)
  local sorter
  local ok, result = pcall(function()
    sorter = core.entries_sorter(directory)
    return read(path, given, only, sorter)
  end)
  if ok then return result end
  if sorter then sorter:__close() end
  return nil, tostring(result)
end

--- True if the temporary files have failed, and the source is no pipe.
---@param path string
---@param problem string
---@return boolean
function sources.can_sort_elsewhere(path, problem)
  return problem:find "^the temporary files in " ~= nil and core.real_path(path) ~= nil
end

--- Finds mistakes in --time and --timeline.
---@param path? string
---@param given table
---@return string?
function sources.check(path, given)
  if not given.time and not given.timeline then return nil end
  local is_file = not path or core.real_path(path) and not catalog.is_directory(path)
  if is_file then return "--time and --timeline need the directory of an archive" end
  if given.timeline and not math.tointeger(given.timeline) then return "--timeline: a number expected" end
  local problem = given.time and select(2, times.parse(given.time, core.wall()))
  return problem and "--time: " .. problem
end

return sources
