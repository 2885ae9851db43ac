-- An HTTP client that blocks only the calling process (doc/api/http.md).
local attempts = require "phub.http.attempts"
local gen_server = require "phub.gen_server"
local notes = require "phub.once.notes"
local options = require "phub.http.options"
local schema = require "phub.internal.schema"
local values = require "phub.once.values"

---@class phub.http
local http = {}

---@class phub.http.response
---@field status integer
---@field headers table<string, string>  with names in lower case
---@field body string

local function send(request, key)
  request.headers["idempotency-key"] = request.headers["idempotency-key"] or key
  return attempts.send(request)
end

-- A response may hold secrets too, so the log and `phub why` show only the summary.
local function send_as_step(request)
  local recorded, err = gen_server.step(request.name, function(key)
    local response, failure = send(request, key)
    return response and { response = response, __summary = "status " .. response.status }, failure
  end)
  if recorded then return recorded.response end
  return nil, err
end

--- Sends a request, and waits for the whole response, whatever its status. In a method of an actor, or in any other
--- exactly_once callback, the request is a step.
---@param given phub.http.options
---@return phub.http.response?
---@return phub.error?  `noconnection`, `timeout`, `bad_certificate`, `bad_response`, `too_large`, `invalid_option`
function http.request(given)
  if type(given) ~= "table" then schema.argerror(1, "request", "table with a field url", given) end
  local request, err = options.prepare(given)
  if not request then return nil, err end
  local server, is_in_step = notes.server()
  if server ~= nil and not is_in_step then return send_as_step(request) end
  return send(request, request.retry_for > 0 and values.new_id() or nil)
end

return http
