-- Gives a request the idempotency key, and in a replay the response, that belong to the place where it is made.
local attempts = require "phub.app.http.attempts"
local core = require "phub.app.core"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local recorded = require "phub.app.http.recorded"
local streams = require "phub.app.http.stream"

local steps = {}

local DIGEST_BYTES = 16
local NOT_IDEMPOTENT = { POST = true, PATCH = true }
local REPEATED = "%s has no Idempotency-Key, and is sent by a process that a method has spawned. A replay spawns " ..
  "the process again, and so repeats the request: set that header, or send the request from a method or a task"
local UNCANCELLABLE = "the option cancellable has no effect on %s, which is sent %s. Give the option to an " ..
  "actor.step for each request, or send the request from the task itself"

local function digest(kind, text) return core.hmac_sha256(kind, text):sub(1, DIGEST_BYTES) end

-- The URL without the parts that hold keys and signatures: the user, the password, the query and the fragment.
local function endpoint_of(url) return (url:match "^[^?#]*":gsub("^(%a+://)[^/@]*@", "%1")) end

-- Headers are left out, because tokens and dates in them change between attempts. Journals hold these digests.
---@return phub.once.identity
local function identify(request)
  return { summary = request.name, name = request.step, place = program.place(),
    path = digest("path", request.method .. " " .. endpoint_of(request.url)),
    url = digest("url", request.method .. " " .. request.url), body = digest("body", request.body or "") }
end

local function send(request, key)
  request.headers["idempotency-key"] = request.headers["idempotency-key"] or key
  return attempts.send(request)
end

-- A stream that is not recorded may be endless, so the default of max_size limits only each line.
local function send_unrecorded(request, key)
  local on_line, max_size = request.on_line, request.has_max_size and request.max_size or math.maxinteger
  request.stream = on_line and streams.new(function(line) on_line(line) end, request.max_size, max_size)
  return send(request, key)
end

local function warn_if_cancellable(request, where)
  if request.cancellable then program.warn_once(program.place(), UNCANCELLABLE, request.name, where) end
end

local SENDERS = {}

function SENDERS.callback(request) return recorded.send(request, identify(request), send) end

function SENDERS.step(request)
  warn_if_cancellable(request, "inside a step")
  local key, count_answer = once.key_in_step(identify(request))
  local response, err = send_unrecorded(request, key)
  if response and response.status < 500 then count_answer() end
  return response, err
end

function SENDERS.elsewhere(request)
  return send_unrecorded(request, request.retry_for > 0 and once.new_id() or nil)
end

-- A spawned process often ignores its result, so the error is logged too.
local function refuse_repetition(request)
  program.warn_once(program.place(), REPEATED .. ". The request was not sent", request.name)
  return core.refuse("invalid_option", "headers", REPEATED:format(request.name))
end

function SENDERS.spawned(request)
  warn_if_cancellable(request, "by a spawned process")
  if NOT_IDEMPOTENT[request.method] and not request.headers["idempotency-key"] then
    if core.once_is_respawned() then return refuse_repetition(request) end
    program.warn_once(program.place(), REPEATED, request.name) -- a step may repeat it on purpose
  end
  return SENDERS.elsewhere(request)
end

---@param request phub.http.prepared
---@return phub.http.response?
---@return phub.error?
function steps.send(request)
  local response, err = SENDERS[once.request_context()](request)
  if response then return response end
  return nil, err
end

return steps
