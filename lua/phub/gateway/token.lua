-- Users' tokens: JSON Web Tokens (RFC 7519) that are signed with HS256.
local core = require "phub.core"
local json = require "phub.json"

local token = {}

---@class phub.gateway.user  the claims of a token
---@field sub string  1 to 100 bytes
---@field exp? number  seconds since 1970; nil only for the header Phub-User
---@field [string] any

---@class phub.gateway.verifier  what phub's own tokens are checked against
---@field secrets? string[]
---@field audience? string

local MAX_SUB = 100
local MAX_SECONDS = 1e12 -- as milliseconds this is the year 2001, and as seconds the year 33658
local LEEWAY_SECONDS = 60 -- for a login whose clock is ahead
local HEADER = core.base64url_encode '{"alg":"HS256","typ":"JWT"}'

---@param value any
---@return boolean
function token.is_subject(value)
  return type(value) == "string" and #value >= 1 and #value <= MAX_SUB and utf8.len(value) ~= nil
end

---@param claims table
---@return string? problem
local function check_claims(claims)
  if not token.is_subject(claims.sub) then return "the claim sub must be a string of 1 to 100 bytes" end
  if type(claims.exp) ~= "number" then return "the claim exp must be a number of seconds since 1970" end
  if claims.nbf ~= nil and type(claims.nbf) ~= "number" then return "the claim nbf must be a number" end
  if claims.exp >= MAX_SECONDS then return "the claim exp must be in seconds since 1970, not in milliseconds" end
  if (claims.nbf or 0) >= MAX_SECONDS then return "the claim nbf must be in seconds since 1970, not in milliseconds" end
end

--- True if the claim `aud`, which is a string or a list, names the audience.
---@param claims table
---@param audience? string
---@return boolean
local function is_for(claims, audience)
  for _, name in ipairs(type(claims.aud) == "table" and claims.aud or { claims.aud }) do
    if name == audience then return true end
  end
  return false
end

---@param signed string
---@param secret string
---@return string
local function signature_of(signed, secret) return core.base64url_encode(core.hmac_sha256(secret, signed)) end

---@param claims phub.gateway.user
---@param secret string
---@return string?, phub.error?
function token.sign(claims, secret)
  local problem = check_claims(claims)
  if problem then return nil, core.error("invalid_argument", problem) end
  local payload, err = json.encode(claims)
  if not payload then return nil, err end
  local signed = HEADER .. "." .. core.base64url_encode(payload)
  return signed .. "." .. signature_of(signed, secret)
end

---@param part string
---@return table  empty if the part is malformed
local function decode(part)
  local value = json.decode(core.base64url_decode(part) or "")
  return type(value) == "table" and value or {}
end

---@param header string
---@return boolean
local function is_hs256(header)
  if header == HEADER then return true end
  local fields = decode(header)
  return fields.alg == "HS256" and fields.crit == nil
end

--- Nothing is decoded before the signature is verified. A problem never quotes the token.
---@param text string
---@param verifier phub.gateway.verifier
---@param now number  seconds since 1970
---@return phub.gateway.user?
---@return string? problem
function token.verify(text, verifier, now)
  local first_dot = text:find(".", 1, true)
  local second_dot = first_dot and text:find(".", first_dot + 1, true)
  if not second_dot then return nil, "the token is invalid" end
  local signed, signature = text:sub(1, second_dot - 1), text:sub(second_dot + 1)
  local header, payload = signed:sub(1, first_dot - 1), signed:sub(first_dot + 1)
  local is_signed = false
  for _, secret in ipairs(verifier.secrets or {}) do
    is_signed = is_signed or core.equals_secret(signature, signature_of(signed, secret))
  end
  if not (is_signed and is_hs256(header)) then return nil, "the token is not signed with HS256 and the secret" end
  local claims = decode(payload)
  local problem = check_claims(claims)
  if problem then return nil, problem end
  if now >= claims.exp then return nil, "the token has expired" end
  if claims.nbf and now + LEEWAY_SECONDS < claims.nbf then return nil, "the token is not valid yet" end
  if claims.aud ~= nil and not is_for(claims, verifier.audience) then
    return nil, "the token's claim aud does not name this gateway; if the token is meant for it, set the option " ..
      "audience or PHUB_GATEWAY_AUDIENCE on the node to that name"
  end
  return claims
end

return token
