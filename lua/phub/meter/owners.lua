-- The children whose callbacks have set the series of gauges on this node.
--
-- Such a series describes its child, and would be counted twice once that child sets it on another node. So it ends when
-- the child starts elsewhere. A child that sleeps or restarts keeps it. A partitioned hub does not learn what starts
-- elsewhere, so all of its children lose theirs.
local core = require "phub.core"
local hook = require "phub.hook"
local register = require "phub.hub.hook_handlers".registers("register_handler", true)

local owners = {}

local HANDLER = "phub.meter"

---@alias phub.meter.owner { hub: string, id: string }
---@alias phub.meter.owned table<phub.meter.series, phub.meter.metric>

local by_hub = {} ---@type table<string, table<string, phub.meter.owned>>  and then by the child's id
local watched = {} ---@type table<string, table>  by hub: its hooks, when they were last seen to have our handlers

--- Gives the series to another child, or to none.
---@param metric phub.meter.metric
---@param found phub.meter.series
---@param owner? phub.meter.owner
function owners.assign(metric, found, owner)
  local former = found.owner
  if former then
    local by_id = by_hub[former.hub]
    by_id[former.id][found] = nil
    if not core.unordered_next(by_id[former.id]) then by_id[former.id] = nil end
  end
  found.owner = owner
  if not owner then return end
  local by_id = by_hub[owner.hub]
  by_id[owner.id] = by_id[owner.id] or {}
  by_id[owner.id][found] = metric
end

--- The series of a hub's children, by id. Nil unless the hub has been watched.
---@param hub string
---@return table<string, phub.meter.owned>?
function owners.of_hub(hub) return by_hub[hub] end

--- Precedes each `assign` to a child of this hub. A hub that has restarted has lost its handlers.
---@param hub string
---@param release fun(hub: string, id?: string)  ends the series of that child, or of all
function owners.watch(hub, release)
  by_hub[hub] = by_hub[hub] or {}
  local hooks = core.hooks(hub)
  if hooks and hooks == watched[hub] or not core.is_alive(hub) then return end
  register(hub, hook.registry_pid_inserted, { id = HANDLER, fn = function(started)
    if not started.instances[core.node_self()] then release(hub, started.id) end
  end })
  register(hub, hook.priority_state_updated, { id = HANDLER, fn = function(state)
    if state.options.partitioned then release(hub) end
  end })
  watched[hub] = core.hooks(hub)
end

return owners
