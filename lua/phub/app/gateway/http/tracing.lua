-- The spans of the gateway's requests, by OpenTelemetry's conventions for HTTP servers. The query and the headers are left
-- out, since they hold arguments and tokens. The span of a stream ends when the stream begins.
local exporter = require "phub.app.trace.exporter"
local headers = require "phub.app.trace.headers"
local once = require "phub.app.once"
local otlp = require "phub.app.trace.otlp"
local requests = require "phub.app.trace.requests"
local spans = require "phub.app.trace.spans"

local tracing = {}

local SCHEME = otlp.text("url.scheme", "http")
local VERSIONS = { ["HTTP/1.0"] = otlp.text("network.protocol.version", "1.0"),
  ["HTTP/1.1"] = otlp.text("network.protocol.version", "1.1") }
local BUILT_IN = { _list = "/_list/{type}/{list}", _find = "/_find/{type}", _ack = "/_ack/{id}" }
local STATUSES = otlp.cached("http.response.status_code", otlp.integer)
local NO_ROUTE = { suffix = "", attribute = "" }

local routes = {} ---@type table<string, { suffix: string, attribute: string }>  what each adds to a name and a span

--- The router's labels come from the program, never from a request.
---@param request phub.gateway.request
---@param path string
---@return string?
local function template_of(request, path)
  local type_name, label = request.type_label, request.method_label
  if label == "" or label == "_static" and type_name == "" then return nil end
  if BUILT_IN[label] and path:find "^/_" then return BUILT_IN[label] end
  if type_name == "" then return label:match "^%S+%s+(.*)$" or ("/" .. label) end
  if label == "view" and path:find "^/[^/]*/[^/]*$" then return "/" .. type_name .. "/{name}" end
  return "/" .. type_name .. "/{name}/" .. label
end

--- A route's parameters may be secrets, as in /reset/{token}. So may a path that has missed its route, its file or
--- its method. An actor's name is an id.
---@param request phub.gateway.request
---@param path string
---@param template? string
---@param reply phub.gateway.response
---@return string
local function redact(request, path, template, reply)
  if reply.static_name then return reply.static_name end
  if request.type_label == "" then return template or "/REDACTED" end
  if template then return path end
  return "/" .. request.type_label .. "/REDACTED"
end

---@param template? string
local function route_of(template)
  if not template then return NO_ROUTE end
  routes[template] = routes[template] or
    { suffix = " " .. otlp.escape(template), attribute = otlp.text("http.route", template) }
  return routes[template]
end

---@param span phub.trace.span
---@param request phub.gateway.request
---@param reply phub.gateway.response
local function finish(span, request, reply)
  local status = reply.status
  local path = request.target:find("?", 1, true) and request.target:match "^[^?]*" or request.target
  local template = template_of(request, path)
  local route, name, attributes = route_of(template), requests.describe_method(request.method)
  path = redact(request, path, template, reply)
  attributes = attributes .. route.attribute .. STATUSES[status] .. otlp.text("url.path", path) .. SCHEME ..
    (VERSIONS[request.version] or "") .. otlp.text("client.address", request.address)
  local error_type = status >= 500 and tostring(status) or nil
  exporter.add(spans.finish(span, name .. route.suffix, otlp.SERVER, attributes, error_type))
end

-- The watchdog may kill the request's process, and then the router does not return.
local Pending = { __close = function(self)
  local reply = self.reply or self.request.overdue
  if reply and self.span.is_sampled then finish(self.span, self.request, reply) end
end }

--- Calls the router inside a span.
---@param route fun(request: phub.gateway.request, config: phub.gateway.config): phub.gateway.response
---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
function tracing.answer(route, request, config)
  local states = request.repeated and request.repeated.tracestate
  local parent = headers.parse(request.headers.traceparent,
    states and table.concat(states, ",") or request.headers.tracestate)
  local span = spans.begin(parent, true)
  local _ <close> = once.enter_origin(nil, nil, spans.context(span))
  local pending <close> = setmetatable({ span = span, request = request }, Pending)
  pending.reply = route(request, config)
  return pending.reply
end

return tracing
