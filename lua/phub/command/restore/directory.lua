-- A restore into a directory. The database is built in the folder `partial`, and moves up when it is complete.
-- No node starts from a directory that has this folder and no database, so the folder outlasts every interruption.
local core = require "phub.core"

local directory = {}

---@class phub.restore.directory: phub.restore.target
---@field path string
---@field workspace string
---@field lock file*
---@field created string[]  the paths that did not exist before, innermost first
local Directory = { ADVICE = "no node starts from this directory until you restore again, or empty it" }
Directory.__index = Directory

function Directory:__close() self.lock:close() end

---@param path string
---@param problem string
---@return nil
---@return phub.error
local function failed(path, problem) return nil, core.error("storage_failed", ("%s: %s"):format(path, problem)) end

function Directory:clear_workspace()
  for _, name in ipairs(core.list_directory(self.workspace) or {}) do
    if name == "lock" or name:find "^hub%.db" then os.remove(self.workspace .. "/" .. name) end
  end
end

--- Also if this user cannot read it.
---@param path string
---@return boolean
local function exists(path) return core.file_owner(path) ~= nil end

--- A node that has refused to start without its database may have left an empty one.
---@param path string
---@return boolean
local function has_content(path)
  if not core.real_path(path) then return exists(path) end
  local file <close>, size = core.open_file(path)
  return not file or size > 0
end

--- The file `lock` counts the writes of a database that was removed, which keeps a node from serving an empty hub.
--- So it is emptied last. Until the database has its name, the folder `partial` does the same.
---@return true?, phub.error?
function Directory:publish()
  for _, name in ipairs { "hub.db", "hub.db-wal", "hub.db-shm" } do os.remove(self.path .. "/" .. name) end -- empty
  local emptied <close>, problem = io.open(self.path .. "/lock", "w")
  if emptied then problem = select(2, core.publish_file(self.workspace .. "/hub.db", self.path .. "/hub.db")) end
  if problem then return failed(self.path, problem) end
  core.remove_storage_directory(self.workspace)
  return true
end

---@return string? problem
function Directory:give_to_owner()
  for _, name in ipairs { "hub.db", "lock" } do
    local ok, problem = core.give_to_owner_of(self.path, name)
    if not ok then
      local _, owner = core.file_owner(self.path)
      return ("%s is restored, but %s cannot read it (%s). Change its owner with chown -R")
        :format(self.path, owner, problem)
    end
  end
end

--- Undoes `directory.open`, for a backup that cannot be read. The mark of an earlier restore stays.
function Directory:cancel()
  for _, path in ipairs(self.created) do os.remove(path) end
end

---@param source phub.backup.sorted
---@return true?, phub.error?
function Directory:fill(source)
  local _ <close> = setmetatable({}, { __close = function() self:clear_workspace() end })
  self:clear_workspace() -- of an earlier restore
  -- 0.5.0 numbers the starts in another order, so its restore of the same file must not pass for this one.
  local identity = ~source.identity
  local batches = source:batches("writing to " .. self.path)
  local restored, err = core.restore_directory(self.workspace, source.hub, batches, identity, source.bodies)
  if not restored then return nil, err end
  return self:publish()
end

--- Locks and marks the directory. `cancel` undoes all of that.
---@param path string
---@return phub.restore.directory?, phub.error?
function directory.open(path)
  if has_content(path .. "/hub.db") or has_content(path .. "/hub.db-wal") then
    return nil, core.error("storage_in_use", path .. " has a storage already")
  end
  local workspace, lock_path = path .. "/partial", path .. "/lock"
  local created = {}
  for _, name in ipairs { workspace, lock_path } do
    if not exists(name) then table.insert(created, name) end
  end
  local folder = path
  while folder and not exists(folder) do
    table.insert(created, folder)
    folder = folder:match "^(.*[^/])/+[^/]"
  end
  local ok, problem = core.make_storage_directory(path)
  if not ok then return failed(path, problem) end
  local lock, why = io.open(lock_path, "a")
  if not lock then return failed(path, tostring(why)) end
  local self = setmetatable({ path = path, workspace = workspace, lock = lock, created = created }, Directory)
  ok, problem = core.lock_file(lock), "it is in use"
  if ok then ok, problem = core.make_directory(workspace) end
  if not ok then
    lock:close()
    return failed(path, problem)
  end
  return self
end

return directory
