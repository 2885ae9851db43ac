-- The form and the claims of JSON Web Tokens (RFC 7519), whoever has signed them. A problem never quotes the token.
local core = require "phub.core"
local json = require "phub.json"

local jwt = { MAX_SUB = 100, LACKS_AUDIENCE = "the token's claim %s does not name the required audience" }

---@class phub.gateway.user  the claims of a token
---@field sub string  1 to 100 bytes
---@field exp? number  seconds since 1970; nil only for the header Phub-User
---@field [string] any

---@class phub.gateway.jwt  the parts of a token, in base64url
---@field header string
---@field payload string
---@field signed string  the header and the payload
---@field signature string

local MAX_BYTES = 64 << 10
local MAX_SECONDS = 1e12 -- as milliseconds this is the year 2001, and as seconds the year 33658
local LEEWAY_SECONDS = 60 -- for a login whose clock is ahead

---@param text string
---@return phub.gateway.jwt?
function jwt.split(text)
  local first_dot = #text <= MAX_BYTES and text:find(".", 1, true)
  local second_dot = first_dot and text:find(".", first_dot + 1, true)
  if not (first_dot and second_dot) then return nil end
  return {
    header = text:sub(1, first_dot - 1), payload = text:sub(first_dot + 1, second_dot - 1),
    signed = text:sub(1, second_dot - 1), signature = text:sub(second_dot + 1),
  }
end

---@param part string
---@return table  empty if the part is malformed
function jwt.decode(part)
  local value = json.decode(core.base64url_decode(part) or "")
  return type(value) == "table" and value or {}
end

---@param value any
---@return boolean
function jwt.is_subject(value)
  return type(value) == "string" and #value >= 1 and #value <= jwt.MAX_SUB and utf8.len(value) ~= nil
end

---@param claims table
---@return string? problem
function jwt.check_form(claims)
  if not jwt.is_subject(claims.sub) then return "the claim sub must be a string of 1 to 100 bytes" end
  if type(claims.exp) ~= "number" then return "the claim exp must be a number of seconds since 1970" end
  if claims.nbf ~= nil and type(claims.nbf) ~= "number" then return "the claim nbf must be a number" end
  if claims.exp >= MAX_SECONDS then return "the claim exp must be in seconds since 1970, not in milliseconds" end
  if (claims.nbf or 0) >= MAX_SECONDS then return "the claim nbf must be in seconds since 1970, not in milliseconds" end
end

--- Checks the form and the times.
---@param claims table
---@param now number  seconds since 1970
---@return string? problem
function jwt.check(claims, now)
  local problem = jwt.check_form(claims)
  if problem then return problem end
  if now >= claims.exp then return "the token has expired" end
  if claims.nbf and now + LEEWAY_SECONDS < claims.nbf then return "the token is not valid yet" end
end

--- True if the claim, which is a string or a list, names the audience.
---@param claims table
---@param audience? string
---@param claim? string  default "aud"
---@return boolean
function jwt.is_for(claims, audience, claim)
  local named = claims[claim or "aud"]
  for _, name in ipairs(type(named) == "table" and named or { named }) do
    if name == audience then return true end
  end
  return false
end

return jwt
