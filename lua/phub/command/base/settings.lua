-- What nodes prove to each other. It never stands on a command line, which all users of a machine can read.
local encoding = require "phub.internal.encoding"
local secret_variables = require "phub.internal.secret_variables"

local settings = {}

local function trim(text) return text:match "^[ \t\r\n]*(.*[^ \t\r\n])" or "" end

--- The value of an environment variable without surrounding white space; nil if it is unset or empty.
---@param name string
---@return string?
function settings.variable(name)
  local text = trim(os.getenv(name) or "")
  return text ~= "" and text or nil
end

local function read_cookie()
  local values, problem = secret_variables.read "PHUB_COOKIE"
  if not values then return nil, problem end
  local cookies = {}
  for _, value in ipairs(values) do
    local text = value.path and value.text:gsub("\r?\n$", "") or value.text
    local cookie = trim(encoding.decode(text)) -- without what an editor has added
    if cookie == "" then return nil, value.source .. " is empty" end
    table.insert(cookies, cookie)
  end
  return cookies[2] and cookies or cookies[1]
end

-- Empty variables are refused rather than ignored: a missing secret must not turn encryption off.
local function read_certificates()
  for _, name in ipairs { "PHUB_TLS_CERT", "PHUB_TLS_KEY", "PHUB_TLS_CA" } do
    if os.getenv(name) == "" then return nil, name .. " is empty" end
  end
  local cert, key, ca = os.getenv "PHUB_TLS_CERT", os.getenv "PHUB_TLS_KEY", os.getenv "PHUB_TLS_CA"
  if not (cert or key or ca) then return end
  if not (cert and key and ca) then return nil, "PHUB_TLS_CERT, PHUB_TLS_KEY and PHUB_TLS_CA belong together" end
  return { cert = cert, key = key, ca = ca }
end

---@return phub.node.tls|false|nil
---@return string? problem
local function read_tls()
  local certificates, problem = read_certificates()
  local switch = settings.variable "PHUB_TLS"
  if problem or not switch then return certificates, problem end
  if switch ~= "false" then return nil, "PHUB_TLS must be false, or unset for encrypted links between hosts" end
  if certificates then return nil, "PHUB_TLS=false contradicts PHUB_TLS_CERT; unset one of them" end
  return false
end

--- The cookie, the files for TLS and the token of the status address, as phub.node.start takes them.
---@return { cookie?: string|string[], tls?: phub.node.tls|false, status_token?: string }?
---@return string? problem
function settings.read()
  local cookie, problem = read_cookie()
  if problem then return nil, problem end
  local tls
  tls, problem = read_tls()
  if problem then return nil, problem end
  return { cookie = cookie, tls = tls, status_token = settings.variable "PHUB_STATUS_TOKEN" }
end

return settings
