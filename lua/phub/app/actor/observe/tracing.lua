-- The spans of methods, readers and tasks.
--
-- A span is saved with the journal's message, so a replay continues it under the same id. It is exported after the commit,
-- so no replay can follow. Hidden actors have no spans, and pass on the trace of their message.
local core = require "phub.core"
local exporter = require "phub.app.trace.exporter"
local headers = require "phub.app.trace.headers"
local observers = require "phub.app.actor.observe.observers"
local once = require "phub.app.once"
local otlp = require "phub.app.trace.otlp"
local senders = require "phub.app.actor.observe.senders"
local spans = require "phub.app.trace.spans"
local timer_names = require "phub.app.actor.timers.timer_names"
local trace = require "phub.app.trace"

local tracing = {}

---@class phub.actor.span : phub.trace.span
---@field is_retry? true  of a suspended method, whose first span has ended with the error

local TYPES, KINDS = otlp.cached "phub.actor.type", otlp.cached "phub.kind"
local SENDERS, OUTCOMES = otlp.cached "phub.sender", otlp.cached "phub.outcome"

---@param call phub.actor.call
---@return phub.trace.context?
local function parent_of(call)
  local origin = senders.origin(call.message, call.run and call.run.message)
  return call.task_trace or origin and origin.trace
end

---@param call phub.actor.call
---@return phub.actor.span
local function new_span(call)
  local span = spans.begin(parent_of(call), true) --[[@as phub.actor.span]]
  if call.kind == "timer" then
    span.link = headers.parse(timer_names.traceparent_of(core.once_unpack(call.run.message.body)[3]))
  end
  return span
end

-- A journal that has begun without a span stays so, or actor.trace_id would differ in the replay.
---@param call phub.actor.call
local function began(call)
  local run = call.run
  if not run then
    call.span = new_span(call)
    return
  end
  local is_replay = assert(once.instance_of(core.self())).journal ~= nil
  if not (call.is_hidden or is_replay) then run:set_span(new_span(call)) end
  call.span = run.message.span --[[@as phub.actor.span?]]
  run:set_trace(call.span and spans.context(call.span) or parent_of(call))
end

---@param call phub.actor.call
---@param error_type? string
local function finish(call, error_type)
  local sender = call.kind == "task" and "actor" or senders.of(call.message, call.run and call.run.message)
  local attributes = TYPES[call.type] .. otlp.text("phub.actor.id", call.id) .. KINDS[call.kind] .. SENDERS[sender] ..
    OUTCOMES[call.outcome] .. otlp.integer("phub.item", call.index)
  return spans.finish(call.span, otlp.escape(call.type .. "." .. observers.method_name(call)),
    call.kind == "cast" and otlp.CONSUMER or otlp.INTERNAL, attributes, error_type)
end

-- Until a method's outcome is committed, a replay may continue its span. That also holds for a failure with a journal.
---@param call phub.actor.call
---@param error_type? string
local function export(call, error_type)
  if not call.span.is_sampled then return end
  local run, text = call.run, finish(call, error_type)
  if not run then return exporter.add(text) end
  if run.phase == "returned" then return exporter.add_after_commit(text) end
  run:on_failure(function() exporter.add_after_commit(text) end)
end

-- A suspension may last for days, so the span ends at the first error. All further attempts share one new span.
---@param call phub.actor.call
local function end_suspended(call)
  if call.span.is_retry then return end
  export(call, "suspended")
  local retry = spans.begin(call.span) --[[@as phub.actor.span]]
  retry.is_retry = true
  call.run:set_span(retry)
end

---@param call phub.actor.call
local function ended(call)
  local span, outcome = call.span, call.outcome
  if not span then return end
  if outcome == "suspended" then return end_suspended(call) end
  export(call, outcome == "failed" and "failed" or nil)
end

---@param settings phub.trace.settings
function tracing.start(settings)
  trace.start(settings)
  observers.add { began = began, ended = ended }
end

return tracing
