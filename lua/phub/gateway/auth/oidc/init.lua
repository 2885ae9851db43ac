-- Accepts the tokens of one OpenID Connect provider (`gateway.trust`).
--
--   provider.lua    keeps the provider's keys up to date
--   discovery.lua   fetches them
--   key_set.lua     reads them, and verifies signatures
local discovery = require "phub.gateway.auth.oidc.discovery"
local jwt = require "phub.gateway.auth.jwt"
local KeySet = require "phub.gateway.auth.oidc.key_set"
local Provider = require "phub.gateway.auth.oidc.provider"
local schema = require "phub.internal.schema"

local oidc = {}

---@class phub.gateway.trust_options
---@field issuer string  the provider's URL, exactly as in the claim `iss`
---@field audience string  what the claim `aud` must name: the id of your client or API at the provider
---@field ca? string  a PEM file with the certificates to trust, instead of the system's

local PREFIX = "oidc:"
local RULES = {
  issuer = function(url)
    local is_valid = discovery.is_secure_url(url) and not url:find "?"
    return not is_valid and "an https:// URL, or an http:// URL on loopback," or nil
  end,
  audience = schema.string(2048), ca = schema.string(4096),
}

local provider ---@type phub.gateway.provider?

---@param options phub.gateway.trust_options
---@return string? problem
function oidc.trust(options)
  local wrong, message = schema.check(options, RULES)
  if wrong ~= nil then return ("%s: %s"):format(tostring(wrong), message) end
  if not (options.issuer and options.audience) then return "both issuer and audience are required" end
  provider = provider or Provider.new { issuer = options.issuer, audience = options.audience, ca = options.ca }
  for name in pairs(RULES) do
    if options[name] ~= provider.options[name] then return "a node trusts only one provider and audience" end
  end
end

---@return boolean
function oidc.is_trusted() return provider ~= nil end

--- Begins to fetch the keys of the trusted provider, if there is one.
function oidc.start()
  if provider then provider:start() end
end

--- A local user must not be able to register the name of one of the provider's users.
---@param sub string  of one of phub's own tokens
---@return string? problem
function oidc.check_own_subject(sub)
  if provider and sub:sub(1, #PREFIX) == PREFIX then
    return ("the prefix %s in the claim sub is reserved for the users of the trusted provider"):format(PREFIX)
  end
end

--- A provider signs other things with the same keys, such as the type logout+jwt (RFC 8725, 3.11).
---@param typ any
---@return boolean
local function is_login_type(typ)
  if type(typ) ~= "string" then return typ == nil end
  typ = typ:lower():gsub("^application/", "")
  return typ == "at+jwt" or typ == "id_token+jwt" or not typ:find "%+jwt$"
end

---@param header table
---@param claims table
---@param options phub.gateway.trust_options
---@param now number
---@return string? problem
local function check(header, claims, options, now)
  if not KeySet.algorithm_of(header) then return "the token is not signed with HS256, RS256, ES256 or EdDSA" end
  if not is_login_type(header.typ) then return "the token's typ is not that of an ID token or an access token" end
  if claims.iss ~= options.issuer then return "the token's claim iss differs from the trusted issuer" end
  if not jwt.is_for(claims, options.audience) then return "the token's claim aud does not name the trusted audience" end
  if type(claims.sub) == "string" and #PREFIX + #claims.sub > jwt.MAX_SUB then
    return ("the claim sub of a provider's token may have at most %d bytes"):format(jwt.MAX_SUB - #PREFIX)
  end
  return jwt.check(claims, now)
end

--- The claims come first, so that expired and foreign tokens cause no request to the provider.
---@param parts phub.gateway.jwt
---@param header table
---@param now number  seconds since 1970
---@return phub.gateway.user?
---@return string? problem
---@return boolean? is_temporary
function oidc.verify(parts, header, now)
  local trusted, claims = assert(provider), jwt.decode(parts.payload)
  local problem = check(header, claims, trusted.options, now)
  if problem then return nil, problem end
  local verdict = trusted.keys and trusted.keys:verify(parts, header) or "unknown_key"
  if verdict == "unknown_key" then
    if not trusted:refresh() then return nil, "the keys of the token's issuer are not available", true end
    verdict = trusted.keys:verify(parts, header)
  end
  if verdict == "unknown_key" then return nil, "the token's key is not among the usable keys of its issuer" end
  if verdict ~= "valid" then return nil, "the token's signature is wrong" end
  claims.sub = PREFIX .. claims.sub
  return claims
end

return oidc
