-- What the layers above phub.node do when the node leaves. phub.node runs the stages in their order.
local leaving = {}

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

return leaving
