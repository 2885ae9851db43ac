-- What the layers above phub.node do when the node leaves. phub.node runs the stages in their order.
local core = require "phub.core"

local leaving = {}

local POLL_MS = 2

---@alias phub.leaving_stage "gateways"|"hubs"|"tails"|"spans"

local handlers = {} ---@type table<phub.leaving_stage, function[]>

---@param stage phub.leaving_stage
---@param handler function  may wait
function leaving.register(stage, handler)
  handlers[stage] = handlers[stage] or {}
  table.insert(handlers[stage], handler)
end

--- Does nothing if the program has not loaded the layer of that stage.
---@param stage phub.leaving_stage
---@param ... any  for the handler
function leaving.run(stage, ...)
  for _, handler in ipairs(handlers[stage] or {}) do handler(...) end
end

-- The stops under way that have reached a phase. There may be several.
local counts = { stops_hubs = 0, disconnects = 0 }
local Phase = { __close = function(phase) counts[phase.name] = counts[phase.name] - 1 end }

--- A stop is in that phase until the result is closed.
--- - `stops_hubs`: no supervisor starts a hub. It would take back the children that have just left.
--- - `disconnects`: no hub starts at all. It would meet the other nodes and take children, only to be cut off.
---@param name "stops_hubs"|"disconnects"
---@return table
function leaving.enter(name)
  local phase = setmetatable({ name = name }, Phase)
  counts[name] = counts[name] + 1
  return phase
end

---@return boolean
function leaving.stops_hubs() return counts.stops_hubs > 0 end

--- Waits until a hub may start.
function leaving.await_hub_start()
  while counts.disconnects > 0 do core.sleep(POLL_MS) end
end

return leaving
