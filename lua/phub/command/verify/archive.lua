-- `phub verify DIR`: checks every file of an archive.
local backup_session = require "phub.backup.client.session"
local command = require "phub.command"
local gaps = require "phub.backup.format.gaps"
local out = require "phub.command.base.print"
local survey = require "phub.backup.archive.survey"
local times = require "phub.backup.archive.times"

--- Joins consecutive points with one status. In a fork, or after a clock was set back, their times do not ascend.
---@param verdicts phub.archive.verdict[]
---@param format fun(time: integer): string
---@return { timeline: integer, status: string, points: integer, from: string, to: string }[]
local function ranges_of(verdicts, format)
  local ranges, earliest, latest = {}, 0, 0
  for i, verdict in ipairs(verdicts) do
    local range, point = ranges[#ranges], verdict.point
    local is_alike = range and range.status == verdict.status and range.timeline == point.timeline
    if not is_alike or point.number > verdicts[i - 1].point.number + 1 then
      range = { timeline = point.timeline, status = verdict.status, points = 0 }
      earliest, latest = point.time, point.time
      table.insert(ranges, range)
    end
    range.points = range.points + 1
    earliest = math.min(earliest, point.time)
    latest = math.max(latest, point.time)
    range.from, range.to = format(earliest), format(latest)
  end
  return ranges
end

---@param directory string
---@param prints_json? boolean
---@return integer  the exit code
return function(directory, prints_json)
  local progress = backup_session.progress("checking " .. directory)
  local missing -- in the newest point
  local found, failure = survey(directory, function(archive, point)
    local description, problem = archive:scan(point, function(entries) progress(#entries) end)
    missing = description and description.gaps
    return description, problem
  end)
  if not found then
    out.complain(assert(failure))
    return command.NO
  end
  for _, problem in ipairs(found.problems) do out.complain(problem) end
  gaps.warn("the newest point", missing)
  local is_intact = not found.problems[1] and not missing
  if prints_json then
    out.json { archive = directory, hub = found.hub, ranges = ranges_of(found.verdicts, times.utc),
      problems = found.problems[1] and found.problems, missing = missing }
  else
    if is_intact then out.line(out.plain(("%s is intact: hub %s"):format(directory, found.hub))) end
    for _, range in ipairs(ranges_of(found.verdicts, times.label)) do
      out.line(("timeline %d, %s to %s: %d %s point%s"):format(range.timeline, range.from, range.to, range.points,
        range.status, range.points == 1 and "" or "s"))
    end
  end
  return is_intact and command.DONE or command.NO
end
