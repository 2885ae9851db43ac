-- Accepts the tokens of OpenID Connect providers (`gateway.trust`). A token's claim `iss` chooses the provider, whose keys
-- alone can verify it, and whose prefix keeps its users apart from all others.
--
--   options.lua     checks the options of a provider
--   provider.lua    keeps a provider's keys up to date
--   discovery.lua   fetches them
--   key_set.lua     reads them, and verifies signatures
--
-- These, and with them phub.http, are loaded only by a program that trusts a provider.
local jwt = require "phub.app.gateway.auth.jwt"

local oidc = {}

local providers = {} ---@type table<any, phub.gateway.provider>  by issuer
local prefixes = {} ---@type string[]

---@param text string
---@param prefix string
---@return boolean
local function has_prefix(text, prefix) return text:sub(1, #prefix) == prefix end

---@param prefix string
---@return string? problem
local function check_new_prefix(prefix)
  for _, taken in ipairs(prefixes) do
    if prefix == taken then
      return ("only one provider can have the prefix %q; give each further one the option prefix"):format(prefix)
    end
    if has_prefix(prefix, taken) or has_prefix(taken, prefix) then
      return ("one of the prefixes %q and %q begins the other, so two users could get one name"):format(taken, prefix)
    end
  end
end

---@param given phub.gateway.trust_options
---@return string? problem
function oidc.trust(given)
  local Provider = require "phub.app.gateway.auth.oidc.provider"
  local trust_options = require "phub.app.gateway.auth.oidc.options"
  local options, problem = trust_options.complete(given)
  if not options then return problem end
  local known = providers[options.issuer]
  if known then
    if trust_options.is_same(options, known.options) then return nil end
    return "an issuer can have only one set of options; audience may be a list"
  end
  problem = check_new_prefix(options.prefix)
  if problem then return problem end
  table.insert(prefixes, options.prefix)
  providers[options.issuer] = Provider.new(options)
end

---@return boolean
function oidc.is_trusted() return prefixes[1] ~= nil end

--- Begins to fetch the keys of the trusted providers.
function oidc.start()
  for _, provider in pairs(providers) do provider:start() end
end

--- A local user must not be able to register the name of a provider's user.
---@param sub string  of one of phub's own tokens
---@return string? problem
function oidc.check_own_subject(sub)
  for i = 1, #prefixes do
    if has_prefix(sub, prefixes[i]) then
      return ("the prefix %s in the claim sub is reserved for the users of a trusted provider"):format(prefixes[i])
    end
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

---@param claims table
---@param options phub.gateway.provider_options
---@return boolean
local function has_trusted_audience(claims, options)
  for _, audience in ipairs(options.audiences) do
    if jwt.is_for(claims, audience, options.audience_claim) then return true end
  end
  return false
end

---@param header table
---@param claims table
---@param options? phub.gateway.provider_options  of the token's issuer
---@param now number
---@return string? problem
local function check(header, claims, options, now)
  local KeySet = require "phub.app.gateway.auth.oidc.key_set"
  if not KeySet.algorithm_of(header) then return "the token is not signed with HS256, RS256, ES256 or EdDSA" end
  if not is_login_type(header.typ) then return "the token's typ is not that of an ID token or an access token" end
  if not options then return "the token's claim iss differs from every trusted issuer" end
  if not has_trusted_audience(claims, options) then
    return ("the token's claim %s does not name a trusted audience"):format(options.audience_claim)
  end
  local max_sub = jwt.MAX_SUB - #options.prefix
  if type(claims.sub) == "string" and #claims.sub > max_sub then
    return ("the claim sub of a provider's token may have at most %d bytes"):format(max_sub)
  end
  return jwt.check(claims, now)
end

--- The claims come first, so that expired and foreign tokens cause no request to the provider.
---@param parts phub.gateway.jwt
---@param header table
---@param now number  seconds since 1970
---@param audience? string  which the token must name, besides a trusted one
---@param max_wait? number  ms, for the keys
---@return phub.gateway.user?
---@return string? problem
---@return boolean? is_temporary
function oidc.verify(parts, header, now, audience, max_wait)
  local claims, problem = jwt.decode(parts.payload)
  local trusted = providers[claims.iss]
  problem = problem or check(header, claims, trusted and trusted.options, now)
  if problem then return nil, problem end
  local audience_claim = trusted.options.audience_claim
  if audience and not (jwt.is_for(claims, audience) or jwt.is_for(claims, audience, audience_claim)) then
    return nil, jwt.LACKS_AUDIENCE:format(audience_claim)
  end
  local verdict = trusted.keys and trusted.keys:verify(parts, header) or "unknown_key"
  if verdict == "unknown_key" then
    if not trusted:refresh(max_wait) then return nil, "the keys of the token's issuer are not available", true end
    verdict = trusted.keys:verify(parts, header)
  end
  if verdict == "unknown_key" then return nil, "the token's key is not among the usable keys of its issuer" end
  if verdict ~= "valid" then return nil, "the token's signature is wrong" end
  claims.sub = trusted.options.prefix .. claims.sub
  return claims
end

return oidc
