-- Checks the options of a gateway, and completes them from the environment and the defaults.
local access = require "phub.app.gateway.http.access"
local Budgets = require "phub.app.gateway.limits.budgets"
local core = require "phub.core"
local encoding = require "phub.internal.encoding"
local limit_options = require "phub.app.gateway.base.limit_options"
local liveness = require "phub.app.gateway.base.liveness"
local once = require "phub.app.once"
local patterns = require "phub.app.gateway.route.patterns"
local schema = require "phub.internal.schema"
local secret_variables = require "phub.internal.secret_variables"
local secrets = require "phub.internal.secrets"
local view = require "phub.app.gateway.live.view"

---@class phub.gateway.options
---@field listen? string  default "127.0.0.1:8080"
---@field reuse_port? boolean  several nodes of one host and user may listen on this port
---@field secret? string|string[]  at least 32 bytes; default: PHUB_GATEWAY_SECRET. Each of a list is accepted
---@field audience? string  what the claim `aud` of a token must name, if it has one; default: PHUB_GATEWAY_AUDIENCE
---@field static? string  a directory whose files are served without a token
---@field spa? boolean  unknown paths get the index.html of `static`, for a single-page application
---@field dev? boolean  puts the text of an error into its 500, and serves only local requests, even with a secret
---@field trust_local? boolean  without a secret, trusts every local request; default: PHUB_GATEWAY_TRUST_LOCAL=1
---@field timeout? integer  ms to wait for a result; default 10000
---@field io_timeout? integer  ms for which a transfer may make no progress; default 30000
---@field client_heartbeat? integer  ms between the heartbeats for phub's clients; default 2000
---@field client_timeout? integer  ms for which such a client may pause; default 25000
---@field max_body? integer  bytes; default 1 MiB
---@field max_calls? integer  unanswered calls to one actor; default 128
---@field max_connections? integer  default 10000
---@field budgets? phub.gateway.budget_options

---@class phub.gateway.config : phub.gateway.verifier
---@field listen string
---@field reuse_port? boolean
---@field static? string
---@field spa? boolean
---@field is_dev boolean
---@field is_local boolean  serves only the developer's own machine
---@field timeout integer
---@field io_timeout integer
---@field liveness phub.gateway.liveness
---@field socket_liveness phub.gateway.liveness  of gateway.socket
---@field max_body integer
---@field max_calls integer
---@field budgets phub.gateway.budgets
---@field max_connections integer

local MIN_SECRET = 32
local VARIABLE = "PHUB_GATEWAY_SECRET"
local NEEDS_SECRET = "a gateway needs a secret: set " .. VARIABLE .. " to the output of `openssl rand -hex 32`. " ..
  "If no proxy forwards to it, it can trust every local request instead: use --dev or --trust-local " ..
  "(in gateway.start, the option dev or trust_local), or set PHUB_GATEWAY_TRUST_LOCAL=1"

local settings = {
  VARIABLE = VARIABLE,
  default_secret = nil, ---@type string?  set by phub.testing, for an environment without a secret
}

local DEFAULTS = { listen = "127.0.0.1:8080" } ---@type table<string, any>
local RULES = {
  listen = function(value) return not (type(value) == "string" and value:find "^%g+:%d+$") and "HOST:PORT" or nil end,
  secret = function() end, -- read_secret checks it, because a rule's message shows the value
  audience = function(value) return (type(value) ~= "string" or value == "") and "a name" or nil end,
  static = function(value)
    if type(value) ~= "string" or select(2, core.real_path(value)) ~= "directory" then return "a directory" end
  end,
  budgets = schema.table,
  spa = schema.boolean,
  dev = schema.boolean,
  trust_local = schema.boolean,
  reuse_port = schema.boolean,
}
for name, option in pairs(limit_options) do
  DEFAULTS[name] = option.default
  RULES[name] = schema.integer(option.min or 1, option.max)
end

