-- `phub each`: calls a method of the actors that a query finds or that are named, or deletes them.
local actor_ids = require "phub.app.command.base.actor_ids"
local bulk = require "phub.command.base.bulk"
local check_file_name = require "phub.command.base.check_file_name"
local clusters = require "phub.command.base.clusters"
local command = require "phub.command"
local conditions = require "phub.app.command.base.conditions"
local core = require "phub.core"
local jobs = require "phub.app.command.each.job"
local link = require "phub.command.base.link"
local lists = require "phub.app.command.each.list"
local method = require "phub.app.command.base.method"
local named_actors = require "phub.app.command.base.named_actors"
local out = require "phub.command.base.print"
local repeats = require "phub.app.command.each.repeats"
local selection = require "phub.app.command.each.selection"
local shell_word = require "phub.internal.shell_word"
local work = require "phub.app.command.each.work"

local MAX_CONCURRENCY, NAMED = 1000, 3
local SUMMARY = { { "gone", "no longer there" }, { "new", "created again and kept" }, { "refused", "refused" },
  { "open", "failed or not tried" } }

local function concurrency_of(given)
  local count = math.tointeger(given.concurrency or bulk.CONCURRENCY)
  return count and count >= 1 and count <= MAX_CONCURRENCY and count or nil
end

local function is_condition(word) return word:find "^[%a_][%w_]*[=<][^=]" or word:find "^[%a_][%w_]*>=." end

--- Sets `given.type`, and `given.ids` unless the first word is a type.
---@param given table
---@return string?
local function read_selection(given)
  given.type = named_actors.as_type(given[1])
  if given.type then return nil end
  for _, word in ipairs(given) do
    if is_condition(word) then return word .. ": a condition follows a type, and ids go with no condition" end
  end
  local named, problem = named_actors.read(given, { will_ask = not given.yes })
  if not named then return problem end
  if next(named.types) then return next(named.types) .. ": a type does not go with ids" end
  given.ids = named.ids
  given.type = actor_ids.type_of(named.ids[1])
  for _, id in ipairs(named.ids) do
    if actor_ids.type_of(id) ~= given.type then return ("%s: an id of the type %s expected"):format(id, given.type) end
  end
end

local function check(given)
  if not concurrency_of(given) then return ("--concurrency: 1 to %d expected"):format(MAX_CONCURRENCY) end
  if not bulk.timeout_of(given) then return bulk.BAD_TIMEOUT end
  if given.resume then
    local has_plan = given[1] or given.call or given.delete or given.erase or given.file or given.again
    return has_plan and "--resume takes the actors and the action from its file" or nil
  end
  if not given[1] then return "too few arguments: TYPE expected, before --call" end
  if (given.call ~= nil) == (given.delete ~= nil) then return "either --call METHOD or --delete expected" end
  if given.erase and not given.delete then return "--erase needs --delete" end
  local objection = given.file and check_file_name(given.file)
  if objection then return ("--file %s: %s"):format(given.file, objection) end
  if given.file and core.real_path(given.file) then
    return given.file .. " exists: continue it with --resume, or give a list of ids in place of the type"
  end
  return read_selection(given)
end

-- Lua ignores a surplus argument, so a misplaced condition would call more actors than were meant.
local function check_argument(word)
  if not is_condition(word) then return nil end
  return word .. " looks like a condition: put it before --call, or after -- if it is an argument"
end

local function confirm(given, job, take)
  local ids, call, count = {}, job.call, job.counts.open
  for i = 1, math.min(count, NAMED) do ids[i] = take().id end
  if count > NAMED then table.insert(ids, "...") end
  bulk.note(("%s: %s"):format(bulk.counted(count, "actor"), table.concat(ids, ", ")))
  if job.erases then return bulk.confirm(given, "Erase each, with its rows, timers, tasks and earlier replies?") end
  if not call then return bulk.confirm(given, "Delete each, with its rows, timers and tasks?") end
  return bulk.confirm(given, ("Call %s(%s) on each?"):format(call[1], table.concat(call, ", ", 2)))
end

local function fail(problem)
  out.complain(problem)
  return command.NO
end

local function resume_hint(given, job)
  local nodes = given.at:gsub("[%s,]+", ",")
  return ("continue with: phub each --resume %s --at %s"):format(shell_word(job.path), shell_word(nodes))
end

local function report(given, job, failures)
  local counts = job.counts
  local parts = { ("%d of %s %s"):format(counts.done, bulk.counted(counts.total, "actor"),
    job.call and "called" or job.erases and "erased" or "deleted") }
  for _, part in ipairs(SUMMARY) do
    if counts[part[1]] > 0 then table.insert(parts, ("%d %s"):format(counts[part[1]], part[2])) end
  end
  if given.json then out.json { counts = counts, failures = failures } else out.line(table.concat(parts, ", ")) end
  if counts.open > 0 then out.complain(resume_hint(given, job)) end
  return counts.open + counts.refused > 0 and command.NO or command.DONE
end

local function default_name(key) return ("phub-each-%s.txt"):format(key) end

local function perform(session, job)
  local file <close>, problem = io.open(job.path, "rb")
  problem = problem or jobs.open(job)
  if not file or problem then return fail(problem) end
  local _ <close> = job.file
  local code = report(session.given, job, work.perform(session, job, jobs.open_items(job, file)))
  problem = job.counts.open == 0 and repeats.close(session, job) or nil
  if problem then
    return fail(("the end of the run is not recorded (%s); %s"):format(problem, resume_hint(session.given, job)))
  end
  if code == command.DONE and job.path:match "[^/]*$" == default_name(job.key) then os.remove(job.path) end
  return code
end

