-- The console's HTTP server. It serves the page's files to everyone on this machine, and POST /api/NAME only with the token.
local Cluster = require "phub.command.console.cluster"
local command = require "phub.command"
local core = require "phub.core"
local json = require "phub.inspect.json"
local lines = require "phub.command.base.lines"
local names = require "phub.command.console.names"
local processes = require "phub.command.console.processes"
local reads = require "phub.command.console.reads"
local schema = require "phub.internal.schema"
local Server = require "phub.httpd.server"
local value = require "phub.command.base.value"

local server = {}

---@class phub.console.options
---@field port integer  0: a free one
---@field token? string  default: a random one
---@field link phub.console.link
---@field can_write boolean
---@field cluster? string  for confirmations; nil inside a node

---@class phub.console.request
---@field fields table<string, phub.schema.rule>  of the body; all are required, unless they have a default
---@field defaults? table<string, any>
---@field run fun(node: phub.console.node, given: table, cluster: phub.console.cluster): any, phub.error?

---@class phub.console.views  of the application layer. They ask a node that runs their `hub`, or `default_hub`
---@field default_hub? string
---@field reads table<string, phub.console.request>
---@field writes table<string, phub.console.request>  these need --write
---@field folder? string  with more files of the page
---@field script? string  the one of those that the page imports

---@type phub.console.views
local added = command.extension.console_views() or { reads = {}, writes = {} }

---@type table<string, phub.console.request>
local OWN = { script = { fields = {}, run = function() return added.script or false end } }

local PAGE = debug.getinfo(1, "S").source:match "^@?(.-)[^/]*$" .. "page/"
local PATHS = { ["/"] = PAGE .. "index.html", ["/dygraph.js"] = "/usr/share/javascript/dygraphs/dygraph.min.js" }
local CONTENT_TYPES = { html = "text/html; charset=utf-8", js = "text/javascript; charset=utf-8",
  css = "text/css; charset=utf-8", svg = "image/svg+xml" }
local POLICY = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " ..
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; " ..
  "trusted-types default"
local IS_LOOPBACK = { ["127.0.0.1"] = true, localhost = true, ["[::1]"] = true }
local TOKEN_BYTES, MAX_BODY, MAX_CONNECTIONS, IO_TIMEOUT_MS = 24, 16 << 20, 128, 30000

---@return phub.httpd.response
local function respond(status, content_type, body)
  return { status = status, body = body, headers = {
    ["Content-Type"] = content_type, ["Content-Security-Policy"] = POLICY, ["Cache-Control"] = "no-store",
    ["X-Content-Type-Options"] = "nosniff", ["Referrer-Policy"] = "same-origin",
    ["Cross-Origin-Resource-Policy"] = "same-origin", ["Cross-Origin-Opener-Policy"] = "same-origin",
  } }
end

---@return phub.httpd.response
local function refuse(status, code, message)
  return respond(status, "application/json", json.encode { error = { code = code, message = message } })
end

-- Any port is accepted, because an SSH tunnel may have another one. A repeated header is false, and so is refused.
---@param headers table<string, string|false>
---@return boolean
local function is_own_origin(headers)
  local host = (headers.host or ""):lower()
  if not IS_LOOPBACK[host:gsub(":%d+$", "")] then return false end
  return headers.origin == nil or headers.origin == "http://" .. host
end

---@param name? string
---@return file*?
local function open_added(name)
  if not name or not added.folder then return nil end
  return (io.open(added.folder .. name, "rb"))
end

---@param target string
---@return phub.httpd.response
local function serve_file(target)
  local name = target:match "^/([a-z_]+%.[a-z]+)$"
  local path = PATHS[target] or PAGE .. (name or "")
  local content_type = CONTENT_TYPES[path:match "%.(%a+)$"]
  local file <close> = content_type and (io.open(path, "rb") or open_added(name))
  if not file then return refuse(404, "not_found", "there is no such file") end
  return respond(200, content_type, file:read "a")
end

