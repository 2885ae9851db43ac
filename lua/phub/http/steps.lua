-- Gives a request the idempotency key, and in a replay the response, that belong to the place where it is made.
local attempts = require "phub.http.attempts"
local core = require "phub.core"
local outside = require "phub.once.outside"
local program = require "phub.internal.program"
local values = require "phub.once.values"

local steps = {}

local DIGEST_BYTES = 16
local NOT_IDEMPOTENT = { POST = true, PATCH = true }
local REPEATED = "%s has no Idempotency-Key, and is sent by a process that a method has spawned. A replay spawns " ..
  "the process again, and so repeats the request: set that header, or send the request from a method or a timer"

local function digest(kind, text) return core.hmac_sha256(kind, text):sub(1, DIGEST_BYTES) end

-- Headers are left out, because tokens and dates in them change between attempts. Journals hold these digests.
---@return phub.once.identity
local function identify(request)
  return { summary = request.name, name = request.step, place = program.place(),
    url = digest("url", request.method .. " " .. request.url), body = digest("body", request.body or "") }
end

local function send(request, key)
  request.headers["idempotency-key"] = request.headers["idempotency-key"] or key
  return attempts.send(request)
end

local SENDERS = {}

-- A response may hold secrets too, so the log and `phub why` show only the summary.
function SENDERS.callback(request)
  local recorded, err = outside.request(identify(request), function(key)
    local response, failure = send(request, key)
    return response and { response = response, __summary = "status " .. response.status }, failure
  end)
  if recorded then return recorded.response end
  return nil, err
end

function SENDERS.step(request)
  local key, count_answer = outside.key_in_step(identify(request))
  local response, err = send(request, key)
  if response and response.status < 500 then count_answer() end
  return response, err
end

function SENDERS.elsewhere(request) return send(request, request.retry_for > 0 and values.new_id() or nil) end

function SENDERS.spawned(request)
  if NOT_IDEMPOTENT[request.method] and not request.headers["idempotency-key"] then
    program.warn_once(program.place(), REPEATED, request.name)
  end
  return SENDERS.elsewhere(request)
end

---@param request phub.http.prepared
---@return phub.http.response?
---@return phub.error?
function steps.send(request)
  local response, err = SENDERS[outside.context()](request)
  if response then return response end
  return nil, err
end

return steps
