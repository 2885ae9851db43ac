-- The usable keys of a JSON Web Key Set (RFC 7517), and the tokens that they have been found to sign.
-- A key has one algorithm, whatever a token's header says. A set never changes, so a withdrawn key takes its tokens along.
local core = require "phub.app.core"

---@class phub.gateway.public_key
---@field id any  the `kid`
---@field algorithm string
---@field handle userdata

---@class phub.gateway.key_set
---@field problems string[]  why signing keys were left out
---@field private keys phub.gateway.public_key[]
---@field private recent table<string, true>  digests of valid tokens
---@field private older table<string, true>  what `recent` held when it was last full
---@field private recent_count integer
local KeySet = {}
KeySet.__index = KeySet

local MIN_RSA_BYTES, P256_BYTES = 256, 32
local MAX_RECENT = 50000
local ALGORITHMS = { RS256 = "RS256", ES256 = "ES256", EdDSA = "EdDSA", Ed25519 = "EdDSA" }

--- The algorithm that the header of a token or a key names, if phub supports it.
---@param fields table
---@return string?
function KeySet.algorithm_of(fields) return ALGORITHMS[fields.alg] end

-- ---- Reading keys

---@param text any
---@return string  empty if the text is malformed
local function bytes_of(text) return type(text) == "string" and core.base64url_decode((text:gsub("==?$", ""))) or "" end

---@param text any
---@return string
local function coordinate_of(text)
  local bytes = bytes_of(text)
  return ("\0"):rep(P256_BYTES - #bytes) .. bytes -- some providers drop leading zeros
end

-- By `kty`. Each returns the algorithm, and the key unless it is malformed or too short.
---@type table<string, fun(jwk: table): string?, userdata?>
local READERS = {
  RSA = function(jwk)
    local modulus = bytes_of(jwk.n):gsub("^\0+", "")
    local is_long = #modulus > MIN_RSA_BYTES or #modulus == MIN_RSA_BYTES and modulus:byte() >= 0x80
    return "RS256", is_long and core.public_key("RSA", modulus, bytes_of(jwk.e)) or nil
  end,
  EC = function(jwk)
    if jwk.crv ~= "P-256" then return nil end
    return "ES256", core.public_key("P-256", "\4" .. coordinate_of(jwk.x) .. coordinate_of(jwk.y))
  end,
  OKP = function(jwk)
    if jwk.crv ~= "Ed25519" then return nil end
    return "EdDSA", core.public_key("Ed25519", bytes_of(jwk.x))
  end,
}

---@param jwk any
---@return boolean
local function is_for_signatures(jwk)
  if type(jwk) ~= "table" or jwk.use ~= nil and jwk.use ~= "sig" then return false end
  if type(jwk.key_ops) ~= "table" then return true end
  for _, operation in ipairs(jwk.key_ops) do
    if operation == "verify" then return true end
  end
  return false
end

---@param jwks any[]
---@return phub.gateway.key_set
function KeySet.new(jwks)
  local self = setmetatable({ keys = {}, problems = {}, recent = {}, older = {}, recent_count = 0 }, KeySet)
  for number, jwk in ipairs(jwks) do
    local algorithm, handle
    if is_for_signatures(jwk) and READERS[jwk.kty] then algorithm, handle = READERS[jwk.kty](jwk) end
    local is_supported = algorithm and (jwk.alg == nil or KeySet.algorithm_of(jwk) == algorithm)
    if is_supported and handle then
      table.insert(self.keys, { id = jwk.kid, algorithm = algorithm, handle = handle })
    elseif is_supported then
      table.insert(self.problems, ("key %d is malformed, or an RSA key of under 2048 bits"):format(number))
    end
  end
  if not self.keys[1] then table.insert(self.problems, "no key is usable with RS256, ES256 or Ed25519") end
  return self
end

-- ---- Verifying tokens

--- A token without a `kid` needs a provider that has only one key for its algorithm.
---@private
---@param header table
---@return phub.gateway.public_key?
---@return boolean is_named  a key has the token's `kid`, even if for another algorithm
function KeySet:find(header)
  local algorithm, found, count, is_named = KeySet.algorithm_of(header), nil, 0, false
  for _, key in ipairs(self.keys) do
    local has_id = header.kid ~= nil and key.id == header.kid
    is_named = is_named or has_id
    if key.algorithm == algorithm and (has_id or header.kid == nil) then found, count = key, count + 1 end
  end
  return (is_named or count == 1) and found or nil, is_named
end

---@private
---@param digest string
function KeySet:remember(digest)
  if self.recent_count == MAX_RECENT then self.older, self.recent, self.recent_count = self.recent, {}, 0 end
  self.recent[digest], self.recent_count = true, self.recent_count + 1
end

---@param parts phub.gateway.jwt
---@param header table
---@return "valid"|"invalid"|"unknown_key"  the last if newer keys might verify the token
function KeySet:verify(parts, header)
  local digest = core.digest("sha256", parts.signed .. "." .. parts.signature)
  if self.recent[digest] then return "valid" end
  if not self.older[digest] then
    local key, is_named = self:find(header)
    if not (key and core.verify_signature(key.handle, parts.signed, core.base64url_decode(parts.signature) or "")) then
      return is_named and "invalid" or "unknown_key"
    end
  end
  self:remember(digest)
  return "valid"
end

return KeySet
