-- Adds a single backup to an archive, as a point.
--
-- There is no cache that could be stale. The backup is compared with the very files that a restore would read, so each
-- point also verifies all that it builds on.
local backup_file = require "phub.backup.format.file"
local catalog = require "phub.backup.archive.catalog"
local core = require "phub.core"
local notices = require "phub.backup.notices"

-- A chain ends at the first of these limits, or when its differences outweigh its base and the last number.
local MAX_CHAIN_POINTS, MAX_CHAIN_MS, SMALL_BYTES = 1440, 7 * 86400000, 64 << 10

---@class phub.archive.addition
---@field archive phub.archive
---@field workspace string  has the file `backup`
---@field summary phub.backup.summary  of that file. It becomes that of the point
---@field starts_timeline? boolean
---@field keep_ms? integer
---@field first_kept? integer  if points will be deleted afterwards

---@param addition phub.archive.addition
---@param last? phub.backup.header
---@return string? problem
local function check_cluster(addition, last)
  local summary, directory = addition.summary, addition.archive.directory
  if not last then return nil end
  if last.hub ~= summary.hub then
    return ("%s is an archive of hub %s; each hub needs its own"):format(directory, last.hub)
  end
  local cluster = last.position.cluster
  if addition.starts_timeline or cluster == summary.cluster or cluster == 0 then return nil end
  return ("%s is an archive of another cluster. If this one replaces it, as after a restore, stop any archiver " ..
    "and run once as its user: phub backup --archive %s --new-timeline"):format(directory, directory)
end

---@param addition phub.archive.addition
---@param previous phub.archive.point
---@param digests any
---@return "open"|"full"|"broken"  the state of its chain
local function load_chain(addition, previous, digests)
  local base_bytes, other_bytes = 0, 0
  local _, problem, base = addition.archive:scan_chain(previous, function(entries, point)
    digests:add(entries)
    if point.is_base then base_bytes = base_bytes + #entries else other_bytes = other_bytes + #entries end
  end)
  if not base then
    notices.warn(problem .. "; the new point is a base, which does not need that file")
    return "broken"
  end
  local is_long = previous.number - base.number + 1 >= MAX_CHAIN_POINTS
  local is_old = addition.summary.time - base.time >= math.min(addition.keep_ms or math.huge, MAX_CHAIN_MS)
  local is_heavy = other_bytes > math.max(base_bytes, SMALL_BYTES)
  return (is_long or is_old or is_heavy) and "full" or "open"
end

--- Writes deletions for the entries that the backup lacks. Those of ruined children stay, and a base repeats them.
---@param addition phub.archive.addition
---@param digests any
---@param writer phub.backup.writer
---@param is_base boolean
---@return string? problem
local function write_vanished(addition, digests, writer, is_base)
  local archive, summary = addition.archive, addition.summary
  local is_ruined, is_stale = {}, {}
  for _, id in ipairs(summary.ruined or {}) do is_ruined[id] = true end
  local _, problem = archive:scan_chain(archive.points[#archive.points], function(entries)
    local parts = {}
    backup_file.visit(digests:vanished(entries), function(kind, id, a, b, n)
      if is_ruined[id] then
        is_stale[id] = true
        if kind == "C" then summary.children = summary.children + 1 end
        if kind == "S" then summary.states = summary.states + 1 end
        if is_base then table.insert(parts, backup_file.ENTRY:pack(kind, n, id, a, b)) end
      elseif not is_base then
        local key = kind == "R" and core.digest("sha256", a) or "" -- the key itself may have been erased
        table.insert(parts, backup_file.ENTRY:pack(kind:lower(), 0, id, key, ""))
      end
    end)
    writer:write(table.concat(parts))
  end)
  for _, gap in ipairs(summary.gaps or {}) do
    if gap.kind == "ruined" and is_stale[gap.id or next(is_stale)] then gap.kind = "stale" end
  end
  return problem
end

---@param addition phub.archive.addition
---@param digests? any  of the previous point
---@param position phub.backup.position
---@param is_base boolean
---@return string? problem
local function write_point(addition, digests, position, is_base)
  local summary, path = addition.summary, addition.workspace .. "/point"
  local writer <close>, failure =
    backup_file.create(path, summary.hub, summary.time // 1000, position, false, summary.may_have_requires)
  if not writer then return failure end
  local _, problem = backup_file.scan(addition.workspace .. "/backup", function(entries)
    local changed = digests and digests:changed(entries)
    writer:write(is_base and entries or assert(changed))
  end)
  if digests and digests:has_vanished() then problem = problem or write_vanished(addition, digests, writer, is_base) end
  if problem then return problem end
  if not writer:finish(summary.children, summary.states, summary.gaps) then return path .. ": " .. writer.problem end
  summary.bytes = writer.bytes
  return nil
end

---@param addition phub.archive.addition
---@param point phub.archive.point
---@return string? problem
local function publish(addition, point)
  local path = addition.archive:path(point.name)
  local ok, problem = core.make_directory(addition.archive:path(tostring(point.timeline)))
  if not ok then return problem end
  ok, problem = core.publish_file(addition.workspace .. "/point", path)
  addition.summary.file = path
  return not ok and ("%s: %s"):format(path, problem) or nil
end

---@param points phub.archive.point[]
---@return integer
local function unused_timeline(points)
  local highest = 0
  for _, point in ipairs(points) do highest = math.max(highest, point.timeline) end
  return highest + 1
end

--- Files that are missing before the oldest one count as lost, until they would have expired.
---@param addition phub.archive.addition
---@param last? phub.backup.header
---@param oldest phub.archive.point
---@return integer
local function first_kept_of(addition, last, oldest)
  local recorded = last and last.position.first_kept or oldest.number
  local has_expired = addition.keep_ms and oldest.time <= addition.summary.time - addition.keep_ms
  return math.max(recorded, addition.first_kept or 0, has_expired and oldest.number or 0)
end

---@param addition phub.archive.addition
---@return phub.archive.point?
---@return phub.error?  `storage_in_use`: the archive belongs to another cluster
return function(addition)
  local points, summary = addition.archive.points, addition.summary
  local last = addition.archive:last_header()
  local objection = check_cluster(addition, last)
  if objection then return nil, core.error("storage_in_use", objection) end

  local previous = points[#points]
  local continues = previous and not addition.starts_timeline
  local digests <close> = core.entries_digests()
  local chain = continues and load_chain(addition, previous, digests) or "broken"
  local timeline = continues and previous.timeline or unused_timeline(points)
  local point = catalog.new_point(timeline, previous and previous.number + 1 or 1, summary.time, chain ~= "open")
  local position = {
    name = point.name,
    previous = previous and previous.name or "",
    cluster = summary.cluster,
    first_kept = first_kept_of(addition, last, points[1] or point),
    is_incomplete = summary.gaps ~= nil,
  }
  local problem = write_point(addition, chain ~= "broken" and digests or nil, position, point.is_base)
  problem = problem or publish(addition, point)
  if problem then return nil, core.error("io", problem) end
  if not previous then
    notices.warn(("%s is a new archive. Do not copy it into an older one: to continue that, put its files here " ..
      "instead"):format(addition.archive.directory))
  end
  return point
end
