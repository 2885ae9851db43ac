-- The gateway's responses, and the table that maps the errors of calls to statuses.
local core = require "phub.core"
local json = require "phub.json"

local response = {}

---@class phub.gateway.response
---@field status integer
---@field headers table<string, string>  never text from a request
---@field body string
---@field file? string  a path, instead of the body
---@field stream? fun(socket: phub.gateway.socket)  writes the body; the connection is closed when it returns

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

local JSON = response.headers "application/json"
local ERROR_HEADERS = {
  [401] = response.headers("application/json", { ["WWW-Authenticate"] = "Bearer" }),
  [503] = response.headers("application/json", { ["Retry-After"] = "1" }),
}

---@param value any
---@param status? integer  default 200
---@return phub.gateway.response  with the status 500 if JSON cannot hold the value
function response.json(value, status)
  local text, err = json.encode(value)
  if text then return { status = status or 200, headers = ERROR_HEADERS[status] or JSON, body = text .. "\n" } end
  core.log("error", "gateway: a result cannot be written as JSON: " .. tostring(err))
  return response.error(500, "not_serialisable", "the result cannot be written as JSON")
end

---@param status integer
---@param code string
---@param message string
---@return phub.gateway.response
function response.error(status, code, message)
  if not utf8.len(message) then message = message:gsub("[\x80-\xFF]", "?") end
  return response.json({ error = { code = code, message = message } }, status)
end

---@param message string
---@return phub.gateway.response
function response.bad_request(message) return response.error(400, "bad_request", message) end

---@param message? string
---@return phub.gateway.response
function response.forbidden(message) return response.error(403, "forbidden", message or "this is not allowed") end

---@param message string
---@return phub.gateway.response
function response.not_found(message) return response.error(404, "not_found", message) end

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
function response.busy(message) return response.error(503, "busy", message) end

local STATUSES = {
  key_reused = 422, abandoned = 500, not_serialisable = 500,
  busy = 503, not_alive = 503, partitioned = 503, strategy_mismatch = 503, old_members = 503, start_failed = 503,
  no_child = 503, noproc = 503,
}

-- phub's own messages may name nodes, files and other actors.
local MESSAGES = {
  [422] = "this Idempotency-Key was used for another request",
  [500] = "the method has failed; the server's log has the reason",
  [503] = "the actor is unavailable, and this attempt did not run",
  [504] = "the outcome is unknown; repeat the call only with the same Idempotency-Key",
}

---@param err phub.error|{ details: any }  of a call
---@return phub.gateway.response
function response.failure(err)
  local code = err.code
  if code == "refused" then
    local message = type(err.reason) == "string" and "refused: " .. err.reason or "refused"
    local refusal = { code = code, message = message, reason = err.reason, details = err.details }
    return response.json({ error = refusal }, 422)
  end
  local status = STATUSES[code] or 504
  if code == "exit" and err.rolled_back then status = 500 end
  if code == "timeout" and err.waiting then status = 503 end
  return response.error(status, code, MESSAGES[status])
end

return response
