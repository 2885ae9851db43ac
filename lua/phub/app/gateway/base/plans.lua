-- What all calls of a public method have in common, computed at the first of them.
local declared_objects = require "phub.internal.declared_objects"
local signature = require "phub.internal.signature"

local plans = {}

---@class phub.gateway.plan
---@field def phub.actor.definition
---@field method string
---@field params phub.gateway.signature
---@field is_reader boolean
---@field mark_objects? phub.object_marker  for its result
---@field returns_tables? true  of a reader. Asking for JSON makes the message larger, which pays only for tables

local by_type = {} ---@type table<phub.actor.definition, table<string, phub.gateway.plan>>

---@param def phub.actor.definition
---@param method string
---@return phub.gateway.plan?
local function add(def, method)
  local declared = def.public and rawget(def.public, method)
  if not declared then return nil end
  local params = assert(signature.parse(declared))
  by_type[def] = by_type[def] or {}
  by_type[def][method] = {
    def = def,
    method = method,
    params = params,
    mark_objects = params.result and declared_objects.marker(params.result.shape),
    is_reader = def.readers ~= nil and def.readers[method] == true,
  }
  return by_type[def][method]
end

---@param def phub.actor.definition
---@param method string
---@return phub.gateway.plan?  nil unless the method is public
function plans.get(def, method)
  local known = by_type[def]
  return known and known[method] or add(def, method)
end

return plans
