-- A temporary folder, in memory if the system has such a place. Compiling is most of the cost of a node's start, so the
-- folder has the Lua modules as bytecode.
local folders = require "spec.support.folders"
local uv = require "luv"

local workspace = {}

local function compile(source, target)
  assert(uv.fs_mkdir(target, tonumber("700", 8)))
  for _, name in ipairs(folders.names(source)) do
    local from, to = source .. "/" .. name, target .. "/" .. name
    if name:find "%.lua$" then
      folders.write(to, string.dump(assert(loadfile(from))))
    elseif uv.fs_stat(from).type == "directory" then
      compile(from, to)
    end
  end
end

--- Removes a file or a folder, if it exists.
---@param path string
function workspace.remove(path)
  if uv.fs_lstat(path) then folders.remove_tree(path) end
end

---@return { path: string }  to be closed
function workspace.new()
  local path = uv.fs_mkdtemp "/dev/shm/phub-year-XXXXXX" or assert(uv.fs_mkdtemp "/tmp/phub-year-XXXXXX")
  local old_path = package.path
  compile("lua/phub", path .. "/phub")
  assert(uv.fs_mkdir(path .. "/spec", tonumber("700", 8)))
  compile("spec/year", path .. "/spec/year")
  compile("spec/support", path .. "/spec/support")
  package.path = ("%s/?.lua;%s/?/init.lua;%s"):format(path, path, old_path)
  return setmetatable({ path = path }, { __close = function()
    package.path = old_path
    workspace.remove(path)
  end })
end

return workspace
