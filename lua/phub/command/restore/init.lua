-- `phub restore`: fills an empty cluster, or the storage of one that is yet to start, from a backup.
local backup_session = require "phub.backup.client.session"
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local directory = require "phub.command.restore.directory"
local out = require "phub.command.base.print"
local phub = require "phub"
local points = require "phub.command.base.points"
local sources = require "phub.backup.client.source"

local READY_MS, RETRY_MS = 15000, 200

local ADVICE = {
  not_empty = "a restore needs an empty cluster. If your program starts children by itself, restore with " ..
    "--storage before its nodes start",
  unchanged = "nothing was restored. Start any node that has stopped, and restore again",
  marked = "the nodes serve all of the backup, or nothing. Start any node that has stopped, and follow the advice " ..
    "of `phub status`. If it has none, restore again: that is refused if this restore has finished",
  database = "the database has all of the backup, or nothing. Restore again: that is refused if it has all",
  directory = "no node starts from this directory until you restore again, or empty it",
}

---@alias phub.restore.advice string  what the operator should do after the error

---@class phub.restore.observer: phub.backup.observer  counts the work that the restored hub resumes by itself
---@field list fun(self: any): table[]
---@field show fun(self: any, write: fun(line: string))

---@param advice phub.restore.advice  for an interruption
---@param ok? true
---@param err? phub.error
---@return true?, phub.error?, phub.restore.advice?
local function advise(advice, ok, err)
  if not err then return ok end
  if err.code == "storage_in_use" then return nil, err, ADVICE.not_empty end
  local has_changed_nothing = err.code == "busy" or err.code == "malformed"
  return nil, err, not has_changed_nothing and advice or nil
end

-- ---- into a running cluster ----------------------------------------------------------------------

