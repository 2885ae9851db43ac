-- The plan of a method: what its type's options mean for each call, computed when the method is defined.
local plans = {}

---@class phub.actor.plan
---@field method function
---@field is_reader boolean
---@field needs_actor boolean  the type has `created_by`, which does not list the method

--- Defines a method, or removes it.
---@param def phub.actor.definition
---@param name string
---@param method? function
function plans.define(def, name, method)
  def.methods[name] = method
  def.plans[name] = method and {
    method = method,
    is_reader = def.readers ~= nil and def.readers[name] == true,
    needs_actor = def.creators ~= nil and not def.creators[name],
  }
end

return plans