---@param given any
---@return phub.secret_value[]?
---@return string? problem
local function secret_values(given)
  if given == nil then
    local values, problem = secret_variables.read(VARIABLE)
    local is_unset = values and not values[1]
    if not (is_unset and settings.default_secret) then return values, problem end
    given = settings.default_secret
  end
  local is_list = type(given) == "table" and given[1] ~= nil
  local values = {}
  for i, text in ipairs(is_list and given or { given }) do
    values[i] = { text = type(text) == "string" and text or "", source = "the secret" }
  end
  return values
end

--- A secret from a file often ends with a line break, which a header cannot hold, but with which a login may sign.
---@param given any
---@return string[]?  each secret without surrounding white space, and as it was given if that differs. The first signs
---@return phub.error?
function settings.read_secret(given)
  local values, problem = secret_values(given)
  if not values then return core.refuse("invalid_option", "secret", problem) end
  local forms = {}
  for _, value in ipairs(values) do
    local text = value.path and encoding.decode(value.text) or value.text
    local trimmed = text:gsub("^\xEF\xBB\xBF", ""):match "^%s*(.*%S)" or ""
    if #trimmed < MIN_SECRET then
      problem = ("%s must have at least %d bytes"):format(value.source, MIN_SECRET)
      return core.refuse("invalid_option", "secret", problem)
    end
    table.insert(forms, trimmed)
    if trimmed ~= text then table.insert(forms, text) end
  end
  for _, form in ipairs(forms) do secrets.remember_value(form) end
  return forms[1] and forms or nil
end

---@param given? string
---@return string?
function settings.read_audience(given)
  return given or (os.getenv "PHUB_GATEWAY_AUDIENCE" or ""):match "^%s*(.*%S)"
end

--- A proxy that runs as the node's user makes every visitor local, and no request shows that. So somebody has to choose.
---@param options phub.gateway.options
---@return boolean
local function may_lack_secret(options)
  if options.dev or core.is_simulated then return true end
  if options.trust_local ~= nil then return options.trust_local end
  return os.getenv "PHUB_GATEWAY_TRUST_LOCAL" == "1"
end

---@param options phub.gateway.options
---@return phub.gateway.config?, phub.error?
function settings.configure(options)
  local wrong, message = schema.check(options, RULES)
  if wrong ~= nil then return core.refuse("invalid_option", tostring(wrong), message) end
  wrong, message = schema.check(options.budgets or {}, Budgets.RULES)
  if wrong ~= nil then return core.refuse("invalid_option", "budgets", ("%s: %s"):format(wrong, message)) end
  if options.spa and not options.static then return core.refuse("invalid_option", "spa", "needs a static directory") end
  local exposure = options.static and require "phub.app.gateway.http.static_folder".refusal(options.static)
  if exposure then return core.refuse("invalid_option", "static", exposure) end
  local conflict = patterns.conflict()
  if conflict then return nil, core.error("invalid_argument", conflict) end
  local forms, err = settings.read_secret(options.secret)
  if err then return nil, err end
  local config = {} ---@type table<string, any>
  config.secrets, config.audience, config.static = forms, settings.read_audience(options.audience), options.static
  for name, default in pairs(DEFAULTS) do config[name] = options[name] or default end
  config.spa = options.spa
  config.reuse_port = options.reuse_port
  config.budgets = Budgets.new(options.budgets, config.max_calls)
  config.liveness = liveness.new(config.client_heartbeat, config.client_timeout)
  config.socket_liveness = liveness.pings_only(config.client_timeout)
  config.is_dev, config.is_local = options.dev == true, options.dev or not forms
  if config.is_dev or once.has_rehearsals() then view.warn_of_finds() end
  if config.is_local and not access.is_loopback(config.listen) then
    if config.is_dev then return core.refuse("invalid_option", "listen", "development mode serves only loopback") end
    return core.refuse("invalid_option", "listen", "an address other than loopback needs a secret in " .. VARIABLE)
  end
  if not (forms or may_lack_secret(options)) then return core.refuse("invalid_option", "secret", NEEDS_SECRET) end
  return config
end

return settings
