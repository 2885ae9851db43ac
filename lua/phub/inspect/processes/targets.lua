-- Finds the processes of this node that a text stands for: a pid, the id of a child or a hub, or a registered name.
local core = require "phub.core"

local targets = {}

--- The node and the serial of a pid, with or without its angle brackets.
---@param target string
---@return string? node
---@return integer? serial
function targets.parse_pid(target)
  local node, serial = (target:match "^<(.*)>$" or target):match "^([^@%s]+@[^@%s]+)%.(%d+)$"
  serial = serial and math.tointeger(tonumber(serial))
  if serial then return node, serial end
end

--- The hubs of this node that have such a child, wherever it is.
---@param id string
---@param hub_id? string
---@return string[]
function targets.hubs_with(id, hub_id)
  local found = {}
  for _, hub in ipairs(core.hubs()) do
    local is_wanted = not hub_id or hub.hub_id == hub_id
    if is_wanted and id ~= "" and core.child_lookup(hub, id, { with_metadata = true }) then
      table.insert(found, hub.hub_id)
    end
  end
  return found
end

---@class phub.processes.match
---@field pid phub.pid
---@field hub? string  if the target is the id of a child

---@param target string
---@param hub_id? string  only a child of this hub
---@return phub.processes.match[]
function targets.find(target, hub_id)
  local found, is_found = {}, {}
  local function add(pid, hub)
    if not pid or is_found[pid] then return end
    is_found[pid] = true
    table.insert(found, { pid = pid, hub = hub })
  end
  for _, hub in ipairs(core.hubs()) do
    if not hub_id or hub.hub_id == hub_id then add(core.process_of_child(hub, target), hub.hub_id) end
  end
  if hub_id then return found end
  local node, serial = targets.parse_pid(target)
  if node == core.node_self() then add(core.process_of_serial(serial)) end
  add(core.whereis(target))
  for _, hub in ipairs(core.hubs()) do
    if hub.hub_id == target then add(hub.pid) end
  end
  return found
end

return targets
