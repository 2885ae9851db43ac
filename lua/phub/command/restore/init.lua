-- `phub restore`: fills an empty cluster, or the storage of one that is yet to start, from a backup.
local backup_session = require "phub.backup.client.session"
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local pending = require "phub.command.restore.pending"
local points = require "phub.command.base.points"
local sources = require "phub.backup.client.source"

local READY_MS, RETRY_MS = 15000, 200

local HINTS = {
  storage_in_use = "a restore needs an empty cluster. If your program starts children by itself, restore with " ..
    "--storage before its nodes start",
  incomplete = "some nodes lack the restored data. Stop all nodes, empty their directories, and restore again",
}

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
---@return true?, phub.error?
local function fill_directories(remote, source)
  if not remote.plan.is_empty then return nil, core.error("storage_in_use", "the hub has children") end
  -- The starts of an earlier restore of this file may have ended here, so their numbers cannot be used again.
  local identity = (">i8"):unpack(core.random_bytes(8))
  local ok, err = send_batches(remote, source, identity)
  if not ok then return nil, err end
  return remote:ask("restore", remote.id, remote.plan, identity)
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
    if ok and not remote.plan.writes_several then ok, err = add(nil) end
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
---@return true?, phub.error?
local function attempt(link, source)
  local remote <close>, err = backup_session.open(link, source.hub)
  if not remote then return nil, err end
  return (remote.plan.has_database and fill_database or fill_directories)(remote, source)
end

-- The nodes may have been started a moment ago. An attempt that fails with `busy` has changed nothing.
---@param given table
---@param source phub.backup.sorted
---@return true?, phub.error?
local function fill_cluster(given, source)
  local link, problem = require "phub.command.base.link".open(given.at)
  if not link then return nil, core.error("noconnection", problem) end
  local deadline = core.now() + READY_MS
  while true do
    local ok, err = attempt(link, source)
    if not err or err.code ~= "busy" or core.now() >= deadline then return ok, err end
    core.sleep(RETRY_MS)
  end
end

-- ---- into a storage ------------------------------------------------------------------------------

--- The database appears in the directory only when it is complete.
---@param path string
---@param source phub.backup.sorted
---@return true?, phub.error?
local function fill_directory(path, source)
  local function failed(problem) return nil, core.error("storage_failed", ("%s: %s"):format(path, problem)) end
  if core.real_path(path .. "/hub.db") or core.real_path(path .. "/hub.db-wal") then
    return nil, core.error("storage_in_use", path .. " has a storage already")
  end
  local ok, problem = core.make_storage_directory(path)
  if not ok then return failed(problem) end
  local lock <close>, why = io.open(path .. "/lock", "w") -- It may count the writes of a database that was removed.
  if not lock or not core.lock_file(lock) then return failed(why or "it is in use") end
  local workspace = path .. "/partial"
  core.remove_storage_directory(workspace) -- of a restore that was killed
  local _ <close> = setmetatable({}, { __close = function() core.remove_storage_directory(workspace) end })
  -- 0.5.0 numbers the starts in another order, so its restore of the same file must not pass for this one.
  local identity = ~source.identity
  local batches = source:batches("writing to " .. path)
  local restored, err = core.restore_directory(workspace, source.hub, batches, identity, source.bodies)
  if not restored then return nil, err end
  ok, problem = core.publish_file(workspace .. "/hub.db", path .. "/hub.db")
  if not ok then return failed(problem) end
  return true
end

---@param place string
---@param source phub.backup.sorted
---@return true?, phub.error?
local function fill_storage(place, source)
  local checked = { hub_id = source.hub, runs_children = true }
  local _, err = require "phub.hub.storage".configure(checked, place)
  if err then return nil, err end
  if not checked.database then return fill_directory(checked.storage_path, source) end
  local batches = source:batches "writing to the database"
  local hub, problem = core.backup_import(batches, source.hub, checked.database, source.bodies)
  if hub then return true end
  return nil, problem
end

-- ---- the command ---------------------------------------------------------------------------------

