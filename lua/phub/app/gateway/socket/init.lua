-- gateway.socket: a route whose request becomes a WebSocket with the program's own protocol (doc/api/sockets.md).
-- This file has the declaration and the handshake.
--
--   session.lua  the process that runs the callbacks of one socket
--   handle.lua   `ws`, through which they use the socket
local access = require "phub.app.gateway.http.access"
local admission = require "phub.app.gateway.limits.admission"
local callable = require "phub.internal.callable"
local core = require "phub.core"
local errors = require "phub.internal.error"
local handler = require "phub.app.gateway.route.handler"
local handshake = require "phub.app.gateway.websocket.handshake"
local jwt = require "phub.app.gateway.auth.jwt"
local patterns = require "phub.app.gateway.route.patterns"
local response = require "phub.app.gateway.http.response"
local schema = require "phub.internal.schema"
local Session = require "phub.app.gateway.socket.session"

local socket = {}

---@class phub.gateway.socket_options
---@field accept fun(request: phub.gateway.route_request): table|boolean|nil, any  the user, true, or nil and a response
---@field protocols? string[]  the client must offer one; the first of these that it offers is chosen
---@field origins? string[]  of other sites whose pages may connect, such as "https://app.example"
---@field open? fun(ws: phub.gateway.ws)
---@field message? fun(ws: phub.gateway.ws, data: string, is_binary: boolean)
---@field info? fun(ws: phub.gateway.ws, message: any)  gets the messages of the socket's process
---@field closed? fun(ws: phub.gateway.ws, code: integer)

local DEFAULT_PORTS = { http = ":80", https = ":443" }
local FOREIGN_ORIGIN = "the header Origin matches neither Host nor the socket's option origins; a proxy must pass Host"
local REFUSED_ORIGIN = "gateway: the socket %s has refused the Origin %q, which matches neither the Host %q nor its " ..
  "option origins"
local SHOWN_BYTES = 100

-- ---- the handshake -------------------------------------------------------------------------------

--- A browser sends its cookies whichever page opens the socket, and CORS does not apply.
---@param request phub.gateway.request
---@param origins? string[]
---@return boolean
local function is_allowed_origin(request, origins)
  local origin = access.page_origin(request)
  if not origin then return true end
  local host = (request.headers.host or ""):lower()
  local scheme, site = origin:match "^(https?)://(.+)$"
  if site and (host == site or host == site .. DEFAULT_PORTS[scheme]) then return true end
  for _, allowed in ipairs(origins or {}) do
    if allowed:lower() == origin then return true end
  end
  return false
end

--- Neither a device nor a browser shows the response to anybody, so the refusal is logged.
---@param route phub.gateway.route
---@param headers table<string, any>
---@return phub.gateway.response
local function refuse_origin(route, headers)
  local origin, host = headers.origin:sub(1, SHOWN_BYTES), (headers.host or ""):sub(1, SHOWN_BYTES)
  core.log("warn", REFUSED_ORIGIN:format(route.pattern:match "/.*", origin, host))
  return response.forbidden(FOREIGN_ORIGIN)
end

---@param route phub.gateway.route
---@param request phub.gateway.request
---@param options phub.gateway.socket_options
---@return phub.gateway.response? refusal
---@return string? protocol
local function negotiate(route, request, options)
  if request.method ~= "GET" then return response.wrong_method "GET" end
  local refusal = handshake.check(request)
  if refusal then return refusal end
  if not is_allowed_origin(request, options.origins) then return refuse_origin(route, request.headers) end
  if not options.protocols then return nil end
  for _, protocol in ipairs(options.protocols) do
    if handshake.lists(request, "sec-websocket-protocol", protocol, true) then return nil, protocol end
  end
  return response.bad_request(("Sec-WebSocket-Protocol: %s expected"):format(table.concat(options.protocols, " or ")))
end

