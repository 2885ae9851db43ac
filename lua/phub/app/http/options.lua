-- Checks and completes the options of a request. No message quotes a value, which may be a secret.
local core = require "phub.core"
local json = require "phub.json"
local limits = require "phub.app.limits"
local schema = require "phub.internal.schema"

local options = {}

---@class phub.http.options
---@field url string  http:// or https://
---@field method? string  default POST with a body, and otherwise GET
---@field headers? table<string, string|number>
---@field body? string
---@field json? any  is encoded as the body
---@field timeout? number  ms for each attempt, default 30000
---@field idle_timeout? number  ms for which an attempt may send and receive nothing
---@field proxy? false  ignores the proxy that the environment names
---@field link_local? boolean  allows link-local addresses, such as that of a cloud's metadata service
---@field retry_for? number  ms during which failed connections, timeouts, 429 and 5xx are repeated; default 0
---@field max_size? integer  bytes of the response's body, default 8 MiB
---@field redirects? integer  how many to follow, default 0
---@field ca? string  a PEM file with the certificates to trust, instead of the system's
---@field step? string  a replay recognises the request by this name alone, so its URL and body may vary
---@field on_line? fun(line: string)  gets each line of the body of a 2xx response as it arrives
---@field limit? phub.limit  each attempt waits for a permit of it
---@field cancellable? boolean  the cancel of its task interrupts the request while it has sent nothing

---@class phub.http.prepared
---@field name string  the method and the host, which is all that messages and journals show
---@field url string
---@field method string
---@field headers table<string, string>  with names in lower case
---@field body? string
---@field timeout number
---@field idle_timeout? number
---@field is_direct boolean  uses no proxy
---@field allows_link_local? boolean
---@field retry_for number
---@field max_size integer
---@field redirects integer
---@field ca? string
---@field step? string
---@field on_line? fun(line: string)
---@field has_max_size boolean  the program has given that option
---@field stream? phub.http.stream  the sender makes one for on_line
---@field is_transient? fun(response?: phub.http.response, code?: string, is_unsent?: boolean): boolean?  what is repeated
---@field limit? phub.limit
---@field cancellable? boolean
---@field admission? phub.once.admission  if the request has an entry in a journal
---@field interruption? phub.interruption  of the current attempt
---@field completes_if_sent? boolean  the interruption ends only an attempt that has sent nothing

local TIMEOUT_MS, MAX_SIZE, MAX_URL, MAX_METHOD, MAX_NAME = 30000, 8 << 20, 64 << 10, 32, 255
local TOKEN = "^[A-Za-z0-9!#$%%&'*+.^_`|~-]+$"
local NEEDS_BODY = { POST = true, PUT = true, PATCH = true }

local function is_token(value) return type(value) == "string" and value:find(TOKEN) ~= nil end

-- The host as it is written. Journals hold this text, so it must not be libcurl's, which rewrites addresses in ways
-- that depend on its version. allowed_hosts.lua asks libcurl.
local function host_of(url)
  if type(url) ~= "string" or #url > MAX_URL or url:find "[\0- \127]" then return nil end
  local authority = (url:lower():match "^https?://([^/?#]+)" or ""):gsub("^[^@\\]*@", ""):gsub(":[0-9]*$", "")
  return authority:match "^[a-z0-9._\128-\255-]+$" or authority:match "^%[[^%]@]+%]$"
end

local RULES = {
  url = function(url) return not host_of(url) and "an http:// or https:// URL without spaces or line breaks" end,
  method = function(method) return not (is_token(method) and #method <= MAX_METHOD) and "a word such as POST" end,
  headers = schema.table,
  body = function(body) return type(body) ~= "string" and "a string, or else the option json," end,
  json = function() end,
  timeout = schema.ms,
  idle_timeout = function(ms) return not (type(ms) == "number" and ms > 0) and "milliseconds above 0" end,
  proxy = function(proxy) return proxy ~= false and "only the environment names a proxy: false" end,
  link_local = schema.boolean,
  retry_for = schema.ms,
  max_size = schema.integer(0),
  redirects = schema.integer(0, 50),
  ca = function(path) return (type(path) ~= "string" or path:find "\0") and "the path of a PEM file" end,
  limit = limits.rule,
  cancellable = schema.boolean,
  step = schema.string(MAX_NAME),
  on_line = schema.callable,
}

local function refuse(key, message) return core.refuse("invalid_option", tostring(key), message) end

local function read_headers(given)
  local headers = {}
  for name, value in next, given do
    if not is_token(name) then return refuse("headers", 'names as keys expected, as in { Accept = "text/plain" }') end
    if type(value) ~= "string" and type(value) ~= "number" or tostring(value):find "[\0-\8\10-\31\127]" then
      return refuse("headers", name .. ": text without line breaks or control characters expected")
    end
    if headers[name:lower()] then return refuse("headers", name .. " is given twice") end
    headers[name:lower()] = tostring(value)
  end
  headers["content-length"] = nil -- libcurl sets it; a wrong one would corrupt the next request on the connection
  headers["user-agent"] = headers["user-agent"] or ("phub/" .. core.version)
  return headers
end

---@param given phub.http.options
---@return phub.http.prepared?
---@return phub.error?
function options.prepare(given)
  if given.url == nil then return refuse("url", "missing") end
  for key, value in next, given do
    if not RULES[key] then return refuse(key, "there is no such option") end
    local wanted = RULES[key](value)
    if wanted then return refuse(key, wanted .. " expected") end
  end
  local body, headers, err = given.body, read_headers(given.headers or {})
  if not headers then return nil, err end
  if given.json ~= nil then
    if body then return refuse("json", "give either body or json") end
    body, err = json.encode(given.json)
    if not body then return nil, err end
    headers["content-type"] = headers["content-type"] or "application/json"
  end
  local method = (given.method or body and "POST" or "GET"):upper()
  return {
    name = (method .. " " .. host_of(given.url)):sub(1, MAX_NAME), url = given.url, method = method, headers = headers,
    body = body or NEEDS_BODY[method] and "" or nil, timeout = given.timeout or TIMEOUT_MS,
    retry_for = given.retry_for or 0, max_size = given.max_size or MAX_SIZE, redirects = given.redirects or 0,
    ca = given.ca, step = given.step, on_line = given.on_line, has_max_size = given.max_size ~= nil,
    idle_timeout = given.idle_timeout, is_direct = given.proxy == false, allows_link_local = given.link_local,
    limit = given.limit, cancellable = given.cancellable,
  }
end

return options
