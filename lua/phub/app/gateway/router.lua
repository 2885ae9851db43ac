-- Finds the handler of a request. Only preflights, the JavaScript client, acknowledgements, static files and routes
-- need no token. A WebSocket sends its token later.
local access = require "phub.app.gateway.http.access"
local acks = require "phub.app.gateway.http.acks"
local admission = require "phub.app.gateway.limits.admission"
local call = require "phub.app.gateway.call"
local endpoints = require "phub.app.gateway.http.endpoints"
local handler = require "phub.app.gateway.route.handler"
local hub = require "phub.app.actor.base.hub"
local input = require "phub.app.gateway.http.input"
local patterns = require "phub.app.gateway.route.patterns"
local plans = require "phub.app.gateway.base.plans"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"

---@class phub.gateway.endpoint
---@field method "GET"|"POST"
---@field segments integer  of the path
---@field handle fun(request: phub.gateway.request, config: phub.gateway.config, ...: any): phub.gateway.response
---@field is_open? boolean  needs no token
---@field reads_url_token? boolean

-- These modules are loaded at their first request. A node spends most of its start compiling Lua, and after a full
-- outage every call waits for that.
local function watch(...) return require "phub.app.gateway.http.stream"(...) end
local function open_socket(...) return require "phub.app.gateway.websocket"(...) end
local function list(...) return require "phub.app.gateway.http.lists".get(...) end
local function find(...) return require "phub.app.gateway.http.lists".find(...) end
local function describe(...) return require "phub.app.gateway.http.openapi"(...) end
local function get_client(...) return require "phub.app.gateway.http.static".client(...) end

-- By the first segment, which no actor type can have. A handler gets the further segments.
---@type table<string, phub.gateway.endpoint>
local BUILT_IN = {
  ["_watch"] = { method = "GET", segments = 1, handle = watch, reads_url_token = true },
  ["_socket"] = { method = "GET", segments = 1, handle = open_socket, is_open = true },
  ["_ack"] = { method = "POST", segments = 2, handle = acks.answer, is_open = true },
  ["_list"] = { method = "GET", segments = 3, handle = list },
  ["_find"] = { method = "POST", segments = 2, handle = find },
  ["_openapi"] = { method = "GET", segments = 1, handle = describe },
  ["_client.js"] = { method = "GET", segments = 1, handle = get_client, is_open = true },
}

local STREAMS = { ["_watch"] = true, ["_socket"] = true } -- have no HEAD

local NO_PATH = "there is no such path or actor type; see /_openapi"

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
  if route.upgrade then return route.upgrade(request, path, config) end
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
    local file = require "phub.app.gateway.http.static".get(request, config, path)
    if file.status ~= 404 or not methods then return file end
  end
  return methods and handler.without_cors(response.wrong_method(methods))
end

--- The handler of a request to an actor, or else the response that refuses it.
---@param method string  of HTTP
---@param segments integer
---@param plan? phub.gateway.plan
---@return function?, phub.gateway.response?
local function actor_endpoint(method, segments, plan)
  if plan and method == "POST" then return endpoints.call end
  local is_get = method == "GET" or method == "HEAD"
  if segments == 2 then
    if is_get then return endpoints.view end
    local refusal = response.wrong_method "GET, HEAD"
    refusal.failure.hint = "GET /TYPE/NAME reads a view. To call a method, use POST /TYPE/NAME/METHOD"
    return nil, refusal
  elseif segments ~= 3 then
    return nil, response.not_found(NO_PATH)
  elseif plan and plan.is_reader then
    if is_get then return endpoints.read end
    return nil, response.wrong_method "GET, HEAD, POST"
  elseif method == "POST" then
    return nil, response.failure(call.NO_METHOD)
  end
  return nil, response.wrong_method "POST"
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@param def phub.actor.definition
---@return phub.gateway.response
local function serve_actor(request, config, path, def)
  request.type_label = def.name
  local denial = access.authenticate(request, config)
  if denial then return denial end
  local segments, name = #path, path[2]
  local plan = segments == 3 and plans.get(def, path[3]) or nil
  local handle, mistake = actor_endpoint(request.method, segments, plan)
  if not handle then return assert(mistake) end

  request.method_label = plan and plan.method or "view"
  request.lease = config.budgets:lease(request.user and request.user.sub)
  local refusal = admission.admit(request.lease, config, request.body, plan or def, def, name)
  if refusal then return response.failure(refusal) end
  return handle(request, config, plan or def, name)
end

--- In a single-page application, /room/42 is a page for a browser that opens it, and a view for other clients.
---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@param def phub.actor.definition
---@return phub.gateway.response
local function serve_page_or_actor(request, config, path, def)
  if request.method == "POST" then return serve_actor(request, config, path, def) end
  if request.method == "OPTIONS" then return PREFLIGHT end
  local page = require "phub.app.gateway.http.static".is_navigation(request) and serve_other_path(request, config, path)
  return page or response.vary_by_accept(serve_actor(request, config, path, def))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@param endpoint phub.gateway.endpoint
---@return phub.gateway.response
local function serve_built_in(request, config, path, endpoint)
  request.method_label = path[1]
  if not endpoint.is_open then
    local url_tokens = endpoint.reads_url_token and request.query.token or {}
    local denial = access.authenticate(request, config, url_tokens[1])
    if denial then return denial end
  end
  if endpoint.segments ~= #path then return response.not_found(NO_PATH) end
  local has_head = endpoint.method == "GET" and not STREAMS[path[1]]
  local is_allowed = request.method == endpoint.method or has_head and request.method == "HEAD"
  if not is_allowed then return response.wrong_method(has_head and "GET, HEAD" or endpoint.method) end
  if not endpoint.is_open then
    request.lease = config.budgets:lease(request.user and request.user.sub)
    local refusal = admission.admit(request.lease, config, request.body)
    if refusal then return response.failure(refusal) end
  end
  return endpoint.handle(request, config, table.unpack(path, 2))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param path string[]
---@return phub.gateway.response
local function dispatch(request, config, path)
  local def, endpoint = registry.get(path[1]), BUILT_IN[path[1]]
  if def and config.spa then return serve_page_or_actor(request, config, path, def) end
  if not (def or endpoint) then
    local reply = serve_other_path(request, config, path)
    if reply then return reply end
  end
  if request.method == "OPTIONS" then return PREFLIGHT end
  if def then return serve_actor(request, config, path, def) end
  if endpoint then return serve_built_in(request, config, path, endpoint) end
  return access.authenticate(request, config) or response.not_found(NO_PATH)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
local function answer(request, config)
  local path, query = input.target(request.target)
  if not path then
    local host, target = input.absolute_target(request.target)
    if host and target then
      request.target = target
      request.headers.host = request.headers.host and host
      path, query = input.target(target)
    end
  end
  local denial = access.screen(request, config)
  if denial then return denial end
  if not query and path then
    local has_arguments = registry.get(path[1]) or BUILT_IN[path[1]] -- which must not be guessed
    if not has_arguments then query = input.tolerant_query(request.target) end
  end
  if path and query then
    request.query = query
    local reply = dispatch(request, config, path)
    if config.is_local then reply = response.with_hint(reply) end
    return config.is_dev and response.with_cause(reply) or reply
  end
  if request.method == "OPTIONS" and not (path and patterns.methods_of(path)) then return PREFLIGHT end
  return response.bad_request "the URL must be a path in percent-encoded UTF-8"
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  if hub.is_traced then return require "phub.app.gateway.http.tracing".answer(answer, request, config) end
  return answer(request, config)
end
