-- An HTTP client that blocks only the calling process (doc/api/http.md).
local once = require "phub.once"
local options = require "phub.http.options"
local schema = require "phub.internal.schema"
local steps = require "phub.http.steps"

---@class phub.http
local http = {}

---@class phub.http.response
---@field status integer
---@field headers table<string, string>  with names in lower case
---@field body string  empty if on_line has got the body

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
  return steps.send(request)
end

return http
