-- Digests, signatures of webhooks, random bytes and passwords, from OpenSSL (doc/api/crypto.md).
require "phub.internal.lua_version"
local core = require "phub.core"
local gen_server = require "phub.gen_server"
local once = require "phub.app.once"
local passwords = require "phub.app.crypto.passwords"
local schema = require "phub.internal.schema"

---@class phub.crypto
local crypto = {}

---@alias phub.crypto.algorithm "sha256"|"sha384"|"sha512"|"sha224"|"sha3-256"|"sha3-512"|"sha1"|"md5"|string

local ALGORITHMS = { "sha256", "sha384", "sha512", "sha224", "sha3-256", "sha3-512", "sha1", "md5" }
local MAX_RANDOM = 1024 * 1024

local OPENSSL_NAMES = {} ---@type table<string, string>
for _, name in ipairs(ALGORITHMS) do
  OPENSSL_NAMES[name], OPENSSL_NAMES[name:gsub("^sha(%d+)$", "sha-%1")] = name, name
end

-- Messages show only the type, because the value may be a secret.
---@param n integer
---@param name string
---@param value any
---@return string
local function check_string(n, name, value)
  if type(value) ~= "string" then schema.argerror(n, name, "string", value, 4) end
  return value
end

---@param name string
---@param algorithm any
---@return string
local function check_algorithm(name, algorithm)
  return type(algorithm) == "string" and OPENSSL_NAMES[algorithm:lower()] or
    error(("bad argument #1 to '%s' (one of %s expected)"):format(name, table.concat(ALGORITHMS, ", ")), 3)
end

--- In a method, the result is recorded for replays. The step is no effect, and the log and `phub why` do not show it.
---@param name string
---@param make fun(argument: any): string
---@param argument any
---@return string
local function record(name, make, argument)
  local server, is_in_step = once.server()
  if server == nil or is_in_step then return make(argument) end
  local function step() return { value = make(argument), __summary = "a secret" } end
  once.declare_query(step)
  return gen_server.step(name, step).value
end

---@param algorithm phub.crypto.algorithm
---@param text string
---@return string bytes
function crypto.digest(algorithm, text)
  return core.digest(check_algorithm("digest", algorithm), check_string(2, "digest", text))
end

---@param algorithm phub.crypto.algorithm
---@param key string
---@param text string
---@return string bytes
function crypto.hmac(algorithm, key, text)
  return core.hmac(check_algorithm("hmac", algorithm), check_string(2, "hmac", key), check_string(3, "hmac", text))
end

--- Compares two strings in a time that depends only on their lengths.
---@param a string
---@param b string
---@return boolean
function crypto.equal(a, b) return core.equals_secret(check_string(1, "equal", a), check_string(2, "equal", b)) end

--- Unpredictable bytes. A replay of a method gets the same ones.
---@param bytes integer  at most 1 MiB
---@return string
function crypto.random(bytes)
  local wanted = schema.integer(0, MAX_RANDOM)(bytes)
  if wanted then
    error(("bad argument #1 to 'random' (%s expected, got %s)"):format(wanted, schema.describe(bytes)), 2)
  end
  return record("crypto.random", core.random_bytes, bytes)
end

-- ---- Encodings

---@param bytes string?
---@param encoding string
---@return string?, phub.error?
local function decoded(bytes, encoding)
  if bytes then return bytes end
  return nil, core.error("invalid_argument", "the text is not " .. encoding)
end

---@param bytes string
---@return string  in lower case
function crypto.hex(bytes) return core.hex_encode(check_string(1, "hex", bytes)) end

---@param bytes string
---@return string  with padding
function crypto.base64(bytes) return core.base64_encode(check_string(1, "base64", bytes)) end

---@param bytes string
---@return string  without padding
function crypto.base64url(bytes) return core.base64url_encode(check_string(1, "base64url", bytes)) end

---@param text string
---@return string? bytes
---@return phub.error? err  `invalid_argument`
function crypto.from_hex(text) return decoded(core.hex_decode(check_string(1, "from_hex", text)), "hexadecimal") end

---@param text string
---@return string? bytes
---@return phub.error? err  `invalid_argument`
function crypto.from_base64(text)
  return decoded(core.base64_decode(check_string(1, "from_base64", text)), "base64")
end

---@param text string
---@return string? bytes
---@return phub.error? err  `invalid_argument`
function crypto.from_base64url(text)
  return decoded(core.base64url_decode(check_string(1, "from_base64url", text), true), "base64url")
end

-- ---- Passwords

--- A salted scrypt hash, which includes its parameters. Blocks only the calling process.
---@param password string
---@return string
function crypto.hash_password(password)
  return record("crypto.hash_password", passwords.hash, check_string(1, "hash_password", password))
end

--- Blocks only the calling process.
---@param password string
---@param hash? string  of `hash_password`. nil gives false after the usual time, which hides that a user is unknown
---@return boolean?
---@return phub.error? err  `invalid_argument` for a malformed hash
function crypto.verify_password(password, hash)
  check_string(1, "verify_password", password)
  if hash ~= nil then check_string(2, "verify_password", hash) end
  local matches = passwords.verify(password, hash)
  if matches ~= nil then return matches end
  return nil, core.error("invalid_argument", "the second argument must be a hash, as hash_password returns it")
end

return crypto
