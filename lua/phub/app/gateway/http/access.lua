-- Who sends a request. The checks return the response that denies the request, or nil.
local core = require "phub.app.core"
local is_loopback = require "phub.app.gateway.base.is_loopback"
local jwt = require "phub.app.gateway.auth.jwt"
local response = require "phub.app.gateway.http.response"
local token = require "phub.app.gateway.auth.token"

local access = { is_loopback = is_loopback }

local MIN_TIME_SHARE = 0.1 -- of the timeout, which the wait for a provider's keys leaves to the request
local MIN_WAIT_MS = 10 -- a shorter one is not deducted
local SINGLE_HEADERS = { "authorization", "phub-user", "idempotency-key", "phub-key-lifetime", "host", "origin" }
local NEEDS_SECRET = "without a secret the gateway is for development, and this request %s. To serve others, " ..
  "start the node with PHUB_GATEWAY_SECRET set to the output of `openssl rand -hex 32`"
local IN_DEVELOPMENT = "this gateway runs with --dev, and this request %s. To serve others, start the node without it"

local now = core.now

local last_valid_host ---@type string?

--- The header Origin in lower case, if a page can have it. The libraries of devices send other texts, such as
--- "localhost", their home page, or the socket's own address.
---@param request phub.gateway.request
---@return string?
function access.page_origin(request)
  local origin = (request.headers.origin or ""):lower()
  local scheme = origin:match "^(%a[%w+.-]*)://[^/]*$"
  local has_scheme_of_page = scheme ~= nil and scheme ~= "ws" and scheme ~= "wss"
  if has_scheme_of_page or origin == "null" then return origin end
end

-- A page of another site can send requests to localhost, or have its own name resolve to 127.0.0.1. A proxy would make
-- the whole internet local. nginx adds no header by default, but it sends HTTP/1.0 and runs as a user of its own.
---@param request phub.gateway.request
---@return string?  why the request may not be the developer's
local function sign_of_stranger(request)
  local headers = request.headers
  for name in pairs(headers) do
    if name == "forwarded" or name == "via" or name == "x-real-ip" or name:find "^x%-forwarded%-" then
      return "has the headers of a proxy"
    end
  end
  if request.version == "HTTP/1.0" then return "uses HTTP/1.0, as proxies do" end
  local origin = headers.origin and access.page_origin(request)
  if origin and not is_loopback(origin:match "^https?://(.*)$" or "") then
    return "comes from another site"
  end
  if not is_loopback(headers.host or "") then return "is not for localhost" end
  if not request.is_from_own_user then return "cannot be traced to the node's OS user or to root" end
end

--- Applies to every request, including those that need no token.
---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response?
function access.screen(request, config)
  if request.repeated then
    for _, name in ipairs(SINGLE_HEADERS) do
      if request.repeated[name] then return response.bad_request(("the header %s is repeated"):format(name)) end
    end
  end
  local host = request.headers.host
  if not host then
    if request.version ~= "HTTP/1.0" then return response.bad_request "the header Host is missing" end
  elseif host ~= last_valid_host then
    if host:find "[%c /?#@\\]" then return response.bad_request "Host: HOST or HOST:PORT expected" end
    last_valid_host = host
  end
  local sign = config.is_local and sign_of_stranger(request)
  return sign and response.forbidden((config.is_dev and IN_DEVELOPMENT or NEEDS_SECRET):format(sign)) or nil
end

--- Sets `request.user`, which stays nil for a backend. May wait for the keys of a trusted provider.
---@param request phub.gateway.request
---@param config phub.gateway.config
---@param url_token? string  a user's token from the query
---@return phub.gateway.response?
function access.authenticate(request, config, url_token)
  local named = request.headers["phub-user"]
  if not config.secrets then
    if named and not jwt.is_subject(named) then return response.bad_request "Phub-User: 1 to 100 bytes expected" end
    request.user = named and { sub = named } or nil
    return nil
  end
  local bearer = core.bearer_token(request.headers.authorization or "")
  local text, is_backend, problem, is_temporary = bearer or url_token, false, nil, nil
  if not text then return response.error(401, "unauthorized", "the header Authorization: Bearer TOKEN is required") end
  for i = 1, #config.secrets do is_backend = is_backend or core.equals_secret(bearer or "", config.secrets[i]) end
  if not is_backend then
    local began = now()
    local least = MIN_TIME_SHARE * config.timeout
    request.user, problem, is_temporary = token.verify(text, config, core.wall() / 1000, config.timeout - least)
    local spent = now() - began
    if spent >= MIN_WAIT_MS then request.timeout = math.max(config.timeout - spent, least) end
  end
  if problem then return is_temporary and response.busy(problem) or response.error(401, "unauthorized", problem) end
  if named then return response.bad_request "Phub-User works only without a secret; send the user's token" end
end

return access
