-- The headers traceparent and tracestate of W3C Trace Context.
local headers = {}

---@class phub.trace.context  what a span passes on to its children
---@field trace_id string  32 hexadecimal digits
---@field span_id string  16 hexadecimal digits
---@field is_sampled boolean
---@field state? string  the header tracestate

local MAX_STATE = 512
local TRACEPARENT = "^([0-9a-f][0-9a-f])%-([0-9a-f]+)%-([0-9a-f]+)%-([0-9a-f][0-9a-f])(.*)$"

local function is_id(text, length) return #text == length and text:find "[^0]" ~= nil end

local function is_state(text) return type(text) == "string" and #text <= MAX_STATE and text:find "^[\t -~]+$" ~= nil end

--- nil for a malformed traceparent, which begins a new trace. A later version may have further fields.
---@param parent any
---@param state? any
---@return phub.trace.context?
function headers.parse(parent, state)
  if type(parent) ~= "string" then return nil end
  local version, trace_id, span_id, flags, rest = parent:match(TRACEPARENT)
  if not (version and version ~= "ff" and is_id(trace_id, 32) and is_id(span_id, 16)) then return nil end
  if rest ~= "" and (version == "00" or not rest:find "^%-") then return nil end
  return { trace_id = trace_id, span_id = span_id, is_sampled = tonumber(flags, 16) & 1 == 1,
    state = is_state(state) and state or nil }
end

---@param context phub.trace.context
---@return string
function headers.traceparent(context)
  return "00-" .. context.trace_id .. "-" .. context.span_id .. (context.is_sampled and "-01" or "-00")
end

return headers
