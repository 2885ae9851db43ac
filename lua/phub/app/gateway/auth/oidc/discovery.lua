-- Fetches a provider's key set, as OpenID Connect Discovery 1.0 describes.
local http = require "phub.app.http"
local is_loopback = require "phub.app.gateway.base.is_loopback"
local json = require "phub.json"

local discovery = {}

local TIMEOUT_MS, MAX_BYTES = 5000, 1 << 20

---@param url any
---@return boolean
function discovery.is_secure_url(url)
  if type(url) ~= "string" or url:find "[^%g]" or url:find "#" then return false end
  local scheme, host = url:lower():match "^(https?)://([^/?]+)"
  return host ~= nil and not host:find "@" and (scheme == "https" or is_loopback(host))
end

---@param url string  a secure one
---@return string
local function host_of(url) return (url:lower():match "//([^/?]+)":gsub(":%d*$", "")) end

--- Follows no redirects, which could lead to plain HTTP. Only the host that the operator has named may be link-local.
---@param url string
---@param options phub.gateway.provider_options
---@return table?
---@return string? problem
local function get_object(url, options)
  local is_configured = host_of(url) == host_of(options.jwks_url or options.discovery_url)
  local response, err = http.request {
    url = url, headers = { Accept = "application/json, application/jwk-set+json" }, timeout = TIMEOUT_MS,
    max_size = MAX_BYTES, ca = options.ca, link_local = is_configured,
  }
  if not response then return nil, tostring(err) end
  if response.status ~= 200 then return nil, ("%s has answered with the status %d"):format(url, response.status) end
  local value = json.decode(response.body)
  if not json.is_object(value) then return nil, url .. " has not answered with a JSON object" end
  return value
end

---@param options phub.gateway.provider_options
---@return string?
---@return string? problem
local function find_jwks_url(options)
  if options.jwks_url then return options.jwks_url end
  local metadata, problem = get_object(options.discovery_url, options)
  if not metadata then return nil, problem end
  if metadata.issuer ~= options.issuer then
    return nil, ("the provider calls itself %s, and the option issuer must be exactly that")
      :format(json.encode(metadata.issuer))
  end
  local url = metadata.jwks_uri
  local needs_https = options.discovery_url:lower():find "^https:"
  if not discovery.is_secure_url(url) or needs_https and not url:lower():find "^https:" then
    return nil, "the provider's jwks_uri is missing, or does not use HTTPS"
  end
  return url
end

---@param options phub.gateway.provider_options
---@return any[]? keys  JSON Web Keys (RFC 7517), unchecked
---@return string? problem
function discovery.fetch_keys(options)
  local url, problem = find_jwks_url(options)
  if not url then return nil, problem end
  local set
  set, problem = get_object(url, options)
  if not set then return nil, problem end
  if type(set.keys) ~= "table" or json.is_object(set.keys) then return nil, url .. " has no list of keys" end
  return set.keys
end

return discovery
