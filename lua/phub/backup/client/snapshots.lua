-- The backup of a hub with directories: copies the nodes' snapshots, checks them, and merges the usable ones.
-- Any snapshot may be left out here, because the export refuses a set that may lack an acknowledged write.
local backup_session = require "phub.backup.client.session"
local core = require "phub.core"
local gaps = require "phub.backup.format.gaps"

local IS_DAMAGE = { storage_damaged = true, storage_failed = true, storage_version = true }

---@class phub.backup.snapshot
---@field node string
---@field folder string  of its copy
---@field is_usable boolean
---@field problem? phub.error  a usable one may have damaged rows
---@field is_unflushed? boolean  its last changes come from the memory of its node

---@class phub.backup.copies  of the snapshots of one hub
---@field [integer] phub.backup.snapshot
---@field remote phub.backup.remote
local Copies = {}
Copies.__index = Copies

function Copies:__close()
  for _, snapshot in ipairs(self) do core.remove_storage_directory(snapshot.folder) end
end

--- Makes the write that the node's disk has refused in the copy instead.
---@param remote phub.backup.remote
---@param snapshot phub.backup.snapshot
---@return true?, phub.error?
local function apply_failed_write(remote, snapshot)
  local ok, err = remote:ask("at", snapshot.node, "step", remote.id, "select_failed_write")
  if not ok then return nil, err end
  local parts = {}
  ok, err = remote:download(snapshot.node, function(part)
    table.insert(parts, part)
    return true
  end)
  if not ok or not parts[1] then return ok, err end
  snapshot.is_unflushed = true
  return core.snapshot_apply(snapshot.folder, table.concat(parts))
end

---@param remote phub.backup.remote
---@param snapshot phub.backup.snapshot
---@return string? problem  of this host
local function download(remote, snapshot)
  local made, problem = core.make_storage_directory(snapshot.folder)
  if not made then return problem end
  local copy <close>, err = core.snapshot_copy(snapshot.folder)
  if not copy then return err.message end
  local is_complete, failure = remote:download(snapshot.node, function(part)
    local ok, refusal = copy:write(part)
    if not ok and refusal.code ~= "storage_damaged" then problem = refusal.message end
    return ok, refusal
  end)
  copy:close()
  local unflushed = remote.plan.unflushed or {}
  if is_complete and unflushed[snapshot.node] then is_complete, failure = apply_failed_write(remote, snapshot) end
  remote:ask("all", { snapshot.node }, "close", remote.id) -- The node's log grows while its snapshot is open.
  snapshot.is_usable = is_complete == true
  snapshot.problem = failure
  if failure and failure.code == "timeout" then remote.has_slow_disk = true end
  return problem
end

--- The export reads only one copy of each state, and would overlook damage in the other.
---@param remote phub.backup.remote
---@param snapshot phub.backup.snapshot
local function check(remote, snapshot)
  if snapshot.is_usable then
    local is_intact, err = core.snapshot_check(snapshot.folder, remote.plan.hub)
    snapshot.is_usable = is_intact ~= nil
    snapshot.problem = err
  end
  local problem = snapshot.problem
  if not problem or not IS_DAMAGE[problem.code] then return end
  for _, node in ipairs(remote.plan.listeners) do
    if node == snapshot.node then remote:ask("all", { node }, "damaged", remote.plan.hub, problem.message) end
  end
end

---@param snapshots phub.backup.snapshot[]
---@param write fun(entries: string): boolean
---@param ruined string[]  gets the ids of the children that are left out
---@return phub.backup.summary?, phub.error?
local function export(snapshots, write, ruined)
  local function omit(id)
    table.insert(ruined, id)
    return true
  end
  local usable, folders = {}, {}
  for _, snapshot in ipairs(snapshots) do
    if snapshot.is_usable then
      table.insert(usable, snapshot)
      table.insert(folders, snapshot.folder)
    end
  end
  if not usable[1] then return nil, core.error(assert(snapshots[1].problem).code, "no node's storage can be read") end
  local results = { core.snapshots_export(write, omit, #snapshots - #usable, table.unpack(folders)) }
  if results[1] then return { children = results[2], states = results[3], cluster = results[4] } end
  local err = results[2] --[[@as phub.error]]
  local unreadable = usable[results[3]]
  if not unreadable then return nil, err end
  unreadable.is_usable = false
  unreadable.problem = unreadable.problem or err
  return export(snapshots, write, ruined)
end

---@param snapshots phub.backup.snapshot[]
---@return string[]
local function list_problems(snapshots)
  local lines = {}
  for _, snapshot in ipairs(snapshots) do
    local problem = snapshot.problem
    if problem then table.insert(lines, ("%s: %s (%s)"):format(snapshot.node, problem.message, problem.code)) end
    if snapshot.is_unflushed then table.insert(lines, snapshot.node .. ": its disk is full or failing") end
  end
  return lines
end

---@param err phub.error
---@param problems string[]
---@return phub.error
local function explain(err, problems)
  local message = table.concat({ err.message, table.unpack(problems) }, "; ")
  if err.code == "storage_incomplete" then message = "the reachable nodes do not have the whole hub: " .. message end
  return core.error(err.code, message)
end

---@param prefix string  of the copies' folders
---@return phub.error?
function Copies:download(prefix)
  for i, node in ipairs(self.remote.plan.nodes) do
    self[i] = { node = node, folder = prefix .. i, is_usable = false }
    local problem = download(self.remote, self[i])
    if problem then return core.error("io", ("%s, on this host: %s"):format(self[i].folder, problem)) end
  end
  return nil
end

--- Needs no session, since it may block for longer than the nodes keep one open.
---@param writer phub.backup.writer
---@return phub.backup.summary?, phub.error?
function Copies:export(writer)
  local remote = self.remote
  for _, snapshot in ipairs(self) do check(remote, snapshot) end
  local progress = backup_session.progress "writing the file"
  local ruined = {}
  local summary, failure = export(self, function(entries)
    progress(#entries)
    return writer:write(entries)
  end, ruined)
  local problems = list_problems(self)
  for _, line in ipairs(remote.plan.left_out) do table.insert(problems, line) end
  if not summary then return nil, explain(assert(failure), problems) end
  if problems[1] then summary.warnings = problems end
  return gaps.find(remote.link, remote.plan.hub, summary, ruined)
end

---@param remote phub.backup.remote  whose snapshots are open
---@return phub.backup.copies
return function(remote) return setmetatable({ remote = remote }, Copies) end
