-- What a restore reads: a single backup, or a point of an archive. All of it is checked and sorted by child first.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local catalog = require "phub.backup.archive.catalog"
local children = require "phub.backup.format.entries".children
local choose = require "phub.backup.archive.choose"
local core = require "phub.core"
local gaps = require "phub.backup.format.gaps"
local notices = require "phub.backup.notices"
local times = require "phub.backup.archive.times"
local timestamp = require "phub.internal.timestamp"

local HAS_STUB = 1 -- PH_ENTRY_HAS_STUB
local PART_BYTES = 1 << 20

local sources = {
  REPEATS = "the restored state has forgotten all later outside effects, so steps, HTTP requests and transactions " ..
    "of phub.sql may be repeated",
}

---@alias phub.backup.filter fun(kind: string, id: string, a: string): boolean  must also accept the deletions of what it accepts

---@class phub.backup.observer  sees some entries of each child before the source is used
---@field keeps phub.backup.filter
---@field visit fun(self: any, child: phub.backup.child, hub: string)

---@class phub.backup.request
---@field hub? string  which to read if the file has several
---@field time? integer  nil: the newest point
---@field timeline? integer
---@field keeps? phub.backup.filter  nil: all entries, with stubs for the bodies of segments
---@field observer? phub.backup.observer
---@field directory? string  for temporary files, instead of TMPDIR

---@class phub.backup.sorted: phub.backup.description
---@field utc string  its time in RFC 3339
---@field label string  its time for people
---@field distance string  from the wanted time, or from now
---@field sorter any
---@field bodies any  of the segments, whose entries have stubs: lua/src/storage/bodies.c
---@field first? string  the first batch, until it is taken
local Sorted = {}
Sorted.__index = Sorted

function Sorted:__close()
  self.sorter:__close()
  self.bodies:__close()
end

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

--- Iterates over parts of a batch of about 1 MB, with bodies in place of the stubs. Raises like `batches`.
---@param batch string
---@param wanted "all"|"bodies"  bodies: only the entries that had a stub
---@return fun(): string?
function Sorted:with_bodies(batch, wanted)
  local at = wanted == "bodies" and self.bodies:is_empty() and math.maxinteger or 1
  return function()
    local entries, bytes = {}, 0
    while at <= #batch and bytes < PART_BYTES do
      local kind, n, id, key, _, after = backup_file.ENTRY:unpack(batch, at)
      local entry
      if kind == "R" and n == HAS_STUB then
        entry = backup_file.ENTRY:pack(kind, 0, id, key, self.bodies:get(id, key))
      elseif wanted == "all" then
        entry = batch:sub(at, after - 1)
      end
      entries[#entries + 1] = entry
      bytes = bytes + #(entry or "")
      at = after
    end
    return entries[1] and table.concat(entries)
  end
end

--- Writes a single backup.
---@param path string
---@return string? problem
function Sorted:save(path)
  local writer <close>, problem = backup_file.create(path, self.hub, self.time, nil, true, self.may_have_requires)
  if not writer then return problem end
  for batch in self:batches() do
    for entries in self:with_bodies(batch, "all") do writer:write(entries) end
  end
  writer:finish(self.children, self.states, self.gaps)
  return writer.problem and ("%s: %s"):format(path, writer.problem)
end

---@param path string
---@param request phub.backup.request
---@param each fun(entries: string)
---@return table?
---@return string? problem
local function scan_point(path, request, each)
  local archive, problem = catalog.read(path)
  if not archive then return nil, problem end
  archive:warn_of_unfinished_copy()
  local point, objection = choose(archive, request.time, request.timeline)
  if not point then return nil, objection end
  local label = times.label(point.time)
  local place = point == archive.points[#archive.points] and "the newest" or "number " .. point.number
  local distance = times.distance(point.time, request.time or core.wall(), request.time and "the wanted time" or "now")
  notices.warn(("the point is %s, %s of timeline %d, %s"):format(label, place, point.timeline, distance))
  local found, failure = archive:scan_chain(point, each) ---@type table?, string?
  if not found then return nil, failure .. ". `phub verify` shows the points that can be restored" end
  found.utc = times.utc(point.time)
  found.label = label
  found.distance = distance
  return found
end

---@param path string
---@param request phub.backup.request
---@param each fun(entries: string)
---@return table?
---@return string? problem
local function scan_file(path, request, each)
  local found, problem = backup_file.scan(path, each, request.hub) ---@type table?, string?
  if not found then return nil, problem end
  found.utc = timestamp.utc(found.time * 1000)
  found.label = found.utc
  found.distance = times.distance(found.time * 1000, core.wall(), "now")
  notices.warn(("the backup is from %s, %s"):format(found.label, found.distance))
  return found
end

---@param sorter any
---@param entries string
---@param keeps? phub.backup.filter
local function add(sorter, entries, keeps)
  if not keeps then return sorter:add(entries) end
  backup_file.visit(entries, function(kind, id, a, b, n)
    if keeps(kind, id, a) then sorter:add(backup_file.ENTRY:pack(kind, n, id, a, b)) end
  end)
end

--- An observer has a sorter of its own, since a second pass would sort all entries again.
---@param path string
---@param request phub.backup.request
---@param sorter any
---@param bodies any
---@return phub.backup.sorted
local function read(path, request, sorter, bodies)
  local progress = backup_session.progress("reading " .. path)
  local observer = request.observer
  local observed <close> = observer and core.entries_sorter() ---@type any
  local scan = catalog.is_directory(path) and scan_point or scan_file
  local found, problem = scan(path, request, function(entries)
    add(sorter, request.keeps and entries or bodies:extract(entries), request.keeps)
    if observer then add(observed, entries, observer.keeps) end
    progress(#entries)
  end)
  if not found then error(problem, 0) end
  gaps.warn(path, found.gaps, found.is_joint and found.hub or nil)
  if not request.keeps then backup_session.progress "sorting the children" end
  if observer then
    for child in children(function() return observed:read() end) do observer:visit(child, found.hub) end
    observed:__close()
  end
  found.sorter = sorter
  found.bodies = bodies
  found.first = sorter:read() -- The sort blocks, so it must precede any session with the nodes.
  return setmetatable(found, Sorted)
end

---@param path string
---@param request phub.backup.request
---@return phub.backup.sorted?
---@return string? problem
function sources.read(path, request)
  local sorter, bodies
  local ok, result = pcall(function()
    sorter = core.entries_sorter(request.directory)
    bodies = core.entries_bodies()
    return read(path, request, sorter, bodies)
  end)
  if ok then return result end
  if sorter then sorter:__close() end
  if bodies then bodies:__close() end
  return nil, tostring(result)
end

--- The hubs of a file or an archive, without reading their entries.
---@param path string
---@param request phub.backup.request
---@return string[]?
---@return string? problem
function sources.hubs(path, request)
  if catalog.is_directory(path) then
    local archive, problem = catalog.read(path)
    if not archive then return nil, problem end
    local point, objection = choose(archive, request.time, request.timeline)
    if not point then return nil, objection end
    return backup_file.hubs(archive:path(point.name))
  end
  local real_path, kind = core.real_path(path)
  local is_absent = not real_path and not core.file_owner(path)
  if kind == "file" or is_absent then return backup_file.hubs(path) end
  return nil, path .. ": HUB=PLACE needs a readable regular file, since a pipe can be read only once"
end

--- True if the temporary files have failed, and the source is no pipe.
---@param path string
---@param problem string
---@return boolean
function sources.can_sort_elsewhere(path, problem)
  return problem:find "^the temporary files in " ~= nil and core.real_path(path) ~= nil
end

return sources
