-- Begins and ends spans: their ids, their times, and whether they are sampled.
local core = require "phub.core"
local otlp = require "phub.app.trace.otlp"

local spans = {}

--- Plain data, since the journal of a method saves its span.
---@class phub.trace.span : phub.trace.context
---@field parent_id? string
---@field has_remote_parent? true  the parent has come with a request or a message
---@field link? phub.trace.context
---@field began_at integer  µs since 1970

--- Set while tracing is on.
---@type phub.trace.sampler?
spans.sampler = nil

local RANDOM_RANGE = 1 << 56 -- the last seven bytes of a trace id are random
local STEP_MS = 2

local generator, offset = nil, 0

-- SplitMix64, which saves a system call for each id.
local function random()
  generator = (generator or core.once_random()) + 0x9E3779B97F4A7C15
  local z = (generator ~ generator >> 30) * 0xBF58476D1CE4E5B9
  z = (z ~ z >> 27) * 0x94D049BB133111EB
  z = z ~ z >> 31
  return z ~= 0 and z or 1
end

-- The wall clock shows whole ms. Its largest distance from the monotonic clock is the exact one, until it is set back.
local function microseconds()
  local wall, now = core.wall(), core.now()
  if wall - now > offset or wall - now < offset - STEP_MS then offset = wall - now end
  return math.floor((now + offset) * 1000)
end

-- All nodes decide alike for one trace.
local function is_sampled(trace_id, parent)
  local sampler = assert(spans.sampler)
  if parent and sampler.follows_parent then return parent.is_sampled end
  return sampler.ratio == 1 or tonumber(trace_id:sub(-14), 16) < sampler.ratio * RANDOM_RANGE
end

---@param parent? phub.trace.context  nil begins a trace
---@param is_remote? boolean
---@return phub.trace.span
function spans.begin(parent, is_remote)
  local trace_id = parent and parent.trace_id or ("%016x%016x"):format(random(), random())
  return { trace_id = trace_id, span_id = ("%016x"):format(random()), is_sampled = is_sampled(trace_id, parent),
    state = parent and parent.state, parent_id = parent and parent.span_id,
    has_remote_parent = parent and is_remote or nil, began_at = microseconds() }
end

--- What the messages inside a span carry.
---@param span phub.trace.context
---@return phub.trace.context
function spans.context(span)
  local context = { trace_id = span.trace_id, span_id = span.span_id, is_sampled = span.is_sampled }
  if span.state then context.state = span.state end
  return context
end

--- The text of a span that ends now, for the exporter.
---@param span phub.trace.span
---@param name string  a result of otlp.escape
---@param kind string  such as otlp.SERVER
---@param attributes string  results of otlp.text and otlp.integer
---@param error_type? string  makes the status an error
---@return string
function spans.finish(span, name, kind, attributes, error_type)
  return otlp.span(span, math.max(microseconds(), span.began_at), name, kind, attributes, error_type)
end

return spans
