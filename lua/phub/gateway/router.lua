-- Finds the handler of a request. Only preflights, the JavaScript client, static files and routes need no token.
-- A WebSocket sends its token later.
local access = require "phub.gateway.http.access"
local call = require "phub.gateway.call"
local endpoints = require "phub.gateway.http.endpoints"
local handler = require "phub.gateway.route.handler"
local hub = require "phub.actor.base.hub"
local input = require "phub.gateway.http.input"
local lists = require "phub.gateway.http.lists"
local patterns = require "phub.gateway.route.patterns"
local registry = require "phub.actor.base.registry"
local response = require "phub.gateway.http.response"
local static = require "phub.gateway.http.static"

---@class phub.gateway.endpoint
---@field method "GET"|"POST"
---@field segments integer  of the path
---@field handle fun(request: phub.gateway.request, config: phub.gateway.config, ...: any): phub.gateway.response
---@field is_open? boolean  needs no token
---@field reads_url_token? boolean

-- By the first segment, which no actor type can have. A handler gets the further segments.
---@type table<string, phub.gateway.endpoint>
local BUILT_IN = {
  ["_watch"] = { method = "GET", segments = 1, handle = require "phub.gateway.http.stream", reads_url_token = true },
  ["_socket"] = { method = "GET", segments = 1, handle = require "phub.gateway.websocket", is_open = true },
  ["_list"] = { method = "GET", segments = 3, handle = lists.get },
  ["_find"] = { method = "POST", segments = 2, handle = lists.find },
  ["_openapi"] = { method = "GET", segments = 1, handle = require "phub.gateway.http.openapi" },
  ["_client.js"] = { method = "GET", segments = 1, handle = static.client, is_open = true },
}

-- By the number of segments. A handler gets the actor type and the further segments.
---@type table<integer, phub.gateway.endpoint>
local OF_ACTORS = {
  [2] = { method = "GET", segments = 2, handle = endpoints.view },
  [3] = { method = "POST", segments = 3, handle = endpoints.call },
}

local STREAMS = { ["_watch"] = true, ["_socket"] = true } -- have no HEAD

local READ = { method = "GET", segments = 3, handle = endpoints.read }

local PREFLIGHT = { status = 204, body = "", headers = {
  ["Access-Control-Allow-Origin"] = "*", ["Access-Control-Allow-Methods"] = "GET, POST",
  ["Access-Control-Allow-Headers"] = "Authorization, Content-Type, Idempotency-Key, Phub-Key-Lifetime, Phub-User, *",
  ["Access-Control-Max-Age"] = "7200",
} }

--- A request with a missing or invalid token is a stranger's.
---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@param route phub.gateway.route
---@return phub.gateway.response
local function serve_route(request, config, path, route)
  request.method_label = route.pattern
  local denial = access.authenticate(request, config)
  if denial and denial.status == 503 then return handler.without_cors(denial) end -- the token cannot be checked now
  if denial then request.user = nil end
  request.is_backend = config.secrets ~= nil and not denial and not request.user
  return handler.serve(route, request, path, config)
end

--- Serves a path that belongs neither to an actor type nor to the gateway, if it has a route or may be a static file.
---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@return phub.gateway.response?
local function serve_other_path(request, config, path)
  local route = patterns.find(request.method, path)
  if route then return serve_route(request, config, path, route) end
  local methods = patterns.methods_of(path)
  if config.static and (request.method == "GET" or request.method == "HEAD") then
    request.method_label = "_static"
    local file = static.get(config.static, path)
    if file.status ~= 404 or not methods then return file end
  end
  return methods and handler.without_cors(response.wrong_method(methods))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@return phub.gateway.response
local function dispatch(request, config, path)
  local def = registry.get(path[1])
  local endpoint = def and OF_ACTORS[#path] or BUILT_IN[path[1]]
  local method = request.method == "HEAD" and not STREAMS[path[1]] and "GET" or request.method
  local is_reader = def and #path == 3 and call.is_public(def, path[3]) and call.is_reader(def, path[3])
  if is_reader and method == "GET" then endpoint = READ end
  local reply = not (def or endpoint) and serve_other_path(request, config, path)
  if reply then return reply end
  if method == "OPTIONS" then return PREFLIGHT end
  if def then request.type_label = def.name elseif endpoint then request.method_label = path[1] end

  local url_tokens = endpoint and endpoint.reads_url_token and request.query.token or {}
  local denial = not (endpoint and endpoint.is_open) and access.authenticate(request, config, url_tokens[1])
  if denial then return denial end
  if not endpoint or endpoint.segments ~= #path then
    return response.not_found "there is no such path or actor type; see /_openapi"
  end
  if endpoint.method ~= method then
    if is_reader then return response.wrong_method "GET, HEAD, POST" end
    return response.wrong_method(endpoint.method == "GET" and not STREAMS[path[1]] and "GET, HEAD" or endpoint.method)
  end
  if not endpoint.is_open then
    request.lease = config.budgets:lease(request.user and request.user.sub)
    local refusal = request.lease:admit(#request.body)
    if refusal then return response.failure(refusal) end
  end
  if def then return endpoint.handle(request, config, def, path[2], path[3]) end
  return endpoint.handle(request, config, table.unpack(path, 2))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
local function answer(request, config)
  local host, target = input.absolute_target(request.target)
  if host and target then request.target, request.headers.host = target, request.headers.host and host end
  local denial = access.screen(request, config)
  if denial then return denial end
  local path, query = input.target(request.target)
  if path and query then
    request.query = query
    local reply = dispatch(request, config, path)
    return config.is_dev and response.with_cause(reply) or reply
  end
  if request.method == "OPTIONS" and not (path and patterns.methods_of(path)) then return PREFLIGHT end
  return response.bad_request "the URL must be a path in percent-encoded UTF-8"
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  if hub.is_traced then return require "phub.gateway.http.tracing".answer(answer, request, config) end
  return answer(request, config)
end
