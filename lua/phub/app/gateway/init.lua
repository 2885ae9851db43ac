-- The gateway offers the public methods and the views of actors over HTTP (doc/api/gateway.md).
--
--   service.lua    starts the HTTP server (phub/httpd), which has the connections, and a process for each request
--   router.lua     parses the URL, authenticates, has the request admitted, and chooses its handler
--   socket/        the program's own protocols on a WebSocket
--   websocket/     calls and views as the messages of a WebSocket
--   route/         the program's own routes
--   http/          the gateway's endpoints, their input and their responses
-- The rest serves any transport, and reports failures as the values of base/failure.lua:
--   call.lua       a call, by the plan of its method (base/plans.lua)
--   live/          views, events and presence
--   auth/          tokens, and `allow`
--   limits/        admission.lua, with budgets and overload; turns.lua shares the CPU
require "phub.internal.lua_version"
local admission = require "phub.app.gateway.limits.admission"
local callable = require "phub.internal.callable"
local core = require "phub.core"
local in_use = require "phub.app.in_use"
local leaving = require "phub.internal.leaving"
local oidc = require "phub.app.gateway.auth.oidc"
local once = require "phub.app.once"
local patterns = require "phub.app.gateway.route.patterns"
local schema = require "phub.internal.schema"
local Sender = require "phub.app.gateway.route.sender"
local service = require "phub.app.gateway.service"
local settings = require "phub.app.gateway.settings"
local token = require "phub.app.gateway.auth.token"

---@class phub.gateway
local gateway = {}

---@class phub.gateway.handle
---@field address string  "host:port"
---@field stop fun(): true  stops accepting, ends the streams, and waits for the requests in progress

local GRACE_MS = 1000
local VARIABLE = settings.VARIABLE
local TRUST_NEEDS_SECRET = "gateway.trust needs a secret in " .. VARIABLE

local running = {} ---@type table<phub.httpd.server, phub.gateway.config>

local function connection_bytes()
  local bytes = 0
  for server, config in pairs(running) do bytes = bytes + service.memory(server, config.budgets) end
  return bytes
end

