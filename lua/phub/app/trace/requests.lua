-- The spans of outgoing HTTP requests, by OpenTelemetry's conventions: one for each attempt that is made inside a trace.
-- A replay that takes the response from its journal makes no attempt.
local exporter = require "phub.app.trace.exporter"
local headers = require "phub.app.trace.headers"
local once = require "phub.app.once"
local otlp = require "phub.app.trace.otlp"
local spans = require "phub.app.trace.spans"

local requests = {}

local KNOWN = { CONNECT = true, DELETE = true, GET = true, HEAD = true, OPTIONS = true, PATCH = true, POST = true,
  PUT = true, QUERY = true, TRACE = true }
local METHODS = otlp.cached "http.request.method"
local DEFAULT_PORTS = { http = 80, https = 443 }

--- The method as a span's name, and as attributes. Servers' spans have the same.
---@param method string
---@return string name
---@return string attributes
function requests.describe_method(method)
  if KNOWN[method] then return method, METHODS[method] end
  return "HTTP", METHODS._OTHER .. otlp.text("http.request.method_original", method)
end

-- The credentials, the path and the query may hold secrets.
local function describe_url(url)
  local scheme, authority, rest = url:match "^(%a+)://([^/?#]+)(.*)$"
  scheme, authority = scheme:lower(), authority:gsub("^.*@", "")
  local host, port = authority:gsub(":%d*$", ""):gsub("^%[(.*)%]$", "%1"), authority:match ":(%d+)$"
  return otlp.text("server.address", host) ..
    otlp.integer("server.port", math.tointeger(tonumber(port)) or DEFAULT_PORTS[scheme]) ..
    otlp.text("url.full", scheme .. "://" .. authority .. (#rest > 1 and "/REDACTED" or rest))
end

-- An attempt has neither status nor code if on_line has raised an error, or if its process is killed.
local Attempt = {}
function Attempt:__close()
  local request, status = self.request, self.status
  request.headers.traceparent, request.headers.tracestate = self.traceparent, self.tracestate
  if not self.span.is_sampled then return end
  local name, attributes = requests.describe_method(request.method)
  attributes = attributes .. describe_url(request.url) .. otlp.integer("http.response.status_code", status) ..
    otlp.integer("http.request.resend_count", self.number > 1 and self.number - 1 or nil)
  local error_type = not status and (self.code or "_OTHER") or status >= 400 and tostring(status) or nil
  exporter.add(spans.finish(self.span, name, otlp.CLIENT, attributes, error_type))
end

--- Sets the headers of an attempt, unless the program has. The span ends when the result is closed.
---@param request phub.http.prepared
---@param number integer
---@return phub.http.attempt?
function requests.begin(request, number)
  local parent, given = once.trace(), request.headers
  if not parent then return nil end
  local attempt = { request = request, number = number, span = spans.begin(parent), traceparent = given.traceparent,
    tracestate = given.tracestate }
  if not given.traceparent then
    given.traceparent, given.tracestate = headers.traceparent(attempt.span), given.tracestate or parent.state
  end
  return setmetatable(attempt, Attempt)
end

return requests
