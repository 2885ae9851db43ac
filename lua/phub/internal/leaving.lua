-- What the layers above phub.node do when the node leaves. phub.node runs the stages in their order.
local core = require "phub.core"

local leaving = {}

local POLL_MS = 2

---@alias phub.leaving_stage "gateways"|"hubs"|"spans"

local handlers = {} ---@type table<phub.leaving_stage, function>

---@param stage phub.leaving_stage
---@param handler function  may wait
function leaving.register(stage, handler) handlers[stage] = handler end

--- Does nothing if the program has not loaded the layer of that stage.
---@param stage phub.leaving_stage
---@param ... any  for the handler
function leaving.run(stage, ...)
  if handlers[stage] then handlers[stage](...) end
end

local holds = 0 -- several stops may be under way
local Hold = { __close = function() holds = holds - 1 end }

--- No hub starts until the result is closed. It would meet the other nodes and take children, only to be cut off.
---@return table
function leaving.hold_hub_starts()
  local hold = setmetatable({}, Hold)
  holds = holds + 1
  return hold
end

--- Waits until a hub may start.
function leaving.await_hub_start()
  while holds > 0 do core.sleep(POLL_MS) end
end

return leaving
