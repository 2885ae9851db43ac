-- The losses that this node has reported for a hub with a directory. They are a problem until an operator accepts them.
local core = require "phub.core"

local losses = {}

---@type table<string, { run: integer, count: integer }>  by hub id
local accepted = {}

---@param hub phub.hub
---@return integer
function losses.unaccepted(hub)
  local status = core.hub_verification(hub)
  if not status then return 0 end
  local known = accepted[hub.hub_id]
  if known and known.run == status.run then return status.losses - known.count end
  return status.losses
end

---@param hub phub.hub
function losses.accept(hub)
  local status = core.hub_verification(hub)
  if status then accepted[hub.hub_id] = { run = status.run, count = status.losses } end
end

return losses
