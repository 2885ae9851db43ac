-- Sends finished spans to the collector in batches, from a bounded queue. Nobody but a leaving node waits for it.
local attempts = require "phub.app.http.attempts"
local core = require "phub.core"
local http_options = require "phub.app.http.options"
local otlp = require "phub.app.trace.otlp"
local prometheus = require "phub.inspect.prometheus"
require "phub.future"

local exporter = {}

local FLUSH_MS, POLL_MS, PAUSE_MS, WARN_MS = 2000, 5, 1000, 60000
local RETRYABLE = { [429] = true, [502] = true, [503] = true, [504] = true }

local config ---@type phub.trace.settings
local receiver ---@type phub.pid
local wakeup ---@type phub.future.object?  of the sender, while it waits
local queue = {} ---@type string[]
local sending, exported, dropped = 0, 0, 0
local is_flushing = false
local logged_at = {} ---@type table<string, number>  by topic

local function log_rarely(topic, text)
  if core.now() < (logged_at[topic] or -math.huge) + WARN_MS then return end
  logged_at[topic] = core.now()
  core.log("warn", ("tracing: %s: %s"):format(topic, tostring(text)))
end

local function warn(reason) log_rarely("spans are dropped", reason) end

local function drop(count, reason)
  dropped = dropped + count
  warn(reason)
end

local function wake()
  if wakeup then wakeup:resolve(true) end
  wakeup = nil
end

---@param span string  a result of otlp.span
function exporter.add(span)
  local length = #queue + 1
  if length > config.max_queue then return drop(1, "the collector does not keep up") end
  queue[length] = span
  if length == 1 or length == config.max_batch then wake() end
end

--- The same once the saves of the calling server are committed, and never if they are lost. A message waits for that.
---@param span string
function exporter.add_after_commit(span)
  if not core.send(receiver, span, 0) then drop(1, "the node is overloaded") end
end

-- ---- The exporter's processes

local function receive()
  while true do exporter.add((core.receive())) end
end

-- OTLP prefers a duplicate to a loss, so a batch without an answer is sent again.
local function is_transient(response, code, is_unsent)
  if response then return RETRYABLE[response.status] end
  return is_unsent or code == "noconnection" or code == "timeout"
end

---@return string? problem
---@return integer? rejected  if the collector has taken the other spans
local function post(batch)
  local resource = { ["service.instance.id"] = core.node_started() and core.node_self() or nil }
  for key, value in next, config.resource do resource[key] = value end
  -- The operator has chosen this URL, and a host's own collector may have a link-local address.
  local request = assert(http_options.prepare { url = config.url, headers = config.headers, ca = config.ca,
    body = otlp.request(resource, batch), timeout = config.timeout, retry_for = config.timeout, link_local = true })
  request.is_transient = is_transient
  local response, err = attempts.send(request)
  if not response then return assert(err).message end
  local rejected, message = otlp.read_response(response.body)
  local reason = message and ": " .. message or ""
  if response.status // 100 ~= 2 then return "the collector has answered with status " .. response.status .. reason end
  if rejected > 0 then
    return ("the collector has rejected %d of %d%s"):format(rejected, #batch, reason), math.min(rejected, #batch)
  end
  if message then log_rarely("the collector warns", message) end
end

local function wait(ms)
  wakeup = core.future_new()
  wakeup:await(ms)
end

local function send()
  while true do
    sending = 0
    while not queue[1] do wait(math.huge) end
    if #queue < config.max_batch and not is_flushing then wait(config.delay) end
    local batch = table.move(queue, 1, math.min(#queue, config.max_batch), 1, {})
    queue, sending = table.move(queue, #batch + 1, #queue, 1, {}), #batch
    local _, problem, rejected = pcall(post, batch) -- an error counts like a refusal
    local lost = problem and (rejected or #batch) or 0
    exported = exported + #batch - lost
    if problem then drop(lost, problem) end
  end
end

-- A loop can fail only for lack of memory.
local function keep_running(loop)
  return assert(core.spawn_unheld(function()
    while true do
      pcall(warn, select(2, pcall(loop)))
      core.sleep(PAUSE_MS)
    end
  end))
end

--- Waits for up to two seconds until the finished spans have been sent.
function exporter.flush()
  local deadline = core.now() + FLUSH_MS
  is_flushing = true
  repeat
    wake()
    core.sleep(POLL_MS)
  until not queue[1] and sending == 0 or core.now() >= deadline
  is_flushing = false
  local left = #queue + sending
  if left == 0 then return end
  core.log("warn", ("tracing: spans are dropped: the collector has not taken the last %d in time"):format(left))
end

--- Not for callbacks, whose interception the processes would inherit.
---@param settings phub.trace.settings
function exporter.start(settings)
  config = settings
  receiver = keep_running(receive)
  keep_running(send)
  prometheus.add_section(function(lines)
    prometheus.family(lines, "exported_spans_total", "counter", "Spans that the collector has accepted.")(exported)
    prometheus.family(lines, "dropped_spans_total", "counter", "Spans that could not be exported.")(dropped)
  end)
end

return exporter