--- Raises unless this result of `accept` is a user whose login is valid now.
---@param user any
local function check_user(user)
  if type(user) ~= "table" or user.sub == nil then
    error("accept must return a user such as { sub = NAME }, true, or nil and a response", 0)
  end
  local problem = jwt.check_form { sub = user.sub, exp = user.exp == nil and 0 or user.exp }
  if problem then error("the user that accept has returned: " .. problem, 0) end
  local is_valid = user.exp == nil or user.exp * 1000 > core.wall()
  if not is_valid then error(core.error("invalid_token", "the login has expired")) end
end

--- Like handler.serve, but a stranger waits for a turn. `accept` then gets its whole timeout: with only the rest of it,
--- every handshake of a long queue would begin too late to succeed.
---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@param config phub.gateway.config
---@param accept phub.gateway.handler
---@return phub.gateway.response
local function serve_in_turn(route, request, path, config, accept)
  local function serve(deadline) return handler.serve(route, request, path, config, accept, deadline) end
  if request.user or request.is_backend then return serve() end
  local lease <close> = handler.lease_for(route, request, config)
  local reply, denial = admission.run_handshake(lease, config.timeout, serve)
  return reply or handler.without_cors(response.failure(assert(denial)))
end

--- Runs `accept` as the route's handler.
---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@param config phub.gateway.config
---@return phub.gateway.socket_client?
---@return phub.gateway.response? refusal
local function identify(route, request, path, config)
  local client
  local function accept(given)
    local user, refusal = route.handler(given) ---@type any, any
    if not user and errors.is(refusal) then error(refusal) end
    if not user then return refusal or { status = 403 } end
    if user == true then user = given.user else check_user(user) end
    client = { user = user, params = given.params, is_backend = request.is_backend }
    return {}
  end
  local reply = serve_in_turn(route, request, path, config, accept)
  if client and reply.status == 200 then return client end
  return nil, reply
end

---@param options phub.gateway.socket_options
---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@param config phub.gateway.config
---@return phub.gateway.response
local function upgrade(options, route, request, path, config)
  local mistake, protocol = negotiate(route, request, options)
  if mistake then return handler.without_cors(mistake) end
  local client, refusal = identify(route, request, path, config)
  if not client then return assert(refusal) end
  client.protocol = protocol
  local lease <close> = handler.lease_for(route, client, config)
  local denial = lease.account:check("streams", 1)
  if denial then return handler.without_cors(response.failure(denial)) end
  local function start(connection) return Session.start(connection, config, route, options, client) end
  return handshake.accept(request, config, start, protocol)
end

-- ---- the declaration -----------------------------------------------------------------------------

---@param pattern string  of each item
---@param wanted string
---@return fun(list: any): string?
local function list_of(pattern, wanted)
  return function(list)
    if type(list) ~= "table" or list[1] == nil then return wanted end
    for _, item in ipairs(list) do
      if type(item) ~= "string" or not item:find(pattern) then return wanted end
    end
  end
end

local RULES = {
  protocols = list_of("^[-0-9A-Za-z!#$%%&'*+.^_`|~]+$", 'a list of names such as "ocpp1.6"'),
  origins = list_of("^%a[%w+.-]*://[^/*%s]*$", 'a list of origins such as "https://app.example", without a path or *'),
  accept = schema.callable, open = schema.callable, message = schema.callable, info = schema.callable,
  closed = schema.callable,
}

--- Raises if the path is malformed or taken.
---@param path string
---@param options phub.gateway.socket_options
---@return string? problem
function socket.declare(path, options)
  if not path:find "^/%S*$" then return 'a path such as "/devices/{name}" expected, without a method' end
  local key, problem = schema.check(options, RULES)
  if key ~= nil then return ("%s: %s"):format(key, problem) end
  if not options.accept then return "accept is missing, which decides who may connect" end
  local route = patterns.add("GET " .. path, callable.to_function(options.accept))
  function route.upgrade(...) return upgrade(options, route, ...) end
end

return socket
