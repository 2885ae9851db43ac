-- `phub archive`: lists the points of an archive, or tells a cluster that its archiver is gone.
local backup_session = require "phub.backup.client.session"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local survey = require "phub.backup.archive.survey"
local times = require "phub.backup.archive.times"

local GAP_FACTOR, LEAST_GAP_MS = 3, 10000

---@param path string
---@return integer
local function size_of(path)
  local file <close> = io.open(path, "rb")
  return file and file:seek "end" or 0
end

---@param points phub.archive.point[]
---@param i integer
---@return string  a remark if the point has come much later than the one before did
local function describe_gap(points, i)
  if i < 3 then return "" end
  local gap, usual = points[i].time - points[i - 1].time, points[i - 1].time - points[i - 2].time
  return gap > math.max(GAP_FACTOR * usual, LEAST_GAP_MS) and (", after a gap of %d s"):format(gap // 1000) or ""
end

---@param given table
---@return integer
local function list(given)
  local found, failure = survey(given[2], function(archive, point) return archive:skim(point) end)
  if not found then
    out.complain(assert(failure))
    return command.NO
  end
  local rows = given.json and {} or { { "TIMELINE", "POINT", "TIME", "KIND", "SIZE", "STATUS" } }
  for i, verdict in ipairs(found.verdicts) do
    local point, path = verdict.point, found.archive:path(verdict.point.name)
    if given.json then
      table.insert(rows, { timeline = point.timeline, number = point.number, time = times.utc(point.time),
        base = point.is_base, bytes = size_of(path), status = verdict.status, file = path })
    else
      table.insert(rows, { tostring(point.timeline), tostring(point.number), times.label(point.time),
        point.is_base and "base" or "diff", backup_session.size(size_of(path)),
        verdict.status .. describe_gap(found.archive.points, i) })
    end
  end
  if given.json then out.json(rows) else out.columns(rows) end
  for _, problem in ipairs(found.problems) do out.complain(problem) end
  return command.DONE
end

---@param given table
---@return integer
local function retire(given)
  local link, problem = require "phub.command.base.link".open(given.at)
  if not link then return command.failed(core.error("noconnection", problem)) end
  local _, err = link:ask { "expect_point", given.hub or false, 0 }
  if err then return command.failed(err) end
  if given.json then out.json { retired = true } else out.line "the reachable nodes expect no further point" end
  return command.DONE
end

---@param given table
---@return string?
local function check(given)
  local is_valid = given[1] == (given[2] and "list" or "retire")
  return not is_valid and "list DIR or retire expected" or nil
end

return {
  summary = "lists the points of an archive of phub backup",
  notes = [[
`phub archive list DIR` reads only both ends of each file; `phub verify DIR` checks all of it.
`phub archive retire` ends the problem late_archive, after you have stopped an archiver for good.]],
  arguments = "list DIR | retire",
  least = 1,
  most = 2,
  check = check,
  asks = false,
  options = {
    at = { value = "NODE", help = "with retire: the name or address of a node (default: PHUB_NODE, or a local node)" },
    hub = { value = "ID", help = "with retire: only this hub" },
    json = { help = "print JSON" },
  },
  run = function(given)
    if given[1] == "list" then return list(given) end
    return require "phub".run(function() return retire(given) end)
  end,
}