-- A node that was starting when the command connected has had no id yet, so this asks again.
---@param session phub.each.session
---@param job phub.each.job
---@return string? problem
local function keep_to_cluster_of(session, job)
  local verdict
  local found, err = bulk.persist(session.given, session.ms, function(node)
    local cluster, problem = link.identify(node, true)
    verdict = cluster and job.cluster and clusters.compare(job.cluster, cluster)
    if verdict ~= "unknown" then return cluster, problem end
    return nil, core.error("again", ("%s has no stored actors, unlike the cluster of %s"):format(node.node, job.path))
  end)
  if not found then return tostring(err) end
  if verdict == "other" and found.id and found.id == job.cluster.id then
    return ("%s belongs to %s, whose storage was elsewhere, so this seems to be a copy; nothing was changed. Choose " ..
      "a node with --at, or delete the file's line \"cluster\" if the storage has only moved")
      :format(job.path, clusters.describe(job.cluster))
  elseif verdict == "other" then
    return ("%s belongs to %s, and this is %s; nothing was changed. Choose a node with --at")
      :format(job.path, clusters.describe(job.cluster), clusters.describe(found))
  end
  link.pin(found)
  session.given.cluster = found
end

local function resume(session)
  local file <close>, unopened = io.open(session.given.resume, "rb")
  if not file then return fail(unopened) end
  local job, problem = jobs.read(session.given.resume, file)
  if job then problem = work.expiry(job) or keep_to_cluster_of(session, job) end
  if not job or problem then return fail(problem) end
  if not job.cluster then
    out.complain(("warning: %s does not name its cluster, like the files of phub 0.5.0"):format(job.path))
  end
  if job.counts.open > 0 and not confirm(session.given, job, jobs.open_items(job, file)) then return command.NO end
  local refusal, has_other_run = repeats.open(session, job) -- the first command may have failed to
  if refusal and not has_other_run then return fail(refusal) end
  return perform(session, job)
end

---@param session phub.each.session
---@param list phub.each.list
---@return integer? code  of a failure
local function select_actors(session, list)
  local given = session.given
  if given.ids then
    local failure = selection.fill_by_ids(session, given.type, given.ids, list)
    return failure and command.failed(failure)
  end
  local words = { table.unpack(given, 2) }
  local where, problem = conditions.parse(words)
  if problem then return command.misused(problem) end
  local plan, err = require "phub.app.find.query".plan(given.type, { where = where, select = {} })
  if not plan then return command.misused(assert(err).message) end
  local failure = selection.fill(session, plan, words, list)
  return failure and command.failed(failure)
end

local function begin(session)
  local given = session.given
  local key = ("%016x"):format(((">i8"):unpack(core.random_bytes(8))))
  local path = given.file or default_name(key)
  local digest = given.call and repeats.digest_of(given)
  local problem = repeats.check(session, digest)
  if problem then return fail(problem) end
  local list <close> = lists.new(path)
  local failure = select_actors(session, list)
  if failure then return failure end
  local job = jobs.new(path, key, given.call, list.count)
  job.erases = given.erase
  job.digest = digest
  if list.count == 0 then return report(given, job, {}) end
  problem = keep_to_cluster_of(session, job)
  if problem then return fail(problem) end
  if not confirm(given, job, list:items()) then return command.NO end
  job.cluster = given.cluster
  job.time = os.time()
  problem = jobs.create(job, list)
  if problem then return fail(problem .. "; nothing was changed. Choose another place with --file") end
  local refusal, has_other_run = repeats.open(session, job)
  if has_other_run then os.remove(job.path) end
  if refusal then return fail(has_other_run and refusal or ("%s; %s"):format(refusal, resume_hint(given, job))) end
  bulk.note("if this is interrupted, " .. resume_hint(given, job))
  return perform(session, job)
end

return {
  summary = "calls a method of each actor that meets the conditions, or deletes these actors",
  notes = [[
Shows how many actors match, and asks. It creates no actor, and deletes none that was created after the listing.
  phub each customer plan=trial --call extend 14
  phub each customer tenant=acme --delete
With ids, or a LIST of them (- for standard input), it acts on just these, and --erase also reaches deleted ones.
  phub each customer:ann leavers.txt --delete --erase
The ids and the progress are saved in a file. For 24 hours, --resume continues from it without a second effect, and
repeats the calls that have raised an error. Until then, the same line is refused while that run is unfinished.]],
  arguments = "(TYPE [FIELD=VALUE ...] | (ID | LIST)...) (--call METHOD [ARG...] | --delete [--erase])",
  most = math.maxinteger,
  check = check,
  asks = true,
  options = {
    call = { value = "METHOD", takes_rest = true, check_rest = check_argument,
      help = "call this method, with the arguments that follow" },
    delete = { help = "delete the actors, also of a type that the code no longer has" },
    erase = { help = "with --delete: also remove their earlier replies and suspended tasks" },
    yes = bulk.YES,
    file = { value = "FILE", help = "keep the progress here (default: phub-each-KEY.txt, removed after a success)" },
    resume = { value = "FILE", help = "continue from this file" },
    again = { help = "call every actor again, although the same line has an unfinished run" },
    concurrency = { value = "N", help = ("act on so many actors at a time (default: %d)"):format(bulk.CONCURRENCY) },
    timeout = bulk.TIMEOUT,
  },
  run = function(given, node)
    local problem = given.call and method.check_words(node, given.type, given.call[1], { table.unpack(given.call, 2) })
    if problem then return command.misused(problem) end
    local err = bulk.keep_to_cluster(given, node)
    if err then return command.failed(err) end
    local session = { given = given, ms = bulk.timeout_of(given), concurrency = concurrency_of(given) }
    if given.resume then return resume(session) end
    return begin(session)
  end,
}
