-- Writes spans in the JSON encoding of OTLP. A span becomes text when it ends, which costs less than tables for
-- json.encode. Fields with default values are left out, as Protobuf's JSON allows.
local core = require "phub.core"
local json = require "phub.json"
local as_utf8 = require "phub.internal.as_utf8"

local otlp = { INTERNAL = "1", SERVER = "2", CLIENT = "3", CONSUMER = "5" }

local MAX_TEXT = 1024
local FLAGS, REMOTE_FLAGS = 0x100, 0x300 -- whether the parent or the link is remote is known; and it is
local OWN_PARENT, REMOTE_PARENT = tostring(FLAGS | 1), tostring(REMOTE_FLAGS | 1)

local function escape_byte(byte) return ("\\u%04x"):format(byte:byte()) end

--- The contents of a JSON string. A collector refuses the whole batch for a string that is not UTF-8.
---@param text string  any bytes, of which 1,024 are kept
---@return string
local function escape(text)
  if #text <= MAX_TEXT and text:find "^[]-~#-[ !]*$" then return text end
  return (as_utf8(text:sub(1, MAX_TEXT)):gsub('[\0-\31"\\]', escape_byte))
end

otlp.escape = escape

--- An attribute, with a comma before it. A span's attributes are the concatenation of such texts.
---@param key string  needs no escapes
---@param value? string
---@return string  empty without a value
function otlp.text(key, value)
  return value and ',{"key":"' .. key .. '","value":{"stringValue":"' .. escape(value) .. '"}}' or ""
end

--- The same for an integer.
---@param key string
---@param value? integer
---@return string
function otlp.integer(key, value)
  return value and ',{"key":"' .. key .. '","value":{"intValue":' .. value .. "}}" or ""
end

--- A table that makes the attribute for a value when it is first asked for. The values must come from a small set.
---@param key string
---@param write? fun(key: string, value: any): string  by default otlp.text
---@return table<any, string>
function otlp.cached(key, write)
  return setmetatable({}, { __index = function(cache, value)
    cache[value] = (write or otlp.text)(key, value)
    return cache[value]
  end })
end

---@param context phub.trace.context
local function links_to(context)
  return (',"links":[{"traceId":"%s","spanId":"%s","flags":%d}]')
    :format(context.trace_id, context.span_id, REMOTE_FLAGS | (context.is_sampled and 1 or 0))
end

---@param span phub.trace.span
---@param ended_at integer  µs since 1970
---@param name string  a result of otlp.escape
---@param kind string  such as otlp.SERVER
---@param attributes string
---@param error_type? string
---@return string
function otlp.span(span, ended_at, name, kind, attributes, error_type)
  if error_type then attributes = attributes .. otlp.text("error.type", error_type) end
  return '{"traceId":"' .. span.trace_id .. '","spanId":"' .. span.span_id ..
    (span.parent_id and '","parentSpanId":"' .. span.parent_id or "") ..
    (span.state and '","traceState":"' .. escape(span.state) or "") ..
    '","name":"' .. name .. '","kind":' .. kind ..
    ',"startTimeUnixNano":"' .. span.began_at .. '000","endTimeUnixNano":"' .. ended_at ..
    '000","attributes":[' .. attributes:sub(2) .. (error_type and '],"status":{"code":2}' or '],"status":{"code":0}') ..
    (span.link and links_to(span.link) or "") ..
    ',"flags":' .. (span.has_remote_parent and REMOTE_PARENT or OWN_PARENT) .. "}"
end

--- An ExportTraceServiceRequest.
---@param resource table<string, string>
---@param spans string[]  results of otlp.span
---@return string
function otlp.request(resource, spans)
  local attributes = {}
  for key, value in next, resource do attributes[#attributes + 1] = otlp.text(escape(key), value) end
  table.sort(attributes)
  return '{"resourceSpans":[{"resource":{"attributes":[' .. table.concat(attributes):sub(2) ..
    ']},"scopeSpans":[{"scope":{"name":"phub","version":"' .. core.version .. '"},"spans":[' ..
    table.concat(spans, ",") .. "]}]}]}"
end

--- Reads an ExportTraceServiceResponse, or the Status of a failure. Protobuf's JSON allows two spellings of each field.
---@param body string
---@return integer rejected  spans
---@return string? message  on one line
function otlp.read_response(body)
  local response = json.decode(body)
  if type(response) ~= "table" then return 0 end
  local partial = response.partialSuccess or response.partial_success
  if type(partial) ~= "table" then partial = {} end
  local rejected = math.tointeger(tonumber(partial.rejectedSpans or partial.rejected_spans)) or 0
  local message = partial.errorMessage or partial.error_message or response.code and response.message
  if type(message) ~= "string" or message == "" then return rejected end
  return rejected, as_utf8((message:sub(1, MAX_TEXT):gsub("%c", " ")))
end

return otlp
