-- Checks the options of `gateway.trust`, and fills in their defaults.
local discovery = require "phub.app.gateway.auth.oidc.discovery"
local json = require "phub.json"
local schema = require "phub.internal.schema"

local options = {}

---@class phub.gateway.trust_options
---@field issuer string  exactly as in the claim `iss`
---@field audience string|string[]  the ids of your clients or APIs at the provider, one of which a token must name
---@field audience_claim? string  the claim that names it; default "aud"
---@field prefix? string  is put before the `sub` of the provider's users; default "oidc:"
---@field discovery_url? string  of the provider's metadata; default: ISSUER/.well-known/openid-configuration
---@field jwks_url? string  of the provider's keys, instead of discovery
---@field ca? string  a PEM file with the certificates to trust, instead of the system's

---@class phub.gateway.provider_options
---@field issuer string
---@field audiences string[]  sorted
---@field audience_claim string
---@field prefix string
---@field discovery_url string
---@field jwks_url? string
---@field ca? string

local SECURE_URL = "an https:// URL, or an http:// URL on loopback,"

---@param max integer
---@return phub.schema.rule
local function text(max)
  local check_size = schema.string(max)
  return function(value) return check_size(value) or not utf8.len(value) and "UTF-8" or nil end
end

local name = text(2048)

---@type phub.schema.rule
local function names(value)
  if type(value) ~= "table" or value[1] == nil then return "a list of such" end
  for key, item in pairs(value) do
    if math.type(key) ~= "integer" or name(item) then return "a list of such" end
  end
end

---@type phub.schema.rule
local function url(value) return not discovery.is_secure_url(value) and SECURE_URL or nil end

local RULES = {
  issuer = name, audience = schema.either(name, names), audience_claim = text(255), prefix = text(32),
  discovery_url = url, jwks_url = url, ca = schema.string(4096),
}

---@param given phub.gateway.trust_options
---@return string? problem
local function check(given)
  local wrong, message = schema.check(given, RULES)
  if wrong ~= nil then return ("%s: %s"):format(tostring(wrong), message) end
  if not (given.issuer and given.audience) then return "both issuer and audience are required" end
  if given.discovery_url and given.jwks_url then return "either discovery_url or jwks_url expected, not both" end
  if given.discovery_url or given.jwks_url then return nil end -- the issuer is then only a name
  if url(given.issuer) or given.issuer:find "?" then
    return ("issuer: %s expected, got %s"):format(SECURE_URL, schema.show(given.issuer))
  end
end

---@param given phub.gateway.trust_options
---@return phub.gateway.provider_options?
---@return string? problem
function options.complete(given)
  local problem = check(given)
  if problem then return nil, problem end
  local audience, audiences = given.audience, {}
  for _, each in pairs(type(audience) == "table" and audience or { audience }) do table.insert(audiences, each) end
  table.sort(audiences)
  return {
    issuer = given.issuer,
    audiences = audiences,
    audience_claim = given.audience_claim or "aud",
    prefix = given.prefix or "oidc:",
    discovery_url = given.discovery_url or given.issuer:gsub("/$", "") .. "/.well-known/openid-configuration",
    jwks_url = given.jwks_url,
    ca = given.ca,
  }
end

---@param a phub.gateway.provider_options
---@param b phub.gateway.provider_options
---@return boolean
function options.is_same(a, b)
  for field in pairs(RULES) do
    if a[field] ~= b[field] then return false end
  end
  return json.encode(a.audiences) == json.encode(b.audiences)
end

return options
