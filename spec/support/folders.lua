-- Temporary folders, and the files in them.
local uv = require "luv"

local folders = {}

local made = {}

--- The path of a new, empty one.
---@return string
function folders.new()
  made[#made + 1] = assert(uv.fs_mkdtemp "/tmp/phub-spec-XXXXXX")
  return made[#made]
end

--- The same in memory, if the system allows that. Simulated nodes then do not wait for a real disk.
---@return string
function folders.new_in_memory()
  local path = uv.fs_mkdtemp "/dev/shm/phub-spec-XXXXXX"
  if not path then return folders.new() end
  made[#made + 1] = path
  return path
end

local function remove(path)
  if assert(uv.fs_lstat(path)).type ~= "directory" then return assert(uv.fs_unlink(path)) end
  assert(uv.fs_chmod(path, tonumber("700", 8)))
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(path)) do remove(path .. "/" .. name) end
  assert(uv.fs_rmdir(path))
end

folders.remove_tree = remove

--- Removes all that were made.
function folders.remove()
  for _, path in ipairs(made) do remove(path) end
  made = {}
end

---@return string
function folders.read(path)
  local file <close> = assert(io.open(path, "rb"))
  return file:read "a"
end

function folders.write(path, bytes)
  local file <close> = assert(io.open(path, "wb"))
  assert(file:write(bytes))
end

--- Writes bytes over those of a file, the first one at this position.
function folders.patch(path, at, bytes)
  local old = folders.read(path)
  folders.write(path, old:sub(1, at - 1) .. bytes .. old:sub(at + #bytes))
end

--- The names of the files in a folder, sorted.
---@return string[]
function folders.names(path)
  local names = {}
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(path)) do names[#names + 1] = name end
  table.sort(names)
  return names
end

--- A new folder with the same files.
---@return string
function folders.copy(path)
  local new = folders.new()
  for _, name in ipairs(folders.names(path)) do
    folders.write(new .. "/" .. name, folders.read(path .. "/" .. name))
  end
  return new
end

return folders
