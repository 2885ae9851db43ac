-- Finds out which points of an archive can be restored, and which files are to blame for the others.
local catalog = require "phub.backup.archive.catalog"
local core = require "phub.core"
local forks = require "phub.backup.archive.forks"
local notices = require "phub.backup.notices"

---@class phub.archive.verdict
---@field point phub.archive.point
---@field status "complete"|"incomplete"|"unrestorable"

---@class phub.archive.survey
---@field archive phub.archive
---@field hub? string
---@field verdicts phub.archive.verdict[]
---@field problems string[]

---@param archive phub.archive
---@param i integer  of a point whose predecessor is missing
---@param name string  of that one
---@param first_kept integer
---@return string
local function describe_missing(archive, i, name, first_kept)
  local before = archive.points[i - 1]
  local others = archive.points[i].number - 1 - math.max(before and before.number + 1 or 0, first_kept)
  local text = archive:path(name) .. ": the file is missing"
  return others > 0 and ("%s, with the %d before it"):format(text, others) or text
end

---@param archive phub.archive
---@param point phub.archive.point
---@return boolean
local function has_just_expired(archive, point)
  if core.real_path(archive:path(point.name)) then return false end
  local present = catalog.read(archive.directory)
  return present ~= nil and not present.by_name[point.name]
end

---@param archive phub.archive
---@return string?
local function find_fork(archive)
  local one, other = forks.find(archive)
  if not one or not other then return nil end
  return ("the archive forks at %s and %s: two archivers have written to it"):format(one.name, other.name)
end

---@param directory string
---@param read fun(archive: phub.archive, point: phub.archive.point): phub.backup.header?, string?
---@return phub.archive.survey?
---@return string? problem
local function survey(directory, read)
  local archive, failure = catalog.read(directory)
  if not archive then return nil, failure end
  archive:warn_of_unfinished_copy()
  if not archive.points[1] then return nil, directory .. " has no point of an archive" end
  local last = archive:last_header()
  local first_kept = last and last.position.first_kept or 1
  local verdicts, problems, is_restorable = {}, {}, {}
  for i, point in ipairs(archive.points) do
    local header, problem = read(archive, point)
    if not header and has_just_expired(archive, point) then return survey(directory, read) end
    local status = "unrestorable"
    if header then
      local previous = header.position.previous
      is_restorable[point.name] = point.is_base or is_restorable[previous]
      if is_restorable[point.name] then status = header.position.is_incomplete and "incomplete" or "complete" end
      local needs_previous = point.number > first_kept or point.number == first_kept and not point.is_base
      local lacks_previous = not archive.by_name[previous]
      if lacks_previous and needs_previous then
        problem = describe_missing(archive, i, previous, first_kept)
      elseif lacks_previous and not point.is_base then -- no fault in a copy that was made during the deletion
        notices.warn(archive:path(previous) .. ": the file is missing, and only expired points need it")
      end
    end
    problems[#problems + 1] = problem
    verdicts[i] = { point = point, status = status }
  end
  problems[#problems + 1] = find_fork(archive)
  return { archive = archive, hub = last and last.hub, verdicts = verdicts, problems = problems }
end

return survey
