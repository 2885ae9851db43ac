-- `phub archive`: lists the points of an archive or their changes, or tells a cluster that its archiver is gone.
local actor_ids = require "phub.command.base.actor_ids"
local backup_session = require "phub.backup.client.session"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local point_options = require "phub.command.base.points"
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
  if given[1] == "changes" and given[2] then
    if not given.since then return "changes needs --since TIME" end
    if given[3] and not actor_ids.as_type(given[3]) then return given[3] .. ": the name of an actor type expected" end
    return point_options.check(given[2], given, "since") or point_options.check(given[2], given, "until")
  end
  local is_valid = given[1] == (given[2] and "list" or "retire") and not given[3]
  if not is_valid then return "changes DIR, list DIR or retire expected" end
  for _, name in ipairs { "since", "until", "timeline", "created", "changed", "deleted" } do
    if given[name] then return ("--%s goes only with changes"):format(name) end
  end
  return nil
end

return {
  summary = "lists the points of an archive of phub backup, or the actors that have changed",
  notes = [[
`phub archive list DIR` reads only both ends of each file; `phub verify DIR` checks all of it.
`phub archive changes` lists the actors whose state, rows or timers differ between two points, for `phub restore`:
  phub archive changes /backup/shop --since 14:04 --deleted customer > victims.txt
  phub restore /backup/shop --time 14:04 --only victims.txt
`phub archive retire` ends the problem late_archive, after you have stopped an archiver for good.]],
  arguments = "list DIR | changes DIR [TYPE] | retire",
  least = 1,
  most = 3,
  check = check,
  asks = false,
  options = {
    at = { value = "NODE", help = "with retire: the name or address of a node (default: PHUB_NODE, or a local node)" },
    hub = { value = "ID", help = "with retire: only this hub" },
    since = { value = "TIME", help = "with changes: from the last point that is not after this time" },
    ["until"] = { value = "TIME", help = "with changes: to the last point that is not after it (default: the newest)" },
    timeline = point_options.TIMELINE,
    created = { help = "with changes: list the actors that only the later point has" },
    changed = { help = "with changes: list the actors that both points have" },
    deleted = { help = "with changes: list the actors that only the earlier point has" },
    json = { help = "print JSON" },
  },
  run = function(given)
    if given[1] == "list" then return list(given) end
    if given[1] == "changes" then return require "phub.command.archive.changes"(given) end
    return require "phub".run(function() return retire(given) end)
  end,
}
