-- A receiver of OTLP's JSON for specs. It checks the form of each span, and that no span arrives twice.
local Collector = {}
Collector.__index = Collector

local function is_id(id, length) return type(id) == "string" and #id == length and not id:find "[^0-9a-f]" end

local function attributes_of(list)
  local values = {}
  for _, pair in ipairs(list) do
    assert(values[pair.key] == nil, pair.key)
    values[pair.key] = assert(pair.value.stringValue or math.tointeger(pair.value.intValue))
  end
  return values
end

--- Takes a decoded request.
function Collector:receive(request)
  local group = request.resourceSpans[1]
  for _, span in ipairs(group.scopeSpans[1].spans) do
    assert(is_id(span.traceId, 32) and is_id(span.spanId, 16) and is_id(span.parentSpanId or span.spanId, 16))
    assert(tonumber(span.startTimeUnixNano) > 1e18)
    assert(tonumber(span.startTimeUnixNano) <= tonumber(span.endTimeUnixNano))
    assert(not self.by_id[span.spanId], "a span has arrived twice: " .. span.name)
    span.attributes, span.resource = attributes_of(span.attributes), attributes_of(group.resource.attributes)
    self.by_id[span.spanId], self.spans[#self.spans + 1] = span, span
  end
end

--- The spans with this name.
function Collector:named(name)
  local found = {}
  for _, span in ipairs(self.spans) do found[#found + 1] = span.name == name and span or nil end
  return found
end

--- For each span of a trace, the names from the span whose parent is `root` down to it; sorted. "?" is a missing parent.
function Collector:paths(trace_id, root)
  local function path_of(span)
    if not span then return "?" end
    assert(span.traceId == trace_id)
    return span.parentSpanId == root and span.name or path_of(self.by_id[span.parentSpanId]) .. " > " .. span.name
  end
  local paths = {}
  for _, span in ipairs(self.spans) do paths[#paths + 1] = span.traceId == trace_id and path_of(span) or nil end
  table.sort(paths)
  return paths
end

return function() return setmetatable({ spans = {}, by_id = {} }, Collector) end
