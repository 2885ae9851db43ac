-- Asks an actor type's `allow` what a user may do.
local core = require "phub.core"
local failure = require "phub.gateway.base.failure"
local registry = require "phub.actor.base.registry"

local permission = {}

--- Denies the action, or returns nil. The answer does not depend on the actor's state or existence.
---@param user phub.gateway.user?  nil for a backend
---@param def phub.actor.definition
---@param name string
---@param action string  a method, or "view"
---@return phub.gateway.failure?
function permission.check(user, def, name, action)
  if #name == 0 or #name > registry.MAX_NAME then
    return failure.bad_request(("an actor's name has 1 to %d bytes"):format(registry.MAX_NAME))
  end
  if not user then return nil end
  if not def.allow then return failure.forbidden() end
  local ok, verdict = xpcall(def.allow, debug.traceback, user, name, action)
  if not ok then core.log("error", ("gateway: allow of %s has failed: %s"):format(def.name, core.text(verdict))) end
  if not ok or verdict ~= true then return failure.forbidden() end
end

return permission
