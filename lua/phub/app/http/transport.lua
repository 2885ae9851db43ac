-- Makes one attempt at a request, and follows its redirects. phub.testing replaces this module.
--
-- libcurl could follow them, but before 8.13 it would repeat a DELETE or a PUT at the address of a 303.
local allowed_hosts = require "phub.app.http.allowed_hosts"
local core = require "phub.core"
local exchange = require "phub.app.http.exchange"

local transport = {}

local MAX_REDIRECT_BODY = 1 << 20
local NOT_MODIFIED = 304 -- is no redirect, even with a Location
local DEFAULT_PORTS = { http = 80, https = 443 }

-- Any other header may be a credential, as X-Api-Key is, so it goes only to the origin of the request.
local FOR_ANY_ORIGIN = {}
for name in ([[
  accept accept-charset accept-encoding accept-language cache-control user-agent idempotency-key traceparent tracestate
  content-digest content-disposition content-encoding content-language content-md5 content-range content-type
  range if-match if-modified-since if-none-match if-range if-unmodified-since
]]):gmatch "%S+" do
  FOR_ANY_ORIGIN[name] = true
end

-- The scheme, host and port as one text, and the credentials with their "@". nil unless the URL is one of HTTP.
local function origin_of(url)
  local scheme, authority = url:match "^(%a+)://([^/?#]+)"
  local default_port = scheme and DEFAULT_PORTS[scheme:lower()]
  if not default_port then return nil end
  local credentials = authority:match "^.*@" or ""
  local address = authority:sub(#credentials + 1)
  local port = tonumber(address:match ":(%d+)$" or default_port)
  return ("%s://%s:%s"):format(scheme, address:gsub(":%d*$", ""), port):lower(), credentials
end

-- libcurl resolves a relative location, unless it has spaces. Browsers accept those.
local function absolute(base, location)
  location = location:gsub(" ", "%%20")
  if location:find "^%a[%w+.-]*:" then return location end
  local scheme, authority, path = base:match "^(%a+:)(//[^/?#]*)([^?#]*)"
  if location:find "^//" then return scheme .. location end
  local folder = location:find "^/" and "" or location:find "^[?#]" and path or path:match "^.*/" or "/"
  return scheme .. authority .. folder .. location
end

-- RFC 9110, section 15.4.
local function becomes_get(method, status)
  return status == 303 and method ~= "HEAD" or (status == 301 or status == 302) and method == "POST"
end

-- Points `outgoing` at the location of a redirect. False if that is no HTTP URL.
local function redirect(outgoing, request, status, location)
  local origin, credentials = origin_of(location)
  if not origin then return false end
  local first_origin, first_credentials = origin_of(request.url)
  if origin == first_origin and credentials == "" then
    local scheme, rest = location:match "^(.-//)(.*)$"
    location = scheme .. first_credentials .. rest
  end
  if becomes_get(outgoing.method, status) then outgoing.method, outgoing.body = "GET", nil end
  outgoing.url, outgoing.headers = location, {}
  for name, value in next, request.headers do
    local is_private = origin ~= first_origin and not FOR_ANY_ORIGIN[name]
    local describes_dropped_body = request.body and not outgoing.body and name:find "^content%-"
    if not is_private and not describes_dropped_body then outgoing.headers[name] = value end
  end
  return true
end

---@return phub.http.outcome
local function run(outgoing)
  local refusal = allowed_hosts.refusal(outgoing.url)
  if refusal then return { code = "noconnection", message = refusal, is_unsent = true } end
  return exchange.run(outgoing)
end

---@param request phub.http.prepared
---@param is_fresh? boolean  avoids the connections that are kept
---@return phub.http.response?
---@return string? code
---@return string? message
---@return boolean? is_unsent  the server has received nothing
function transport.send(request, is_fresh)
  local outgoing = { url = request.url, method = request.method, headers = request.headers, body = request.body,
    max_size = math.max(request.max_size, request.redirects > 0 and MAX_REDIRECT_BODY or 0), ca = request.ca,
    deadline = core.now() + request.timeout, is_fresh = is_fresh, stream = request.stream,
    interruption = request.interruption, completes_if_sent = request.completes_if_sent,
    idle_timeout = request.idle_timeout, is_direct = request.is_direct, allows_link_local = request.allows_link_local }
  for hop = 0, request.redirects do
    local outcome = run(outgoing)
    local response = outcome.response
    if outcome.code == "bad_certificate" and not request.ca and os.getenv "SSL_CERT_FILE" then
      outcome.message = ("%s (SSL_CERT_FILE is %s)"):format(outcome.message, os.getenv "SSL_CERT_FILE")
    end
    if not response and hop > 0 then return nil, outcome.code, "after a redirect: " .. outcome.message end
    if not response then return nil, outcome.code, outcome.message, outcome.is_unsent end
    if request.redirects == 0 or not outcome.location or response.status == NOT_MODIFIED then
      if #response.body > request.max_size then return nil, "too_large", "the response is too large" end
      return response
    end
    if request.completes_if_sent then outgoing.interruption = nil end
    if not redirect(outgoing, request, response.status, absolute(outgoing.url, outcome.location)) then
      return nil, "bad_response", "the location of a redirect is no HTTP URL"
    end
  end
  return nil, "bad_response", "too many redirects"
end

return transport