--- In a container, the new directory may be on the only volume that has room.
---@param given table
---@param request phub.backup.request  gets the count of pending work as its observer
---@return phub.backup.sorted?
---@return string? problem
local function read_source(given, request)
  request.observer = pending.new()
  local source, problem = sources.read(given[1], request)
  if not problem or not sources.can_sort_elsewhere(given[1], problem) then return source, problem end
  local checked = { hub_id = "restore", runs_children = true }
  require "phub.hub.storage".configure(checked, given.storage)
  local path = not given["dry-run"] and checked.storage_path
  if not path or core.real_path(path .. "/hub.db") or not core.make_storage_directory(path) then
    return nil, problem .. ". Set TMPDIR to a directory with room for three times the backup"
  end
  out.complain(("%s; sorting in %s instead"):format(problem, path))
  request.observer = pending.new()
  request.directory = path
  return sources.read(given[1], request)
end

---@param given table
---@param source phub.backup.sorted
---@param work phub.restore.pending
local function show_result(given, source, work)
  if given.json then
    return out.json { hub = source.hub, time = source.utc, children = source.children, states = source.states,
      missing = source.gaps, pending = work:list(), dry_run = given["dry-run"] }
  end
  local function write(line) out.line(out.plain(line)) end
  if given["dry-run"] then work:show(write) end
  write(("hub %s %s restored to %s: %d children, %d saved states"):format(source.hub,
    given["dry-run"] and "would be" or "is", source.label, source.children, source.states))
end

---@param given table
---@return integer
local function run(given)
  local phub = require "phub"
  if given.only then return require "phub.command.restore.actors"(given) end
  if given.storage == "" then return command.misused "--storage: a directory or a PostgreSQL URL expected" end
  if given.storage and given.at then return command.misused "restore: --at does not go with --storage" end
  local request = points.request(given)
  local source <close>, problem = read_source(given, request)
  if not source then
    out.complain(assert(problem))
    return command.NO
  end
  local work = request.observer --[[@as phub.restore.pending]]
  if given["dry-run"] then
    show_result(given, source, work)
    return command.DONE
  end
  work:show(bulk.note)
  local ok, err
  if given.storage then
    ok, err = fill_storage(given.storage, source)
  else
    phub.run(function() ok, err = fill_cluster(given, source) end)
  end
  if not ok then
    err = err or core.error("exit", "the restore was interrupted")
    local code = command.failed(err)
    if HINTS[err.code] and not given.storage then out.complain(HINTS[err.code]) end
    return code
  end
  out.complain(sources.REPEATS)
  show_result(given, source, work)
  return command.DONE
end

local function check(given)
  if given.only and given.storage then return "--only needs a running cluster, and does not go with --storage" end
  for _, name in ipairs { "replace", "overdue", "timers", "timeout" } do
    if given[name] and not given.only then return ("--%s needs --only"):format(name) end
  end
  local is_choice = given.timers == "restore" or given.timers == "skip"
  if given.timers and not is_choice then return "--timers: restore or skip expected" end
  return not bulk.timeout_of(given) and bulk.BAD_TIMEOUT or points.check(given[1], given)
end

return {
  summary = "fills an empty cluster from a backup or an archive, or brings single actors back",
  notes = [[
The cluster may have any size and either storage. Start its nodes, keep clients away, and restore. If the program starts
children by itself, use --storage before the nodes start: once for a database, or once for each node's directory.
Never run the restored cluster beside the original: both would run the same steps and timers.
--only restores actors into a cluster in use, without their journals, unsent casts and tasks:
  phub restore monday.phub --only customer:ann customer:bob
It also takes a type, for its actors that are missing now, and a list of `phub archive changes`, or - for a pipe.
Of an archive, the command takes the newest point, or the last one that is not after --time:
  phub restore /backup/shop --time 14:04 --replace --only customer:ann]],
  arguments = "FILE|DIR",
  least = 1,
  check = check,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    storage = { value = "PLACE", help = "fill this directory or PostgreSQL URL, which no node uses yet" },
    only = { value = "ID|TYPE|LIST", several = true, takes_rest = true,
      help = "restore only these actors, and those that follow" },
    ["dry-run"] = { help = "show the point and what would run again, and change nothing" },
    replace = { help = "with --only: overwrite the named or listed actors that exist, and cancel their tasks" },
    overdue = { help = "with --only: restore overdue timers too, which fire at once" },
    timers = { value = "CHOICE", help = "with --only: restore or skip the timers that have ended or changed since" },
    time = points.TIME,
    timeline = points.TIMELINE,
    timeout = bulk.TIMEOUT,
    yes = bulk.YES,
    json = { help = "print JSON" },
  },
  run = run,
}
