-- Why a request has failed, independent of its transport, and the table that maps the errors of calls to statuses.
local core = require "phub.core"

local failure = {}

---@class phub.gateway.failure
---@field status integer
---@field error { code: string, message: string, reason?: any, details?: any }  what the client gets
---@field cause? any  the application's error, which a client gets only from a gateway with the option dev
---@field hint? string  the message for a gateway that serves only local requests

---@param status integer
---@param code string
---@param message string
---@param cause? any
---@return phub.gateway.failure
function failure.new(status, code, message, cause)
  if not utf8.len(message) then message = message:gsub("[\x80-\xFF]", "?") end
  return { status = status, error = { code = code, message = message }, cause = cause }
end

--- The same failure with the text of its cause as the message. A 503 keeps its own message as the end, for the client.
---@param failed phub.gateway.failure
---@return phub.gateway.failure
function failure.reveal(failed)
  local ending = failed.status == 503 and "; " .. failed.error.message or ""
  return failure.new(failed.status, failed.error.code, core.text(failed.cause) .. ending)
end

---@param message string
---@return phub.gateway.failure
function failure.bad_request(message) return failure.new(400, "bad_request", message) end

---@param message? string
---@return phub.gateway.failure
function failure.forbidden(message) return failure.new(403, "forbidden", message or "this is not allowed") end

---@param message string
---@return phub.gateway.failure
function failure.not_found(message) return failure.new(404, "not_found", message) end

--- For a request that has not run because of a limit or a budget.
---@param message string
---@return phub.gateway.failure
function failure.busy(message) return failure.new(503, "busy", message) end

--- Only for a refusal that comes before any effect of the request.
---@param cause string
---@return phub.gateway.failure
function failure.did_not_run(cause) return failure.busy(cause .. ", and this attempt did not run") end

local STATUSES = {
  key_reused = 422, abandoned = 500, not_serialisable = 500,
  busy = 503, not_alive = 503, partitioned = 503, strategy_mismatch = 503, old_members = 503, start_failed = 503,
  no_child = 503, noproc = 503, ruined = 503,
}

-- The JavaScript client tells a gateway's 500 and 503 from a proxy's by the code and the end of the message.
-- phub's own messages may name nodes, files and other actors.
local MESSAGES = {
  [422] = "this Idempotency-Key was used for another request",
  [500] = "the method has failed; the server's log has the reason",
  [503] = "the actor is unavailable, and this attempt did not run",
  [504] = "the outcome is unknown; repeat the call only with the same Idempotency-Key",
}

---@param err phub.error
---@return phub.gateway.failure
function failure.of_call(err)
  local code = err.code
  if code == "refused" then
    local message = type(err.reason) == "string" and "refused: " .. err.reason or "refused"
    return { status = 422, error = { code = code, message = message, reason = err.reason, details = err.details } }
  end
  if code == "busy" and err.limit == "max_key_memory" then
    return failure.did_not_run "the limit max_key_memory leaves no room for a new idempotency key"
  end
  if code == "busy" and err.limit == "outbox" then return failure.did_not_run "the actor's outbox is full" end
  local status = not err.forwarded and STATUSES[code] or 504 -- a call that forwards an error has run
  if code == "exit" and err.rolled_back then status = 500 end
  if code == "timeout" and err.waiting then status = 503 end
  local raised = type(err.reason) == "table" and err.reason[1] == "error" and err.reason[2]
  return failure.new(status, code, MESSAGES[status], status == 500 and (raised or err) or nil)
end

--- A reader changes nothing, so it has no unknown outcome.
---@param err phub.error
---@return phub.gateway.failure
function failure.of_read(err)
  local failed = failure.of_call(err)
  return failed.status == 504 and failure.new(503, err.code, "the actor cannot be read at the moment") or failed
end

return failure
