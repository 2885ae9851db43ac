-- Repeats a request for as long as its option retry_for allows, but not after the first line of a stream.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local retry_after = require "phub.app.http.retry_after"
local transport = require "phub.app.http.transport"
local unrecorded = require "phub.app.http.unrecorded"

local attempts = {}

---@class phub.http.attempt  is closed when the attempt has ended
---@field status? integer
---@field code? string  of the failure

--- Set while tracing is on.
---@type (fun(request: phub.http.prepared, number: integer): phub.http.attempt?)?
attempts.observe = nil

local MAX_ASKED_MS = 3600 * 1000
local PAUSES = backoff(100, 10000)
local MAY_HAVE_ACTED = { noconnection = true, timeout = true, bad_response = true, too_large = true }

local function is_transient(response, code)
  if response then return response.status == 429 or response.status // 100 == 5 end
  return code == "noconnection" or code == "timeout"
end

-- The ms until the next attempt; nil if there is no time for one.
local function next_pause(response, attempt, left)
  local asked = response and retry_after.ms(response.headers, core.wall()) or 0
  if left <= asked then return nil end
  local longest = PAUSES:nth(attempt)
  return math.max(math.min(asked, MAX_ASKED_MS), math.min(left, longest - core.once_random() % (longest // 2)))
end

-- Once anything has been sent, the code must be one of those that tell the caller so.
local function failure(request, code, message, is_sent)
  if is_sent and not MAY_HAVE_ACTED[code] then code = "bad_response" end
  local err = core.error(code, ("%s: %s"):format(request.name, message))
  err.unsent = not is_sent or nil
  return err
end

local function send_once(request, number, is_fresh)
  local attempt <close> = attempts.observe and attempts.observe(request, number)
  local response, code, message, is_unsent = transport.send(request, is_fresh)
  if attempt then attempt.status, attempt.code = response and response.status, code end
  return response, code, message, is_unsent
end

local function is_triggered(interruption) return interruption ~= nil and interruption.error ~= nil end

-- One attempt with its permit. Returns the time at which it began, and then the results of the transport.
local function send_admitted(request, admission, number, is_fresh)
  local _ <close> = admission
  admission:admit(number > 1)
  local began_at = core.now()
  request.interruption = admission:interruption()
  if is_triggered(request.interruption) then return began_at, nil, "noconnection", "interrupted", true end
  local response, code, message, is_unsent = send_once(request, number, is_fresh)
  if not is_unsent then admission.is_unsent = false end
  if admission.permit and response and response.status == 429 then
    admission.permit.pause = math.min(retry_after.ms(response.headers, core.wall()), MAX_ASKED_MS)
  end
  return began_at, response, code, message, is_unsent
end

local function may_repeat(request, response, code, is_unsent)
  if request.stream and request.stream.count > 0 then return false end
  if request.is_transient then return request.is_transient(response, code, is_unsent) end
  return is_transient(response, code)
end

--- An error has the field `unsent` if no attempt has sent any part of the request. An interruption makes it fail.
---@param request phub.http.prepared
---@return phub.http.response?
---@return phub.error?
function attempts.send(request)
  local admission, stream = request.admission or unrecorded.admission(request), request.stream
  local earlier, earlier_ms = admission:resume()
  local is_sent = earlier > 0 and not admission.is_unsent
  local has_timed_out = false -- after a timeout, the other kept connections may be dead as well
  local first_at
  for number = earlier + 1, math.maxinteger do
    if stream then stream:restart() end
    local began_at, response, code, message, is_unsent = send_admitted(request, admission, number, has_timed_out)
    first_at = first_at or began_at - earlier_ms
    is_sent = is_sent or not is_unsent
    has_timed_out = has_timed_out or code == "timeout"
    if response and stream then stream:finish() end
    local elapsed = core.now() - first_at
    local pause = may_repeat(request, response, code, is_unsent) and
      next_pause(response, number, request.retry_for - elapsed)
    if not pause and response then return response end
    if not pause then return nil, failure(request, code, message, is_sent) end
    if is_triggered(admission:interruption()) then
      return nil, failure(request, "noconnection", "interrupted", is_sent)
    end
    admission:pause(pause, number, elapsed)
  end
end

return attempts
