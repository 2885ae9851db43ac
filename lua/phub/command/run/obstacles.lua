-- What would make the nodes of `-n` fail at once. Each would say so again at each of its restarts.
local core = require "phub.core"

local obstacles = {}

local EWOULDBLOCK = 11
local GRACE_MS, POLL_MS = 1000, 50 -- the previous server may be about to end

---@param directory string
---@return string?
local function storage_obstacle(directory)
  if not core.real_path(directory .. "/lock") then return nil end
  local _, _, code = core.make_storage_directory(directory)
  if code == EWOULDBLOCK then return ("the storage %s is in use; is the server already running?"):format(directory) end
end

---@param address string
---@return string?
local function address_obstacle(address)
  local host, port = address:match "^%[?(.-)%]?:(%d+)$"
  if host and core.is_port_taken(host, port) then
    return ("the address %s is in use; is the server already running?"):format(address)
  end
end

---@param directories string[]
---@param addresses string[]
---@return string?
local function first(directories, addresses)
  local found
  for _, directory in ipairs(directories) do found = found or storage_obstacle(directory) end
  for _, address in ipairs(addresses) do found = found or address_obstacle(address) end
  return found
end

--- Describes the first storage or address that is in use. Any other problem is left to the nodes.
---@param directories string[]
---@param addresses string[]
---@return string?
function obstacles.find(directories, addresses)
  local deadline = core.now() + GRACE_MS
  while true do
    local found = first(directories, addresses)
    if not found or core.now() >= deadline then return found end
    core.sleep(POLL_MS)
  end
end

return obstacles