---@param body string
---@param request phub.console.request
---@return table?, string? problem
local function parse(body, request)
  local fields, defaults = request.fields, request.defaults or {}
  local given, problem = value.parse(body, "the request")
  if type(given) ~= "table" then return nil, problem or "an object expected" end
  for name in pairs(fields) do
    if given[name] == nil then given[name] = defaults[name] end
    if given[name] == nil then return nil, name .. ": missing" end
  end
  names.restore(given)
  local key, message = schema.check(given, fields)
  if key ~= nil then return nil, ("%s: %s"):format(key, message) end
  return given
end

---@param request phub.console.request
---@param is_added boolean
---@param given table
---@param cluster phub.console.cluster
---@return any, phub.error?
local function run(request, is_added, given, cluster)
  local node, err = cluster.link, nil ---@type phub.console.node?, phub.error?
  if is_added then node, err = cluster:node_with(assert(given.hub or added.default_hub)) end
  if not node then return nil, err end
  return request.run(node, given, cluster)
end

---@param err phub.error|phub.console.error
---@return string
local function describe(err)
  local is_explained = err.suspended or err.other_cluster
  if is_explained or err.reason == nil then return err.message end
  return ("%s: %s"):format(err.message, (err.code == "refused" and lines.value or core.text)(err.reason))
end

---@param err phub.error|phub.console.error
---@return phub.httpd.response
local function report(err)
  local fields = { code = err.code, message = describe(err), suspended = err.suspended, rolled_back = err.rolled_back,
    other_cluster = err.other_cluster }
  return respond(422, "application/json", json.encode { error = fields })
end

---@param options phub.console.options
---@param cluster phub.console.cluster
---@param name string
---@param body string
---@return phub.httpd.response
local function serve_api(options, cluster, name, body)
  local of_application = added.reads[name] or added.writes[name]
  local request = OWN[name] or reads[name] or processes[name] or of_application
  if not request then return refuse(404, "not_found", "there is no such request") end
  if added.writes[name] and not options.can_write then
    return refuse(403, "read_only", "this console is read-only: start it with --write")
  end
  local given, problem = parse(body, request)
  if not given then return refuse(400, "invalid_argument", problem) end
  local ok, result, err = pcall(run, request, request == of_application, given, cluster)
  if not ok then return refuse(500, "exit", tostring(result)) end
  if err then return report(err) end
  local answer = { result = names.escape(result), can_write = options.can_write, cluster = options.cluster }
  return respond(200, "application/json", json.encode(answer))
end

---@param options phub.console.options
---@return { port: integer, token: string, url: string, cluster: phub.console.cluster }?, phub.error?
function server.start(options)
  local token = options.token or core.hex_encode(core.random_bytes(TOKEN_BYTES))
  local cluster = Cluster.new(options.link)

  ---@param request phub.httpd.request
  local function handle(request)
    if not is_own_origin(request.headers) then return refuse(403, "forbidden", "the Host or the Origin is foreign") end
    local name = request.target:match "^/api/(.*)$"
    local method = name and "POST" or "GET"
    if request.method ~= method then return refuse(405, "method_not_allowed", method .. " expected") end
    if not name then return serve_file(request.target:match "^[^?]*") end
    if not core.equals_secret(request.headers.authorization or "", "Bearer " .. token) then
      return refuse(401, "unauthorized", "The token is missing or outdated. Open the address that phub has printed.")
    end
    return serve_api(options, cluster, name, request.body)
  end

  local config = {
    listen = "127.0.0.1:" .. options.port, max_body = MAX_BODY, max_connections = MAX_CONNECTIONS,
    io_timeout = IO_TIMEOUT_MS,
  }
  local started, err = Server.start(config, { handle = handle, refuse = refuse, count = function() end })
  if not started then return nil, err end
  local url = ("http://%s/#token=%s"):format(started.address, token)
  return { port = math.tointeger(started.address:match "%d+$"), token = token, url = url, cluster = cluster }
end

return server
