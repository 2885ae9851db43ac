-- Checks the name that an operator has chosen for a file that core.publish_file will write.
local core = require "phub.core"

local NO_FILE = "the name of a regular file expected"
local IS_STORAGE_FILE = {
  ["hub.db"] = true, ["hub.db-wal"] = true, ["hub.db-shm"] = true, lock = true, ["state-fields"] = true,
}

--- The file replaces whatever has its name, even a device or a link such as /dev/stdout. The name is checked without
--- opening it, which would block on a FIFO.
---@param path string
---@return string? problem
return function(path)
  local folder, name = path:match "^(.-)([^/]*)$"
  if IS_STORAGE_FILE[name] then return "a node's storage uses this name; choose another" end
  if name == "" or path == "-" then return NO_FILE end
  local resolved, kind = core.real_path(path)
  if not resolved then
    local exists = os.rename(path, path) -- POSIX: changes nothing, and follows no link.
    return exists and NO_FILE or nil
  end
  if kind ~= "file" then return NO_FILE end
  local resolved_folder, resolved_name = resolved:match "^(.*/)(.*)$"
  if resolved_name == name and core.real_path(resolved_folder) == core.real_path(folder .. ".") then return nil end
  return "this is a symbolic link; give the name of the file itself"
end
