-- A temporary folder, in memory if the system has such a place. A module in it hides that of the tree.
local folders = require "spec.support.folders"
local uv = require "luv"

local workspace = {}

--- Removes a file or a folder, if it exists.
---@param path string
function workspace.remove(path)
  if uv.fs_lstat(path) then folders.remove_tree(path) end
end

---@return { path: string }  to be closed
function workspace.new()
  local path = uv.fs_mkdtemp "/dev/shm/phub-year-XXXXXX" or assert(uv.fs_mkdtemp "/tmp/phub-year-XXXXXX")
  local old_path = package.path
  package.path = ("%s/?.lua;%s/?/init.lua;%s"):format(path, path, old_path)
  return setmetatable({ path = path }, { __close = function()
    package.path = old_path
    workspace.remove(path)
  end })
end

return workspace
