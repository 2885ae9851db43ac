-- Repeats a request for as long as its option retry_for allows, but not after the first line of a stream.
local core = require "phub.core"
local retry_after = require "phub.http.retry_after"
local transport = require "phub.http.transport"

local attempts = {}

---@class phub.http.attempt  is closed when the attempt has ended
---@field status? integer
---@field code? string  of the failure

--- Set while tracing is on.
---@type (fun(request: phub.http.prepared, number: integer): phub.http.attempt?)?
attempts.observe = nil

local FIRST_PAUSE_MS, MAX_PAUSE_MS, MAX_ASKED_MS = 100, 10000, 3600 * 1000
local MAY_HAVE_ACTED = { noconnection = true, timeout = true, bad_response = true, too_large = true }

local function is_transient(response, code)
  if response then return response.status == 429 or response.status // 100 == 5 end
  return code == "noconnection" or code == "timeout"
end

-- The ms until the next attempt; nil if there is no time for one.
local function next_pause(response, attempt, left)
  local asked = response and retry_after.ms(response.headers, core.wall()) or 0
  if left <= asked then return nil end
  local longest = math.min(FIRST_PAUSE_MS << math.min(attempt - 1, 10), MAX_PAUSE_MS)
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

--- An error has the field `unsent` if no attempt has sent any part of the request. An interruption makes it fail.
---@param request phub.http.prepared
---@return phub.http.response?
---@return phub.error?
function attempts.send(request)
  local deadline = core.now() + request.retry_for
  local is_sent, has_timed_out = false, false -- after a timeout, the other kept connections may be dead as well
  local stream, interruption = request.stream, request.interruption
  for attempt = 1, math.maxinteger do
    if interruption and interruption.error then return nil, interruption.error end
    if stream then stream:restart() end
    local response, code, message, is_unsent = send_once(request, attempt, has_timed_out)
    is_sent, has_timed_out = is_sent or not is_unsent, has_timed_out or code == "timeout"
    if response and stream then stream:finish() end
    local may_repeat = (request.is_transient or is_transient)(response, code, is_unsent) and
      not (stream and stream.count > 0)
    local pause = may_repeat and next_pause(response, attempt, deadline - core.now())
    if not pause and response then return response end
    if not pause then return nil, failure(request, code, message, is_sent) end
    if interruption then interruption:sleep(pause) else core.sleep(pause) end
  end
end

return attempts
