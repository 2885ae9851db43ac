-- A restore into a directory. The database is built in the folder `partial`, and moves up when it is complete.
-- No node starts from a directory that has this folder and no database, so the folder outlasts every interruption.
local core = require "phub.core"

local directory = {}

---@class phub.restore.directory
---@field path string
---@field workspace string
---@field lock file*
---@field created string[]  the paths that did not exist before, innermost first
local Directory = {}
Directory.__index = Directory

function Directory:__close() self.lock:close() end

---@param path string
---@param problem string
---@return nil
---@return phub.error
local function failed(path, problem) return nil, core.error("storage_failed", ("%s: %s"):format(path, problem)) end

function Directory:clear_workspace()
  for _, name in ipairs(core.list_directory(self.workspace) or {}) do os.remove(self.workspace .. "/" .. name) end
end

--- Undoes `directory.open`, for a backup that cannot be read. The mark of an earlier restore stays.
function Directory:cancel()
  for _, path in ipairs(self.created) do os.remove(path) end
end

---@param source phub.backup.sorted
---@return true?, phub.error?
function Directory:fill(source)
  local _ <close> = setmetatable({}, { __close = function() self:clear_workspace() end })
  -- 0.5.0 numbers the starts in another order, so its restore of the same file must not pass for this one.
  local identity = ~source.identity
  local batches = source:batches("writing to " .. self.path)
  local restored, err = core.restore_directory(self.workspace, source.hub, batches, identity, source.bodies)
  if not restored then return nil, err end
  local ok, problem = core.publish_file(self.workspace .. "/hub.db", self.path .. "/hub.db")
  if not ok then return failed(self.path, problem) end
  core.remove_storage_directory(self.workspace)
  return true
end

--- Locks and marks the directory, and removes the files of an earlier restore.
---@param path string
---@return phub.restore.directory?, phub.error?
function directory.open(path)
  if core.real_path(path .. "/hub.db") or core.real_path(path .. "/hub.db-wal") then
    return nil, core.error("storage_in_use", path .. " has a storage already")
  end
  local workspace, lock_path = path .. "/partial", path .. "/lock"
  local created = {}
  for _, name in ipairs { workspace, lock_path, path } do
    if not core.real_path(name) then table.insert(created, name) end
  end
  local ok, problem = core.make_storage_directory(path)
  if not ok then return failed(path, problem) end
  local lock, why = io.open(lock_path, "w") -- It may count the writes of a database that was removed.
  if not lock then return failed(path, tostring(why)) end
  local self = setmetatable({ path = path, workspace = workspace, lock = lock, created = created }, Directory)
  ok, problem = core.lock_file(lock), "it is in use"
  if ok then ok, problem = core.make_directory(workspace) end
  if not ok then
    lock:close()
    return failed(path, problem)
  end
  self:clear_workspace()
  return self
end

return directory
