-- An archiver's hold on its directory: the lock, and the place for unfinished files.
local core = require "phub.core"
local notices = require "phub.backup.notices"

local folder = {}

local EXDEV = 18
local ROOT = 0

---@class phub.archive.folder
---@field lock file*
---@field path string  absolute
---@field partial string  the directory for workspaces
local Folder = {}
Folder.__index = Folder

--- Removes the workspaces, also those of a killed archiver. It removes no file of another name.
function Folder:clear()
  for _, name in ipairs(core.list_directory(self.partial) or {}) do
    local workspace = self.partial .. "/" .. name
    if name:find "^point%-" then
      for _, file in ipairs(core.list_directory(workspace) or {}) do
        core.remove_storage_directory(workspace .. "/" .. file)
        os.remove(workspace .. "/" .. file)
      end
      os.remove(workspace)
    end
  end
  os.remove(self.partial .. "/") -- only an empty directory
end

function Folder:__close()
  self:clear()
  self.lock:close()
end

--- The workspace is beside the archive, where no copy sees it, unless files cannot be renamed from there.
---@return string?
---@return string? problem
function Folder:make_workspace()
  local workspace, problem
  for _, suffix in ipairs { ".partial", "/.partial" } do
    self:clear()
    self.partial = self.path .. suffix
    self:clear()
    local _, failure = core.make_directory(self.partial)
    workspace, problem = core.make_private_directory(self.partial .. "/point-XXXXXX")
    if workspace and select(3, os.rename(workspace .. "/none", self.path .. "/none")) ~= EXDEV then return workspace end
    problem = failure or ("%s: %s"):format(self.partial, problem)
  end
  return nil, problem
end

--- Points are private, so the usual archiver could not read one of another user. The workspace shows who would own the
--- new point: a network file system may give all files one owner.
---@param archive phub.archive
---@param workspace string
---@return string? problem
function folder.check_owner(archive, workspace)
  local newest = archive.points[#archive.points]
  local owner, name = core.file_owner(newest and archive:path(newest.name) or archive.directory)
  if not owner or owner == ROOT or owner == core.file_owner(workspace) then return nil end
  local problem = ("%s belongs to the user %s, who cannot read a point that you write. Run this command as that " ..
    "user, or change the owner with chown -R"):format(archive.directory, name)
  if newest then return problem end
  notices.warn(problem)
  return nil
end

--- Makes the directory if need be.
---@param path string
---@return phub.archive.folder?
---@return string? problem
function folder.open(path)
  for at in (path .. "/"):gmatch "()[^/]/" do
    local ok, problem = core.make_directory(path:sub(1, at --[[@as integer]]))
    if not ok then return nil, problem end
  end
  if core.real_path(path .. "/hub.db") then return nil, path .. " is the storage of a node" end
  local lock, problem = io.open(path .. "/")
  if not lock then return nil, problem end
  if not core.lock_file(lock) then
    lock:close()
    return nil, ("another archiver is writing to %s"):format(path)
  end
  local absolute = assert(core.real_path(path))
  return setmetatable({ lock = lock, path = absolute, partial = absolute .. "/.partial" }, Folder), nil
end

return folder
