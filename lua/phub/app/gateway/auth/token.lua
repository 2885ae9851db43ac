-- Users' tokens: phub's own, which are signed with HS256 and the secret, and those of a trusted provider.
local core = require "phub.core"
local json = require "phub.json"
local jwt = require "phub.app.gateway.auth.jwt"
local oidc = require "phub.app.gateway.auth.oidc"

local token = {}

---@class phub.gateway.verifier  what a token is checked against
---@field secrets? string[]
---@field audience? string  which a token must name if it has the claim `aud`
---@field required_audience? string  which every token must name, also a provider's
---@field excludes_providers? boolean  only `secrets` may have signed the token

local HEADER = core.base64url_encode '{"alg":"HS256","typ":"JWT"}'
local HEADER_FIELDS = { alg = "HS256" }
local FOR_ANOTHER_AUDIENCE = "the token's claim aud does not name this gateway; if the token is meant for it, " ..
  "set the option audience or PHUB_GATEWAY_AUDIENCE on the node to that name"

---@param signed string
---@param secret string
---@return string
local function signature_of(signed, secret) return core.base64url_encode(core.hmac_sha256(secret, signed)) end

---@param claims phub.gateway.user
---@param secret string
---@return string?, phub.error?
function token.sign(claims, secret)
  local problem = jwt.check_form(claims) or oidc.check_own_subject(claims.sub)
  if problem then return nil, core.error("invalid_argument", problem) end
  local payload, err = json.encode(claims)
  if not payload then return nil, err end
  local signed = HEADER .. "." .. core.base64url_encode(payload)
  return signed .. "." .. signature_of(signed, secret)
end

---@param parts phub.gateway.jwt
---@param secrets string[]
---@return boolean
local function is_signed(parts, secrets)
  for i = 1, #secrets do
    if core.equals_secret(parts.signature, signature_of(parts.signed, secrets[i])) then return true end
  end
  return false
end

--- Waits if a provider's token needs keys that the node has not fetched yet.
---@param text string
---@param verifier phub.gateway.verifier
---@param now number  seconds since 1970
---@param max_wait? number  ms
---@return phub.gateway.user?
---@return string? problem  never quotes the token
---@return boolean? is_temporary  the token cannot be checked at the moment
function token.verify(text, verifier, now, max_wait)
  local parts = jwt.split(text)
  if not parts then return nil, "the token is invalid" end
  local header = parts.header == HEADER and HEADER_FIELDS or jwt.decode(parts.header)
  if header.crit ~= nil then return nil, "the token's header has critical extensions" end
  local is_providers = header.alg ~= "HS256" and oidc.is_trusted() and not verifier.excludes_providers
  if is_providers then return oidc.verify(parts, header, now, verifier.required_audience, max_wait) end
  if header.alg ~= "HS256" or not is_signed(parts, verifier.secrets or {}) then
    return nil, "the token is not signed with HS256 and the secret"
  end
  local claims, problem = jwt.decode(parts.payload)
  problem = problem or jwt.check(claims, now) or oidc.check_own_subject(claims.sub)
  if problem then return nil, problem end
  if verifier.required_audience then
    if not jwt.is_for(claims, verifier.required_audience) then return nil, jwt.LACKS_AUDIENCE:format "aud" end
  elseif claims.aud ~= nil and not jwt.is_for(claims, verifier.audience) then
    return nil, FOR_ANOTHER_AUDIENCE
  end
  return claims
end

return token
