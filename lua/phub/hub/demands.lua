-- What running hubs demand of their node. A program may start its hubs first, and the node then has to meet the same
-- conditions as if it had started before them.
local core = require "phub.core"

local demands = {}

---@alias phub.hub.demand fun(options: phub.node.options): phub.error?

---@type table<phub.hub, phub.hub.demand>
local by_hub = setmetatable({}, { __mode = "k" })

---@param hub phub.hub
---@param demand phub.hub.demand
function demands.add(hub, demand) by_hub[hub] = demand end

--- Why no node with these options may start beside the hubs that run.
---@param options phub.node.options
---@return phub.error?
function demands.check(options)
  for _, hub in ipairs(core.hubs()) do
    local err = by_hub[hub] and by_hub[hub](options)
    if not err and core.hub_lacks_storage(hub) then err = select(2, core.refuse_saver()) end
    if err then
      err.message = ("hub %s: %s"):format(hub.hub_id, err.message)
      return err
    end
  end
end

return demands
