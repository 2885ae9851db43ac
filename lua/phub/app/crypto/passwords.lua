-- Hashes of passwords, in the PHC string format: $scrypt$ln=15,r=8,p=3$SALT$KEY, with base 64 without padding.
local core = require "phub.core"
local scrypt = require "phub.app.crypto.scrypt"

local passwords = {}

---@class phub.crypto.cost
---@field ln integer  the logarithm of scrypt's N
---@field r integer
---@field p integer

local COST = { ln = 15, r = 8, p = 3 } ---@type phub.crypto.cost  32 MiB
local SALT_BYTES, KEY_BYTES = 16, 32
local MIN_KEY_BYTES, MAX_TEXT_BYTES = 16, 1024
local MAX_MEMORY, MAX_WORK = 256 << 20, 2 << 30 -- bytes; stored hashes may come from other programs

---@param bytes string
---@return string
local function encode(bytes) return (core.base64_encode(bytes):gsub("=", "")) end

---@param password string
---@return string
function passwords.hash(password)
  local salt = core.random_bytes(SALT_BYTES)
  local key = scrypt.derive(password, salt, COST, KEY_BYTES)
  return ("$scrypt$ln=%d,r=%d,p=%d$%s$%s"):format(COST.ln, COST.r, COST.p, encode(salt), encode(key))
end

---@param cost phub.crypto.cost
---@return boolean
local function is_affordable(cost)
  local memory = 128 * cost.r * 2 ^ cost.ln
  return cost.ln < 16 * cost.r and memory <= MAX_MEMORY and memory * cost.p <= MAX_WORK
end

---@param hash string
---@return { cost: phub.crypto.cost, salt: string, key: string }?
local function parse(hash)
  if #hash > MAX_TEXT_BYTES then return nil end
  local ln, r, p, salt, key = hash:match "^%$scrypt%$ln=([1-9]%d?),r=([1-9]%d?),p=([1-9]%d?)%$([^$]*)%$([^$]*)$"
  if not ln then return nil end
  local cost = { ln = tonumber(ln), r = tonumber(r), p = tonumber(p) }
  local salt_bytes = core.base64_decode(salt --[[@as string]])
  local key_bytes = core.base64_decode(key --[[@as string]])
  if not (salt_bytes and key_bytes and #key_bytes >= MIN_KEY_BYTES and is_affordable(cost)) then return nil end
  return { cost = cost, salt = salt_bytes, key = key_bytes }
end

---@param password string
---@param hash? string
---@return boolean?  nil if the hash is malformed or too costly
function passwords.verify(password, hash)
  if not hash then return passwords.hash(password) and false end
  local stored = parse(hash)
  return stored and core.equals_secret(scrypt.derive(password, stored.salt, stored.cost, #stored.key), stored.key)
end

return passwords
