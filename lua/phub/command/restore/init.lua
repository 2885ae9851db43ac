-- `phub restore`: fills an empty cluster, or the storages of one that is yet to start, from a backup.
--
-- All storages are marked before any is filled, and each loses its mark when it is complete. So after an interruption,
-- every hub either is at the instant of the backup, or does not start.
local bulk = require "phub.command.base.bulk"
local close_all = require "phub.backup.close_all"
local cluster = require "phub.command.restore.cluster"
local command = require "phub.command"
local core = require "phub.core"
local database = require "phub.command.restore.database"
local directory = require "phub.command.restore.directory"
local out = require "phub.command.base.print"
local places = require "phub.command.restore.places"
local points = require "phub.command.base.points"
local sources = require "phub.backup.client.source"
local storage = require "phub.hub.storage"

---@class phub.restore.observer: phub.backup.observer  counts the work that the restored hub resumes by itself
---@field list fun(self: any): table[]
---@field show fun(self: any, write: fun(line: string))

---@class phub.restore.target  a storage that no node uses yet
---@field ADVICE phub.restore.advice
---@field path? string  of a directory
---@field fill fun(self: any, source: phub.backup.sorted): true?, phub.error?
---@field cancel fun(self: any)  removes the mark, before `fill`
---@field give_to_owner fun(self: any): string?

---@class phub.restore.job: phub.restore.place  the work on one hub
---@field prefix string  of messages: it names the hub if the backup has several
---@field request phub.backup.request
---@field target? phub.restore.target
---@field source phub.backup.sorted

---@param job phub.restore.job
---@param err phub.error
---@return integer  the exit code
local function fail(job, err)
  if job.prefix == "" then return command.failed(err) end
  local code = command.failed(core.error(err.code, job.prefix .. err.message))
  local may_be_restored = err.code == "storage_in_use"
  if may_be_restored then out.complain(("if this backup has filled it, give --storage %s=done"):format(job.hub)) end
  return code
end

---@param job phub.restore.job
---@return phub.restore.target?, phub.error?
local function open_target(job)
  local checked = { hub_id = "restore", runs_children = true }
  local _, err = storage.configure(checked, job.storage)
  if err then return nil, err end
  if checked.database then return database.open(checked.database, job.hub) end
  return directory.open(checked.storage_path)
end

---@param jobs phub.restore.job[]
local function cancel(jobs)
  for i = #jobs, 1, -1 do -- a later directory may lie in an earlier one
    if jobs[i].target then jobs[i].target:cancel() end
  end
end

--- The storages are marked before the file is read, which may take minutes.
---@param jobs phub.restore.job[]
---@param resources phub.backup.resources
---@return integer? code  of a failure
local function mark_all(jobs, resources)
  for _, job in ipairs(jobs) do
    local target, refusal = open_target(job)
    if not target then
      cancel(jobs)
      return fail(job, assert(refusal))
    end
    job.target = resources:add(target)
  end
  return nil
end

--- In a container, the new directory may be on the only volume that has room.
---@param path string
---@param job phub.restore.job  its request gets the count of pending work as its observer
---@return phub.backup.sorted?
---@return string? problem
local function read_source(path, job)
  local request, folder = job.request, job.target and job.target.path
  request.observer = command.extension.count_pending()
  local source, problem = sources.read(path, request)
  if not problem or not sources.can_sort_elsewhere(path, problem) then return source, problem end
  if not folder then return nil, problem .. ". Set TMPDIR to a directory with room for three times the backup" end
  out.complain(("%s; sorting in %s instead"):format(problem, folder))
  request.observer = command.extension.count_pending()
  request.directory = folder
  return sources.read(path, request)
end

--- The file is opened anew for each hub, and a scheduled backup may take its name meanwhile.
---@param path string
---@param jobs phub.restore.job[]
---@param resources phub.backup.resources
---@return integer? code  of a failure
local function read_all(path, jobs, resources)
  for _, job in ipairs(jobs) do
    local source, problem = read_source(path, job)
    if source then
      job.source = resources:add(source)
      local is_replaced = source.time ~= jobs[1].source.time or source.hub ~= (job.hub or source.hub)
      if is_replaced then problem = path .. " was replaced while it was read; restore again" end
    end
    if problem then
      out.complain(problem)
      local has_sigint = problem:find "interrupted!$" -- which the interpreter raises
      if not has_sigint then cancel(jobs) end
      return command.NO
    end
  end
  return nil
