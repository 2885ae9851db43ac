-- The gateway offers the public methods and the views of actors over HTTP (doc/api/gateway.md).
--
-- The modules that know HTTP:
--   server.lua     connections, and a process for each request
--   router.lua     parses the URL (input.lua), authenticates (access.lua, token.lua), and chooses one of
--                  endpoints.lua, stream.lua, lists.lua, openapi.lua and static.lua
-- The modules that serve any transport, and report failures as the values of failure.lua:
--   call.lua       a call; permission.lua asks `allow`
--   view.lua       a view; watcher.lua and feed.lua keep it live
--   budgets.lua    what each user holds, with stored_keys.lua; turns.lua shares the CPU, and reclaim.lua frees memory
local access = require "phub.gateway.access"
local Budgets = require "phub.gateway.budgets"
local core = require "phub.core"
local router = require "phub.gateway.router"
local schema = require "phub.internal.schema"
local secrets = require "phub.internal.secrets"
local Server = require "phub.gateway.server"
local token = require "phub.gateway.token"

---@class phub.gateway
local gateway = {}

---@class phub.gateway.options
---@field listen? string  default "127.0.0.1:8080"
---@field secret? string  at least 32 bytes; default: PHUB_GATEWAY_SECRET. Without one, only local requests are served
---@field audience? string  what the claim `aud` of a token must name, if it has one; default: PHUB_GATEWAY_AUDIENCE
---@field static? string  a directory whose files are served without a token
---@field timeout? integer  ms to wait for a result; default 10000
---@field io_timeout? integer  ms for reading a request, or for a write; default 30000
---@field max_body? integer  bytes; default 1 MiB
---@field max_calls? integer  unanswered calls to one actor; default 128
---@field max_connections? integer  default 10000
---@field budgets? phub.gateway.budget_options

---@class phub.gateway.config : phub.gateway.verifier
---@field listen string
---@field static? string
---@field timeout integer
---@field io_timeout integer
---@field max_body integer
---@field max_calls integer
---@field budgets phub.gateway.budgets
---@field max_connections integer

---@class phub.gateway.handle
---@field address string  "host:port"
---@field stop fun(): true  stops accepting, ends the streams, and waits for the requests in progress

local MIN_SECRET = 32
local GRACE_MS = 1000
local VARIABLE = "PHUB_GATEWAY_SECRET"

local DEFAULTS = {
  listen = "127.0.0.1:8080", timeout = 10000, io_timeout = 30000, max_body = 1 << 20, max_calls = 128,
  max_connections = 10000,
}
local RULES = {
  listen = function(value) return not (type(value) == "string" and value:find "^%g+:%d+$") and "HOST:PORT" or nil end,
  secret = function() end, -- read_secret checks it, because a rule's message shows the value
  audience = function(value) return (type(value) ~= "string" or value == "") and "a name" or nil end,
  static = function(value)
    if type(value) ~= "string" or select(2, core.real_path(value)) ~= "directory" then return "a directory" end
  end,
  timeout = schema.integer(1), io_timeout = schema.integer(1), max_body = schema.integer(1, 32 << 20),
  max_calls = schema.integer(1), max_connections = schema.integer(1), budgets = schema.table,
}

local running = {} ---@type table<phub.gateway.server, true>

--- A secret from a file often ends with a line break, which a header cannot hold, but with which a login may sign.
---@param given any
---@return string[]?  the secret without surrounding white space, and as it was given if that differs
---@return phub.error?
local function read_secret(given)
  local source = given == nil and VARIABLE or "the secret"
  if given == nil then given = os.getenv(VARIABLE) end
  if given == nil then return nil end
  local trimmed = type(given) == "string" and given:gsub("^\xEF\xBB\xBF", ""):match "^%s*(.*%S)" or ""
  if #trimmed < MIN_SECRET then
    return core.refuse("invalid_option", "secret", ("%s must have at least %d bytes"):format(source, MIN_SECRET))
  end
  secrets.remember_value(given)
  return { trimmed, trimmed ~= given and given or nil }
end

---@param given? string
---@return string?
local function read_audience(given) return given or (os.getenv "PHUB_GATEWAY_AUDIENCE" or ""):match "^%s*(.*%S)" end

---@param options phub.gateway.options
---@return phub.gateway.config?, phub.error?
local function configure(options)
  local wrong, message = schema.check(options, RULES)
  if wrong ~= nil then return core.refuse("invalid_option", tostring(wrong), message) end
  wrong, message = schema.check(options.budgets or {}, Budgets.RULES)
  if wrong ~= nil then return core.refuse("invalid_option", "budgets", ("%s: %s"):format(wrong, message)) end
  local forms, err = read_secret(options.secret)
  if err then return nil, err end
  local config = {} ---@type table<string, any>
  config.secrets, config.audience, config.static = forms, read_audience(options.audience), options.static
  for name, default in pairs(DEFAULTS) do config[name] = options[name] or default end
  config.budgets = Budgets.new(options.budgets, config.max_calls)
  if forms or access.is_loopback(config.listen) then return config end
  return core.refuse("invalid_option", "listen", "an address other than loopback needs a secret in " .. VARIABLE)
end

--- Validates the options of `start`, and starts nothing.
---@param options phub.gateway.options
---@return true?, phub.error?
function gateway.check(options)
  if type(options) ~= "table" then schema.argerror(1, "check", "table", options) end
  local config, err = configure(options)
  return config and true, err
end

--- Serves until the gateway is stopped or the node leaves.
---@param options? phub.gateway.options
---@return phub.gateway.handle?
---@return phub.error? err  `invalid_option` (`err.key`), `address_in_use`, `not_supported`, ...
function gateway.start(options)
  if options ~= nil and type(options) ~= "table" then schema.argerror(1, "start", "table", options) end
  local config, err = configure(options or {})
  if not config then return nil, err end
  local server
  server, err = Server.start(config, router)
  if not server then return nil, err end
  running[server] = true
  if not config.secrets then
    core.log("warn", ("the gateway at %s is for development: without %s, it trusts every local request"):format(
      server.address, VARIABLE))
  end
  local function stop()
    server:stop(GRACE_MS)
    running[server] = nil
    return true
  end
  return { address = server.address, stop = stop }
end

--- Signs a user's token.
---@param claims phub.gateway.user  with `sub` and `exp`
---@param secret? string  default: PHUB_GATEWAY_SECRET
---@return string?
---@return phub.error? err  `invalid_argument`, `invalid_option`, `not_serialisable`
function gateway.token(claims, secret)
  if type(claims) ~= "table" then schema.argerror(1, "token", "table", claims) end
  local forms, err = read_secret(secret)
  if not forms then return nil, err or core.error("invalid_argument", VARIABLE .. " is not set") end
  return token.sign(claims, forms[1])
end

--- A node that leaves calls this before its hubs stop.
---@param grace? number  ms for which idle connections may still begin a request
function core.stop_gateways(grace)
  for server in pairs(running) do server:drain() end
  while next(running) do
    local server = next(running) --[[@as phub.gateway.server]]
    server:stop(grace or GRACE_MS)
    running[server] = nil
  end
end

return gateway
