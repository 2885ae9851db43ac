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
local REPLACEMENT = "\u{FFFD}"
local UNREADABLE = "the token's payload cannot be read: %s"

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

local PLAIN_ESCAPES = { ["\\\\"] = "\\u005c", ['\\"'] = "\\u0022" }

---@param high string
---@param low string
---@return string
local function join_surrogates(high, low)
  return utf8.char(0x10000 + (tonumber(high, 16) - 0xD800 << 10) + tonumber(low, 16) - 0xDC00)
end

---@param number string
---@return string?
local function quote_large_number(number)
  local value = tonumber(number) or 0
  local is_too_large = math.type(value) == "float" and (number:find "^%-?%d+$" or math.abs(value) == math.huge)
  return is_too_large and '"' .. number .. '"' or nil
end

--- JSON permits two values that Lua cannot hold, and a claim that the program never reads must not lock its user out.
--- Half of a surrogate pair becomes U+FFFD. A number beyond 64 bits becomes its text, which is exact.
---@param text string
---@return string
---@return boolean has_lost_characters
local function rewrite_unreadable_values(text)
  text = text:gsub("\\.", PLAIN_ESCAPES) -- each quote now delimits a string, and each backslash begins an escape
  text = text:gsub('([^"]*)("?[^"]*"?)', function(outside, quoted)
    return outside:gsub("%-?%d[%d.eE+-]*", quote_large_number) .. quoted
  end)
  text = text:gsub("\\u([dD][89abAB]%x%x)\\u([dD][c-fC-F]%x%x)", join_surrogates)
  local repaired, halves = text:gsub("\\u[dD][89a-fA-F]%x%x", REPLACEMENT)
  return repaired, halves > 0
end

---@param part string
---@return table  empty if the part is malformed
---@return string? problem
function jwt.decode(part)
  local text = core.base64url_decode(part)
  if not text then return {}, UNREADABLE:format "it is not base64url" end
  local value, err = json.decode(text)
  local has_lost_characters = false
  if err then
    text, has_lost_characters = rewrite_unreadable_values(text)
    value, err = json.decode(text)
  end
  if err then return {}, UNREADABLE:format((err.message:gsub("^line %d+, column %d+: ", ""):gsub(" near .*", ""))) end
  if type(value) ~= "table" then return {}, UNREADABLE:format "it is no JSON object" end
  local may_name_another_user = has_lost_characters and tostring(value.sub):find(REPLACEMENT)
  if may_name_another_user then return {}, "the claim sub has half of a character" end
  return value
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
