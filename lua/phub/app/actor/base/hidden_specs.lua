-- Addresses hidden actors (phub.app.actor.hidden) by the name of their type, which this node need not have declared.
local core = require "phub.core"
local messages = require "phub.app.actor.base.messages"
local registry = require "phub.app.actor.base.registry"

local hidden_specs = {}

local SLEEP_AFTER_MS = 60000

---@param type_name string
---@param name string
---@return string
function hidden_specs.id(type_name, name) return type_name .. ":" .. name end

---@param type_name string
---@param name string
---@return phub.hub_child_spec
function hidden_specs.new(type_name, name)
  return { id = hidden_specs.id(type_name, name), start = { "phub.actor.hidden_types", type_name },
    restart = "transient", durable = true, exactly_once = true, sleep_after = SLEEP_AFTER_MS }
end

--- Casts a method. Raises if that is impossible.
---@param target phub.hub_child_spec|string  an id creates no actor
---@param method string
---@param ... any
function hidden_specs.cast(target, method, ...)
  local _, err = core.hub_cast(registry.HUB, target, messages.new(method, ...))
  if err then error(err, 0) end
end

return hidden_specs