---@param remote phub.backup.remote
---@param source phub.backup.sorted
---@param identity integer
---@return true?, phub.error?
local function send_batches(remote, source, identity)
  local progress = backup_session.progress "sending the backup to the nodes"
  local function upload(strings, step)
    local bytes = table.concat(strings)
    progress(#bytes)
    return remote:upload(bytes, step)
  end
  local add_batch = remote:collect(upload)
  local add_bodies = remote:collect(function(strings)
    local ok, err = upload(strings, "upload_bodies")
    if not ok then return nil, err end
    return remote:ask("stage", remote.id, remote.plan.nodes, identity)
  end)
  for batch in source:batches() do
    for entries in source:with_bodies(batch, "bodies") do
      local ok, err = add_bodies(entries)
      if not ok then return nil, err end
    end
    local ok, err = add_batch(batch)
    if not ok then return nil, err end
  end
  local ok, err = add_bodies(nil)
  if not ok then return nil, err end
  return add_batch(nil)
end

---@param remote phub.backup.remote
---@param source phub.backup.sorted
---@return true?, phub.error?, phub.restore.advice?
local function fill_directories(remote, source)
  if not remote.plan.is_empty then
    return nil, core.error("storage_in_use", "the hub has children"), ADVICE.not_empty
  end
  -- The starts of an earlier restore of this file may have ended here, so their numbers cannot be used again.
  local identity = (">i8"):unpack(core.random_bytes(8))
  local ok, err = send_batches(remote, source, identity)
  if not ok then return advise(ADVICE.unchanged, nil, err) end
  ok, err = remote:ask("restore", remote.id, remote.plan, identity)
  return advise(ADVICE.marked, ok, err)
end

---@param remote phub.backup.remote
---@param requests string[]
---@return true?, phub.error?
local function write_requests(remote, requests)
  local lengths = {}
  for i, request in ipairs(requests) do lengths[i] = #request end
  local ok, err = remote:upload(table.concat(requests))
  if not ok then return nil, err end
  return remote:step("write", lengths)
end

---@param remote phub.backup.remote
---@param source phub.backup.sorted
---@param entries string
---@param add fun(request: string?): true?, phub.error?
---@return true?, phub.error?
local function write_batch(remote, source, entries, add)
  local requests = {}
  local ok, err = core.backup_import(entries, remote.plan.hub, function(request)
    table.insert(requests, request)
    return true
  end)
  for _, request in ipairs(requests) do
    if ok then ok, err = add(source.bodies:fill_request(request)) end
  end
  if not ok then return nil, err end
  return true
end

---@param remote phub.backup.remote
---@param source phub.backup.sorted
---@return true?, phub.error?
local function fill_database(remote, source)
  local ok, err = remote:step "begin_restore"
  if not ok then return nil, err end
  local add = remote:collect(function(requests) return write_requests(remote, requests) end)
  for entries in source:batches "writing to the database" do
    ok, err = write_batch(remote, source, entries, add)
    if not ok then return nil, err end
  end
  ok, err = add(nil)
  if not ok then return nil, err end
  return remote:step "commit"
end

---@param link phub.command.link
---@param source phub.backup.sorted
---@return true?, phub.error?, phub.restore.advice?
local function attempt(link, source)
  local remote <close>, err = backup_session.open(link, source.hub)
  if not remote then return nil, err, err and err.code == "noconnection" and ADVICE.unchanged or nil end
  if not remote.plan.has_database then return fill_directories(remote, source) end
  return advise(ADVICE.database, fill_database(remote, source))
end

-- The nodes may have been started a moment ago. An attempt that fails with `busy` has changed nothing.
---@param given table
---@param source phub.backup.sorted
---@return true?, phub.error?, phub.restore.advice?
local function fill_cluster(given, source)
  local link, problem = require "phub.command.base.link".open(given.at)
  if not link then return nil, core.error("noconnection", problem) end
  local deadline = core.now() + READY_MS
  while true do
    local ok, err, advice = attempt(link, source)
    if not err or err.code ~= "busy" or core.now() >= deadline then return ok, err, advice end
    core.sleep(RETRY_MS)
  end
end

-- ---- into a storage ------------------------------------------------------------------------------

---@param place string
---@param hub string
---@return { database?: string, storage_path?: string }?
---@return phub.error?
local function parse_storage(place, hub)
  local checked = { hub_id = hub, runs_children = true }
  local _, err = require "phub.hub.storage".configure(checked, place)
  if err then return nil, err end
  return checked
end

--- The directory is marked before the file is read, which may take minutes.
---@param given table
---@return phub.restore.directory?  nil without an error: the target is no directory
---@return phub.error?
local function open_directory(given)
  if not given.storage or given["dry-run"] then return nil end
  local storage, err = parse_storage(given.storage, "restore")
  if not storage or not storage.storage_path then return nil, err end
  return directory.open(storage.storage_path)
end

---@param given table
---@param source phub.backup.sorted
---@param target? phub.restore.directory
---@return true?, phub.error?, phub.restore.advice?
local function fill(given, source, target)
  local ok, err, advice
  if target then
    ok, err = target:fill(source)
    return ok, err, ADVICE.directory
  elseif given.storage then
    local database = assert(parse_storage(given.storage, source.hub)).database
    ok, err = core.backup_import(source:batches "writing to the database", source.hub, database, source.bodies)
    if ok then return true end
    return nil, err
  end
  phub.run(function() ok, err, advice = fill_cluster(given, source) end)
  if ok or err then return ok, err, advice end
  return nil, core.error("exit", "the restore was interrupted"), ADVICE.marked
end

-- ---- the command ---------------------------------------------------------------------------------

--- In a container, the new directory may be on the only volume that has room.
---@param given table
---@param request phub.backup.request  gets the count of pending work as its observer
---@param target? phub.restore.directory
---@return phub.backup.sorted?
---@return string? problem
local function read_source(given, request, target)
  request.observer = command.extension.count_pending()
  local source, problem = sources.read(given[1], request)
  if not problem or not sources.can_sort_elsewhere(given[1], problem) then return source, problem end
  if not target then return nil, problem .. ". Set TMPDIR to a directory with room for three times the backup" end
  out.complain(("%s; sorting in %s instead"):format(problem, target.path))
  request.observer = command.extension.count_pending()
  request.directory = target.path
  return sources.read(given[1], request)
end

---@param given table
---@param source phub.backup.sorted
---@param work? phub.restore.observer
local function show_result(given, source, work)
  if given.json then
    return out.json { hub = source.hub, time = source.utc, children = source.children, states = source.states,
      missing = source.gaps, pending = work and work:list(), dry_run = given["dry-run"] }
  end
  local function write(line) out.line(out.plain(line)) end
  if work and given["dry-run"] then work:show(write) end
  write(("hub %s %s restored to %s: %d children, %d saved states"):format(source.hub,
    given["dry-run"] and "would be" or "is", source.label, source.children, source.states))
end

---@param given table
---@return integer
local function run(given)
  if given.storage then
    local place, problem = require "phub.command.base.storage_argument".read_option(given.storage)
    if problem then return command.misused(problem) end
    given.storage = place
  end
  if given.storage == "" then return command.misused "--storage: a directory or a PostgreSQL URL expected" end
  if given.storage and given.at then return command.misused "restore: --at does not go with --storage" end
  local request = points.request(given)
  local target <close>, refusal = open_directory(given)
  if refusal then return command.failed(refusal) end
  local source <close>, problem = read_source(given, request, target)
  if not source then
    out.complain(assert(problem))
    local has_sigint = assert(problem):find "interrupted!$" -- which the interpreter raises
    if target and not has_sigint then target:cancel() end
    return command.NO
  end
  local work = request.observer --[[@as phub.restore.observer?]]
  if given["dry-run"] then
    show_result(given, source, work)
    return command.DONE
  end
  if work then work:show(bulk.note) end
  local _, err, advice = fill(given, source, target)
  if err then
    local code = command.failed(err)
    if advice then out.complain(advice) end
    return code
  end
  problem = target and target:give_to_owner()
  if problem then
    out.complain(problem)
    return command.NO
  end
  out.complain(sources.REPEATS)
  show_result(given, source, work)
  return command.DONE
end

return {
  summary = "fills an empty cluster from a backup or an archive",
  notes = [[
The cluster may have any size and either storage. Start its nodes, keep clients away, and restore. If the program starts
children by itself, use --storage before the nodes start: once for a database, or once for each node's directory.
Never run the restored cluster beside the original: both would run the same steps and timers.]],
  arguments = "FILE|DIR",
  least = 1,
  check = function(given) return points.check(given[1], given) end,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    storage = { value = "PLACE", help = "fill this directory, PostgreSQL URL or env:NAME, which no node uses yet" },
    ["dry-run"] = { help = "show the point and what would run again, and change nothing" },
    time = points.TIME,
    timeline = points.TIMELINE,
    json = { help = "print JSON" },
  },
  run = run,
}
