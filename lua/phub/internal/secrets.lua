-- Which environment variables hold secrets of this node. Programs of phub.os_process do not inherit them.
local core = require "phub.core"

local secrets = {}

local ALWAYS = { PHUB_COOKIE = true, PHUB_STATUS_TOKEN = true, PHUB_GATEWAY_SECRET = true }
local SECRET_NAMES = { "COOKIE", "TOKEN", "SECRET", "PASS", "KEY" }
local UNIQUE_BYTES = 16 -- a shorter cookie, such as "test", may equal an unrelated variable by chance

local known = {} ---@type table<string, true>

--- Remembers the cookies and the status token of a node, from whichever variable they came.
---@param options phub.node.options  complete
function secrets.remember(options)
  local cookie = options.cookie
  for _, value in ipairs(type(cookie) == "table" and cookie or { cookie }) do known[value] = true end
  local token = options.status and options.status.token
  if token then known[token] = true end
end

---@param value string
function secrets.remember_value(value) known[value] = true end

--- True for any text that contains a connection string with a password.
---@param text string
---@return boolean
function secrets.has_password(text) return (text:find "password%s*=" or text:find "://[^/]*:.*@") ~= nil end

--- Remembers the password of a database: in its connection string, or in PGPASSWORD.
---@param target string
function secrets.remember_database(target)
  if secrets.has_password(target) then known[target] = true end
  local password = os.getenv "PGPASSWORD"
  if password then known[password] = true end
end

---@param name string
---@return boolean
local function has_secret_name(name)
  for _, word in ipairs(SECRET_NAMES) do
    if name:upper():find(word, 1, true) then return true end
  end
  return false
end

---@param name string
---@param value string
---@return boolean
local function is_secret(name, value)
  if ALWAYS[name:gsub("_%d$", "")] or name == "PHUB_TLS_KEY" and value:find "PRIVATE KEY" then return true end
  return known[value] ~= nil and (#value >= UNIQUE_BYTES or has_secret_name(name))
end

--- The variables of this OS process that hold secrets. Names of files are no secrets.
---@return table<string, string>
function secrets.variables()
  local found = {}
  for _, entry in ipairs(core.environment()) do
    local name, value = entry:match "^([^=]+)=(.*)$"
    if name and is_secret(name, value) then found[name] = value end
  end
  return found
end

return secrets