local function find_problems()
  local findings = {}
  for server, config in pairs(running) do findings[#findings + 1] = server:problem(config.budgets:is_full()) end
  return findings
end

in_use.gateways = { memory = connection_bytes, problems = find_problems }

--- Validates the options of `start`, and starts nothing.
---@param options phub.gateway.options
---@return true?, phub.error?
function gateway.check(options)
  if type(options) ~= "table" then schema.argerror(1, "check", "table", options) end
  local config, err = settings.configure(options)
  return config and true, err
end

--- Serves until the gateway is stopped or the node leaves.
---@param options? phub.gateway.options
---@return phub.gateway.handle?
---@return phub.error? err  `invalid_option` (`err.key`), `invalid_argument` (a route), `address_in_use`, `not_supported`, ...
function gateway.start(options)
  if options ~= nil and type(options) ~= "table" then schema.argerror(1, "start", "table", options) end
  local config, err = settings.configure(options or {})
  if not config then return nil, err end
  if oidc.is_trusted() and not config.secrets then return nil, core.error("invalid_argument", TRUST_NEEDS_SECRET) end
  if config.static then require "phub.app.gateway.http.static" end -- later, the node may lack a descriptor for that
  local server
  server, err = service.start(config)
  if not server then return nil, err end
  running[server] = config
  oidc.start()
  local function stop()
    admission.stop(server, config, GRACE_MS)
    running[server] = nil
    return true
  end
  return { address = server.address, stop = stop }
end

--- Declares a route for all gateways of this node. Raises if the pattern is malformed or taken.
---@param pattern string  a method and a path, such as "POST /orders/{id}/cancel"
---@param handler phub.gateway.handler
function gateway.route(pattern, handler)
  if type(pattern) ~= "string" then schema.argerror(1, "route", "string", pattern) end
  handler = callable.to_function(handler)
  if type(handler) ~= "function" then schema.argerror(2, "route", "function", handler) end
  patterns.add(pattern, handler)
end

--- Declares a WebSocket with the program's own protocol for all gateways of this node. Raises like `route`.
---@param path string  such as "/devices/{name}"
---@param options phub.gateway.socket_options
function gateway.socket(path, options)
  if type(path) ~= "string" then schema.argerror(1, "socket", "string", path) end
  if type(options) ~= "table" then schema.argerror(2, "socket", "table", options) end
  local problem = require "phub.app.gateway.socket".declare(path, options)
  if problem then error("gateway.socket: " .. problem, 2) end
end

---@param value any
---@return boolean
local function is_request(value)
  return type(value) == "table" and type(value.body) == "string" and type(value.headers) == "table"
end

--- The fields of the HTML form in a request's body, or in a text such as `request.query_string`. Each is a string.
---@param source phub.gateway.route_request|string
---@param lists? string[]  the fields that are returned as lists of all their values instead
---@return table<string, any>? fields  strings, and a list of strings for each name in `lists`
---@return phub.error? err  `invalid_form`
function gateway.form(source, lists)
  local is_source = is_request(source) or type(source) == "string"
  if not is_source then schema.argerror(1, "form", "request or string", source) end
  if lists ~= nil and type(lists) ~= "table" then schema.argerror(2, "form", "list of names", lists) end
  return require "phub.app.gateway.route.form".read(source, lists or {})
end

--- The files of the HTML form in a request's body, by the names of their fields.
---@param request phub.gateway.route_request
---@param lists? string[]  the fields that are returned as lists of all their files instead
---@return table<string, phub.gateway.upload|phub.gateway.upload[]>?
---@return phub.error? err  `invalid_form`
function gateway.uploads(request, lists)
  if not is_request(request) then schema.argerror(1, "uploads", "request", request) end
  if lists ~= nil and type(lists) ~= "table" then schema.argerror(2, "uploads", "list of names", lists) end
  return require "phub.app.gateway.route.form".read_uploads(request, lists or {})
end

--- Signs a user's token.
---@param claims phub.gateway.user  with `sub` and `exp`
---@param secret? string|string[]  default: PHUB_GATEWAY_SECRET
---@return string?
---@return phub.error? err  `invalid_argument`, `invalid_option`, `not_serialisable`
function gateway.token(claims, secret)
  if type(claims) ~= "table" then schema.argerror(1, "token", "table", claims) end
  local forms, err = settings.read_secret(secret)
  if not forms then return nil, err or core.error("invalid_argument", VARIABLE .. " is not set") end
  return token.sign(claims, forms[1])
end

--- Checks a user's token as a gateway does. In a method, the time is that of `actor.now`.
---@param text? string  nil, as from a missing cookie, is an invalid token
---@param secret? string|string[]  which must have signed the token; default: PHUB_GATEWAY_SECRET or a trusted provider
---@param audience? string  which the token must name; default: PHUB_GATEWAY_AUDIENCE, if the token names any
---@return phub.gateway.user?
---@return phub.error? err  `invalid_token`; `busy` without a trusted provider's keys; `invalid_argument`, `invalid_option`
function gateway.verify(text, secret, audience)
  if text ~= nil and type(text) ~= "string" then schema.argerror(1, "verify", "string", text) end
  if audience ~= nil and type(audience) ~= "string" then schema.argerror(3, "verify", "string", audience) end
  local forms, err = settings.read_secret(secret)
  if err then return nil, err end
  if not (forms or oidc.is_trusted()) then return nil, core.error("invalid_argument", VARIABLE .. " is not set") end
  local server, is_in_step = once.server()
  local now = server ~= nil and not is_in_step and once.time() or core.wall()
  local verifier = {
    secrets = forms, excludes_providers = secret ~= nil,
    audience = settings.read_audience(), required_audience = audience,
  }
  local user, problem, is_temporary = token.verify(text or "", verifier, now / 1000)
  if not user then return nil, core.error(is_temporary and "busy" or "invalid_token", problem) end
  Sender.note_verified(user.sub)
  return user
end

--- Has all gateways of this node accept the tokens of an OpenID Connect provider. Raises for wrong options, for a prefix
--- that is taken, and if a gateway runs without a secret.
---@param options phub.gateway.trust_options
function gateway.trust(options)
  if type(options) ~= "table" then schema.argerror(1, "trust", "table", options) end
  for _, config in pairs(running) do
    if not config.secrets then error(TRUST_NEEDS_SECRET, 2) end
  end
  local problem = oidc.trust(options)
  if problem then error("gateway.trust: " .. problem, 2) end
  if next(running) then oidc.start() end
end

--- A node that leaves calls this before its hubs stop.
---@param grace? number  ms for which idle connections may still begin a request
local function stop_all(grace)
  for server in pairs(running) do server:drain() end
  while next(running) do
    local server = next(running) --[[@as phub.httpd.server]]
    admission.stop(server, running[server], grace or GRACE_MS)
    running[server] = nil
  end
  local presence = package.loaded["phub.app.gateway.live.presence"] -- by the first watcher
  if presence then presence.flush() end
end
leaving.register("gateways", stop_all)

return gateway
