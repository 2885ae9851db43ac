-- `phub restore`: fills an empty cluster, or the storage of one that is yet to start, from a backup.
local backup_file = require "phub.command.backup_file"
local backup_session = require "phub.command.backup_session"
local bulk = require "phub.command.bulk"
local command = require "phub.command"
local core = require "phub.core"
local gaps = require "phub.command.backup_gaps"
local out = require "phub.command.print"

local READY_MS, RETRY_MS = 15000, 200

local HINTS = {
  storage_in_use = "a restore needs an empty cluster. If your program starts children by itself, restore with " ..
    "--storage before its nodes start",
  incomplete = "some nodes lack the restored data. Stop all nodes, empty their directories, and restore again",
}

-- ---- into a running cluster ----------------------------------------------------------------------

---@param remote phub.backup.remote
---@param contents phub.backup.contents
---@return true?, phub.error?
local function fill_directories(remote, contents)
  if not remote.plan.is_empty then return nil, core.error("storage_in_use", "the hub has children") end
  local ok, err = remote:upload(contents.entries, backup_session.progress "sending the backup to the nodes")
  if not ok then return nil, err end
  -- The starts of an earlier restore of this file may have ended here, so their numbers cannot be used again.
  return remote:ask("restore", remote.id, remote.plan, ((">i8"):unpack(core.random_bytes(8))))
end

---@param remote phub.backup.remote
---@param contents phub.backup.contents
---@return true?, phub.error?
local function fill_database(remote, contents)
  local requests = {}
  local ok, err = core.backup_import(contents.entries, contents.hub, function(request)
    requests[#requests + 1] = request
    return true
  end)
  if not ok then return nil, err end
  ok, err = remote:open() -- The conversion blocks, so the session may have expired.
  if ok then ok, err = remote:step "begin_restore" end
  if not ok then return nil, err end
  local progress = backup_session.progress "writing to the database"
  for _, request in ipairs(requests) do
    ok, err = remote:upload(request, progress)
    if ok then ok, err = remote:step "write" end
    if not ok then return nil, err end
  end
  return remote:step "commit"
end

---@param link phub.command.link
---@param contents phub.backup.contents
---@return true?, phub.error?
local function attempt(link, contents)
  local remote <close>, err = backup_session.open(link, contents.hub)
  if not remote then return nil, err end
  return (remote.plan.has_database and fill_database or fill_directories)(remote, contents)
end

-- The nodes may have been started a moment ago. An attempt that fails with `busy` has changed nothing.
---@param given table
---@param contents phub.backup.contents
---@return true?, phub.error?
local function fill_cluster(given, contents)
  local link, problem = require "phub.command.link".open(given.at)
  if not link then return nil, core.error("noconnection", problem) end
  local deadline = core.now() + READY_MS
  while true do
    local ok, err = attempt(link, contents)
    if not err or err.code ~= "busy" or core.now() >= deadline then return ok, err end
    core.sleep(RETRY_MS)
  end
end

-- ---- into a storage ------------------------------------------------------------------------------

--- The database appears in the directory only when it is complete.
---@param path string
---@param contents phub.backup.contents
---@return true?, phub.error?
local function fill_directory(path, contents)
  local function failed(problem) return nil, core.error("storage_failed", ("%s: %s"):format(path, problem)) end
  if core.real_path(path .. "/hub.db") or core.real_path(path .. "/hub.db-wal") then
    return nil, core.error("storage_in_use", path .. " has a storage already")
  end
  local ok, problem = core.make_storage_directory(path)
  if not ok then return failed(problem) end
  local workspace, why = core.make_private_directory(path .. "/partial-XXXXXX")
  if not workspace then return failed(why) end
  local _ <close> = setmetatable({}, { __close = function() core.remove_storage_directory(workspace) end })
  local restored, err = core.restore_directory(workspace, contents.hub, contents.entries, contents.identity)
  if not restored then return nil, err end
  os.remove(path .. "/lock") -- It may count the writes of a database that was removed.
  ok, problem = core.publish_file(workspace .. "/hub.db", path .. "/hub.db")
  if not ok then return failed(problem) end
  return true
end

---@param place string
---@param contents phub.backup.contents
---@return true?, phub.error?
local function fill_storage(place, contents)
  local checked = { hub_id = contents.hub, runs_children = true }
  local _, err = require "phub.hub.storage".configure(checked, place)
  if err then return nil, err end
  if not checked.database then return fill_directory(checked.storage_path, contents) end
  local hub, problem = core.backup_import(contents.entries, contents.hub, checked.database)
  if hub then return true end
  return nil, problem
end

-- ---- the command ---------------------------------------------------------------------------------

---@param given table
---@return integer
local function run(given)
  local phub = require "phub"
  if given.only then return phub.run(function() return require "phub.command.restore_actors"(given) end) end
  if given.storage == "" then return command.misused "--storage: a directory or a PostgreSQL URL expected" end
  if given.storage and given.at then return command.misused "restore: --at does not go with --storage" end
  local contents, problem = backup_file.read(given[1])
  if not contents then
    out.complain(assert(problem))
    return command.NO
  end
  gaps.warn(given[1], contents.gaps)
  local ok, err
  if given.storage then
    ok, err = fill_storage(given.storage, contents)
  else
    phub.run(function() ok, err = fill_cluster(given, contents) end)
  end
  if not ok then
    err = err or core.error("exit", "the restore was interrupted")
    local code = command.failed(err)
    if HINTS[err.code] and not given.storage then out.complain(HINTS[err.code]) end
    return code
  end
  local time = os.date("!%Y-%m-%dT%H:%M:%SZ", contents.time)
  if given.json then
    out.json { hub = contents.hub, time = time, children = contents.children, states = contents.states,
      missing = contents.gaps }
  else
    out.line(out.plain(("hub %s is restored to %s: %d children, %d saved states"):format(contents.hub, time,
      contents.children, contents.states)))
  end
  return command.DONE
end

local function check(given)
  if given.only and given.storage then return "--only needs a running cluster, and does not go with --storage" end
  for _, name in ipairs { "replace", "overdue", "timers", "timeout" } do
    if given[name] and not given.only then return ("--%s needs --only"):format(name) end
  end
  local is_choice = given.timers == "restore" or given.timers == "skip"
  if given.timers and not is_choice then return "--timers: restore or skip expected" end
  return not bulk.timeout_of(given) and bulk.BAD_TIMEOUT or nil
end

return {
  summary = "fills an empty cluster from a file of phub backup, or brings single actors back",
  notes = [[
The cluster may have any size and either storage. Start its nodes, keep clients away, and restore. If the program starts
children by itself, use --storage before the nodes start: once for a database, or once for each node's directory.
Never run the restored cluster beside the original: both would run the same steps and timers.
--only restores actors into a cluster in use, without their journals, unsent casts and tasks:
  phub restore monday.phub --only customer:ann customer:bob]],
  arguments = "FILE",
  least = 1,
  check = check,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    storage = { value = "PLACE", help = "fill this directory or PostgreSQL URL, which no node uses yet" },
    only = { value = "ID", several = true, takes_rest = true, help = "restore only this actor, and those that follow" },
    replace = { help = "with --only: overwrite actors that exist, and cancel their tasks" },
    overdue = { help = "with --only: restore overdue timers too, which fire at once" },
    timers = { value = "CHOICE", help = "with --only: restore or skip the timers that have ended or changed since" },
    timeout = bulk.TIMEOUT,
    yes = bulk.YES,
    json = { help = "print JSON" },
  },
  run = run,
}
