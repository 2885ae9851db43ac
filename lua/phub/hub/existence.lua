-- Which children exist? A node's registry alone cannot say that, so operations ask the core:
-- see core/hub/durable/membership/certainty.c.
local core = require "phub.core"

local existence = {}

local POLL_MS = 50
local GAPS = {
  seeks_cluster = "has not reached its cluster yet",
  some = "does not reach enough members of the hub",
}

--- Waits until this node's registry lists the child, which need not be able to start. The error `no_child` is certain.
---@param hub phub.hub_or_id
---@param id string
---@param deadline number
---@return phub.error?
function existence.await(hub, id, deadline)
  if core.child_lookup(hub, id) then return nil end
  return (select(2, core.child_exists(hub, id, math.max(deadline - core.now(), POLL_MS))))
end

--- Waits until this node's registry lists all children. Not for a hub with a database.
---@param hub phub.hub_or_id
---@param deadline number
---@return phub.error?
function existence.await_all(hub, deadline)
  while true do
    local coverage, err = core.hub_coverage(hub)
    if not GAPS[coverage] then return err end
    if core.now() >= deadline then
      local message = ("%s %s, and cannot tell which children exist"):format(core.node_self(), GAPS[coverage])
      return core.error("timeout", message)
    end
    core.sleep(POLL_MS)
  end
end

--- Whose storage this node waits for.
---@param hub string
---@return string[]
function existence.missed(hub)
  local runs, names = core.hub_past(hub)
  return runs and names or {}
end

return existence
