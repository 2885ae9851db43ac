-- An HTTP client that blocks only the calling process (doc/api/http.md).
require "phub.internal.lua_version"
local core = require "phub.app.core"
local once = require "phub.app.once"
local options = require "phub.app.http.options"
local permits = require "phub.app.limits.permits"
local schema = require "phub.internal.schema"
local steps = require "phub.app.http.steps"

---@class phub.http
local http = {}

---@class phub.http.response
---@field status integer
---@field headers table<string, string>  with names in lower case
---@field body string  empty if on_line has got the body

-- The hub of a child may have ended only because its node is leaving, and the next instance then sends the request.
local function check_limit(limit)
  local def = limit.def
  if permits.is_nested(limit) then
    error(("this code has a permit of the limit %s, and could wait for itself: give the option limit only once")
      :format(def.name), 3)
  end
  local child = once.instance_of(core.self())
  local is_leaving = child and core.once_is_stopping(child.hub)
  if is_leaving or core.is_alive(def.hub) then return nil end
  return core.error("not_alive", ("the limit %s needs actor.start on this node"):format(def.name))
end

--- Sends a request, and waits for the whole response, whatever its status. In a method of an actor, or in any other
--- exactly_once callback, the request is a step.
---@param given phub.http.options
---@return phub.http.response?
---@return phub.error?  `noconnection`, `timeout`, `bad_certificate`, `bad_response`, `too_large`, `invalid_option`
function http.request(given)
  if type(given) ~= "table" then schema.argerror(1, "request", "table with a field url", given) end
  once.check_may_act()
  local request, err = options.prepare(given)
  if not request then return nil, err end
  err = request.limit and check_limit(request.limit)
  if err then return nil, err end
  return steps.send(request)
end

return http
