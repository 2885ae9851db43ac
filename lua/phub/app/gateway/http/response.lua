-- The gateway's HTTP responses.
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"

local response = {}

---@class phub.gateway.response : phub.httpd.response
---@field failure? phub.gateway.failure  that the response reports
---@field static_name? string  of the file of --static that is served, for the span
---@field value_with_causes? any  whose JSON is the body, without the causes of the errors in it

--- Every origin is allowed, because the gateway reads no cookies.
---@param content_type string
---@param more? table<string, string>
---@return table<string, string>
function response.headers(content_type, more)
  local headers = {
    ["Content-Type"] = content_type, ["Cache-Control"] = "no-store", ["X-Content-Type-Options"] = "nosniff",
    ["Access-Control-Allow-Origin"] = "*",
  }
  for name, value in pairs(more or {}) do headers[name] = value end
  return headers
end

--- A copy of the response that caches keep apart by the request's Accept.
---@param reply phub.gateway.response
---@return phub.gateway.response
function response.vary_by_accept(reply)
  local copy, headers = {}, {}
  for name, value in next, reply do copy[name] = value end
  for name, value in next, reply.headers do headers[name] = value end
  headers.Vary = headers.Vary and "Accept, " .. headers.Vary or "Accept"
  copy.headers = headers
  return copy
end

local JSON = response.headers "application/json"
local ERROR_HEADERS = {
  [401] = response.headers("application/json", { ["WWW-Authenticate"] = "Bearer" }),
  [503] = response.headers("application/json", { ["Retry-After"] = "1" }),
}

---@param text string
---@param status? integer  default 200
---@return phub.gateway.response
function response.json_text(text, status)
  return { status = status or 200, headers = ERROR_HEADERS[status] or JSON, body = text .. "\n" }
end

---@param value any
---@param status? integer  default 200
---@return phub.gateway.response  with the status 500 if JSON cannot hold the value
function response.json(value, status)
  local text, err, has_causes = core.json_encode_public(value)
  if text then
    local reply = response.json_text(text, status)
    if has_causes then reply.value_with_causes = value end
    return reply
  end
  core.log("error", "gateway: a result cannot be written as JSON: " .. tostring(err))
  return response.error(500, "not_serialisable", "the result cannot be written as JSON", err)
end

---@param failed phub.gateway.failure
---@return phub.gateway.response
function response.failure(failed)
  local reply = response.json({ error = failed.error }, failed.status)
  reply.failure = reply.failure or failed
  return reply
end

--- Puts the hint of a failure into the body, for a gateway that serves only local requests.
---@param reply phub.gateway.response
---@return phub.gateway.response
function response.with_hint(reply)
  local failed = reply.failure
  if failed and failed.hint then reply.body = response.error(failed.status, failed.error.code, failed.hint).body end
  return reply
end

--- Puts the text of the application's error into the body, for development.
---@param reply phub.gateway.response
---@return phub.gateway.response
function response.with_cause(reply)
  local failed = reply.failure
  local text = reply.value_with_causes and core.json_encode(reply.value_with_causes)
  if text then reply.body = text .. "\n" end
  if failed and failed.cause ~= nil then reply.body = response.failure(failure.reveal(failed)).body end
  return reply
end

---@param status integer
---@param code string
---@param message string
---@param cause? any
---@return phub.gateway.response
function response.error(status, code, message, cause)
  return response.failure(failure.new(status, code, message, cause))
end

---@param message string
---@return phub.gateway.response
function response.bad_request(message) return response.failure(failure.bad_request(message)) end

---@param message? string
---@return phub.gateway.response
function response.forbidden(message) return response.failure(failure.forbidden(message)) end

---@param message string
---@return phub.gateway.response
function response.not_found(message) return response.failure(failure.not_found(message)) end

---@param allowed string  the methods of the path, separated by commas
---@return phub.gateway.response
function response.wrong_method(allowed)
  local reply = response.error(405, "method_not_allowed", "this path needs the method " .. allowed:gsub(", ", " or "))
  reply.headers = response.headers("application/json", { Allow = allowed })
  return reply
end

--- For a request that has not run because of a limit.
---@param message string
---@return phub.gateway.response
function response.busy(message) return response.failure(failure.busy(message)) end

return response
