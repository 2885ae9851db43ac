-- A restore into running nodes, with either storage.
local backup_session = require "phub.backup.client.session"
local core = require "phub.core"
local phub = require "phub"

local cluster = {}

local READY_MS, RETRY_MS = 15000, 200

local ADVICE = {
  not_empty = "a restore needs an empty cluster. If your program starts children by itself, restore with " ..
    "--storage before its nodes start",
  unchanged = "nothing was restored. Start any node that has stopped, and restore again",
  marked = "the nodes serve all of the backup, or nothing. Start any node that has stopped, and follow the advice " ..
    "of `phub status`. If it has none, restore again: that is refused if this restore has finished",
  database = "the database has all of the backup, or nothing. Restore again: that is refused if it has all",
}

---@alias phub.restore.advice string  what the operator should do after the error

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
---@param at? string
---@param source phub.backup.sorted
---@return true?, phub.error?, phub.restore.advice?
local function fill_cluster(at, source)
  local link, problem = require "phub.command.base.link".open(at)
  if not link then return nil, core.error("noconnection", problem) end
  local deadline = core.now() + READY_MS
  while true do
    local ok, err, advice = attempt(link, source)
    if not err or err.code ~= "busy" or core.now() >= deadline then return ok, err, advice end
    core.sleep(RETRY_MS)
  end
end

---@param at? string  a node
---@param source phub.backup.sorted
---@return true?, phub.error?, phub.restore.advice?
function cluster.fill(at, source)
  local ok, err, advice
  phub.run(function() ok, err, advice = fill_cluster(at, source) end)
  if ok or err then return ok, err, advice end
  return nil, core.error("exit", "the restore was interrupted"), ADVICE.marked
end

return cluster
