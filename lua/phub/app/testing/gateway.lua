-- `node:request`: a request takes the gateway's way from the router on, without a socket.
local async = require "phub.internal.async"
local core = require "phub.core"
local json = require "phub.json"
local leaving = require "phub.internal.leaving"
local schema = require "phub.internal.schema"

local gateway = {}

---@class phub.testing.gateway_request
---@field path string  with the query
---@field method? string  default: POST if there is a body, otherwise GET
---@field headers? table<string, string>
---@field body? string
---@field json? any  is encoded as the body
---@field form? table<string, string|number|string[]>  is encoded as the body
---@field user? string|table  a `sub` or claims, for which a token is sent
---@field backend? boolean  sends the secret
---@field address? string  default "127.0.0.1"

---@class phub.testing.gateway_response
---@field status integer
---@field headers table<string, string>  with names in lower case; the values of a repeated header are joined
---@field body string
---@field json? any  the decoded body, if it is JSON

local SECRET = "the secret of gateways in phub.testing" -- unless the environment has one
local TOKEN_SECONDS = 3600
local HANDSHAKE = { -- completes a request with Upgrade: websocket
  connection = "Upgrade", ["sec-websocket-version"] = "13", ["sec-websocket-key"] = ("A"):rep(22) .. "==",
}

local function is_string(value) return type(value) ~= "string" and "a string" or nil end

local RULES = {
  path = is_string, method = is_string, headers = schema.table, body = is_string, json = function() end,
  form = schema.table, user = schema.either(is_string, schema.table), backend = schema.boolean, address = is_string,
}

-- ---- In the test

---@param request table
---@return string? problem
function gateway.check(request)
  local field, problem = schema.check(request, RULES)
  if field ~= nil then return ("%s: %s"):format(field, problem) end
  if not (request.path or ""):find "^/" then return "path: a text that begins with / expected" end
  local bodies = (request.body and 1 or 0) + (request.json ~= nil and 1 or 0) + (request.form and 1 or 0)
  if bodies > 1 then return "only one of body, json and form expected" end
  if request.user and request.backend then return "only one of user and backend expected" end
end

-- ---- On a node

local config ---@type phub.gateway.config?

---@return phub.gateway.config
local function configure()
  local settings = require "phub.app.gateway.settings"
  settings.default_secret = SECRET
  local made, err = settings.configure {}
  if not made then error(assert(err).message, 0) end
  made.budgets.transport = { max_connections = made.max_connections, unsent = function() return 0 end }
  local one_way = require "phub.app.gateway.limits.one_way"
  leaving.register("gateways", function() one_way.await(made, core.now() + made.timeout) end)
  return made
end

---@param value any
---@return string
local function escape(value)
  return (tostring(value):gsub("[^0-9A-Za-z_.-]", function(byte) return ("%%%02X"):format(byte:byte()) end))
end

---@param given phub.testing.gateway_request
---@return string? body, string? content_type
local function body_of(given)
  if given.json ~= nil then return assert(json.encode(given.json)), "application/json" end
  if not given.form then return given.body end
  local fields = {}
  for name, values in pairs(given.form) do
    for _, value in ipairs(type(values) == "table" and values or { values }) do
      fields[#fields + 1] = escape(name) .. "=" .. escape(value)
    end
  end
  return table.concat(fields, "&"), "application/x-www-form-urlencoded"
end

---@param given phub.testing.gateway_request
---@param secret string
---@return string?
local function authorization_of(given, secret)
  local user = given.user
  if not user then return given.backend and "Bearer " .. secret or nil end
  local claims = { exp = core.wall() // 1000 + TOKEN_SECONDS }
  for name, value in pairs(type(user) == "table" and user or { sub = user }) do claims[name] = value end
  return "Bearer " .. assert(require "phub.app.gateway".token(claims, secret))
end

---@param reply phub.gateway.response
---@return phub.testing.gateway_response
local function response_of(reply)
  local headers = {}
  for name, value in pairs(reply.headers) do
    headers[name:lower()] = type(value) == "table" and table.concat(value, ", ") or value
  end
  local is_json = (headers["content-type"] or ""):find "^application/json"
  return { status = reply.status, headers = headers, body = reply.body, json = is_json and json.decode(reply.body) }
end

gateway.escape, gateway.response_of = escape, response_of

---@param given phub.testing.gateway_request
---@return phub.gateway.response
---@return phub.gateway.lease?  of the request
function gateway.route(given)
  config = config or configure()
  local body, content_type = body_of(given)
  local headers = {
    host = "localhost", ["content-type"] = content_type, authorization = authorization_of(given, config.secrets[1]),
  }
  for name, value in pairs(given.headers or {}) do headers[name:lower()] = tostring(value) end
  if headers.upgrade == "websocket" then
    for name, value in pairs(HANDSHAKE) do headers[name] = headers[name] or value end
  end
  local request = {
    method = (given.method or body and "POST" or "GET"):upper(), target = given.path, version = "HTTP/1.1",
    headers = headers, body = body or "", address = given.address or "127.0.0.1", type_label = "", method_label = "",
  }
  local router = require "phub.app.gateway.router"
  -- In a process of its own, which the gateway's watchdog may kill.
  local reply, err = async.start("a request", function() return router(request, config) end):await()
  if request.overdue then reply = require "phub.app.gateway.http.response".failure(request.overdue) end
  return reply or error(async.unwrap(err, ""), 0), request.lease
end

---@param given phub.testing.gateway_request
---@return phub.testing.gateway_response
function gateway.answer(given)
  local reply, lease = gateway.route(given)
  if lease then lease:close() end
  if reply.stream or reply.file then error("node:request serves neither streams nor files", 0) end
  return response_of(reply)
end

return gateway