end

---@param job phub.restore.job
---@param at? string
---@return integer? code  of a failure
local function fill(job, at)
  local work = job.request.observer --[[@as phub.restore.observer?]]
  if work then work:show(function(line) bulk.note(job.prefix .. line) end) end
  local _, err, advice
  if job.target then
    _, err = job.target:fill(job.source)
    advice = err and err.code ~= "storage_in_use" and job.target.ADVICE
  else
    _, err, advice = cluster.fill(at, job.source)
  end
  if not err then return nil end
  local code = fail(job, err)
  if advice then out.complain(advice) end
  return code
end

---@param jobs phub.restore.job[]
---@param at? string
---@return integer? code  of a failure
local function fill_all(jobs, at)
  local skips = {}
  local has_wrong_owner = false
  for _, job in ipairs(jobs) do
    local code = fill(job, at)
    if code then
      if skips[1] then out.complain("some hubs are restored. Restore again with " .. table.concat(skips, " ")) end
      return code
    end
    table.insert(skips, ("--storage %s=done"):format(job.source.hub))
    local problem = job.target and job.target:give_to_owner()
    if problem then
      out.complain(problem)
      has_wrong_owner = true
    end
  end
  if has_wrong_owner then return command.NO end
  out.complain(sources.REPEATS)
  return nil
end

---@param given table
---@param job phub.restore.job
local function show_result(given, job)
  local source = job.source
  local work = job.request.observer --[[@as phub.restore.observer?]]
  if given.json then
    return out.json { hub = source.hub, time = source.utc, children = source.children, states = source.states,
      missing = source.gaps, pending = work and work:list(), dry_run = given["dry-run"] }
  end
  local function write(line) out.line(out.plain(line)) end
  if work and given["dry-run"] then work:show(function(line) write(job.prefix .. line) end) end
  write(("hub %s %s restored to %s: %d children, %d saved states"):format(source.hub,
    given["dry-run"] and "would be" or "is", source.label, source.children, source.states))
end

---@param given table
---@return phub.restore.job[]?
---@return integer? code  of a failure
local function list_jobs(given)
  local request = points.request(given)
  local hubs, unreadable = sources.hubs(given[1], request)
  for _, word in ipairs(given.storage or {}) do
    if not hubs and places.name_in(word) then
      out.complain(assert(unreadable))
      return nil, command.NO
    end
  end
  local jobs, problem = places.assign(given, hubs or {})
  if not jobs then return nil, command.misused(assert(problem)) end
  ---@cast jobs phub.restore.job[]
  for _, job in ipairs(jobs) do
    job.prefix = hubs and hubs[2] and ("hub %s: "):format(job.hub) or ""
    job.request = { hub = job.hub, time = request.time, timeline = request.timeline }
  end
  return jobs
end

---@param given table
---@return integer?
local function run(given)
  if given.storage and given.at then return command.misused "restore: --at does not go with --storage" end
  local jobs, code = list_jobs(given)
  if not jobs then return code end
  local resources <close> = close_all()
  local writes = not given["dry-run"]
  if given.storage and writes then code = mark_all(jobs, resources) end
  code = code or read_all(given[1], jobs, resources)
  if writes then code = code or fill_all(jobs, given.at) end
  if code then return code end
  for _, job in ipairs(jobs) do show_result(given, job) end
  return command.DONE
end

return {
  summary = "fills an empty cluster from a backup or an archive",
  notes = [[
The cluster may have any size and either storage. Start its nodes, keep clients away, and restore. If the program starts
children by itself, use --storage before the nodes start: once for a database, or once for each node's directory.
A backup of several hubs always needs that, with a place for each hub. HUB=done skips one that is restored already:
  phub restore monday.phub --storage actors=/data/actors --storage grid=/data/grid
Never run the restored cluster beside the original: both would run the same steps and timers.]],
  arguments = "FILE|DIR",
  least = 1,
  check = function(given) return points.check(given[1], given) end,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    storage = { value = "[HUB=]PLACE", several = true,
      help = "fill this directory, PostgreSQL URL or env:NAME, which no node uses yet" },
    ["dry-run"] = { help = "show the point and what would run again, and change nothing" },
    time = points.TIME,
    timeline = points.TIMELINE,
    json = { help = "print JSON" },
  },
  run = run,
}
