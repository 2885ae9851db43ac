-- Joins the gateway to an HTTP server: its router, its responses to failures, and its budgets.
local metrics = require "phub.app.gateway.base.metrics"
local response = require "phub.app.gateway.http.response"
local router = require "phub.app.gateway.router"
local Server = require "phub.httpd.server"

local WATCH_BYTES = 2400 -- doc/dev/bench.md

---@class phub.gateway.request : phub.httpd.request, phub.gateway.caller  the router sets `user` and `lease`
---@field query table<string, string[]>  set by the router
---@field timeout? number  what is left of the gateway's, after a wait for a provider's keys
---@field is_backend? boolean  set for a route, where a request without a user may also be a stranger's
---@field type_label string  for metrics: a declared type, or ""
---@field method_label string  for metrics: a public method, the name of an endpoint, a route's pattern, or ""

local service = {}

--- No connection is accepted before the caller waits.
---@param config phub.gateway.config
---@return phub.httpd.server?, phub.error?
function service.start(config)
  local server, err = Server.start(config --[[@as phub.httpd.config]],
    { handle = router, refuse = response.error, refuse_overdue = response.failure, count = metrics.count })
  if not server then return nil, err end
  local capacity = server.capacity
  config.budgets.transport = { max_connections = capacity.limit, capacity = capacity, unsent = server:unsent_counter() }
  return server
end

--- About how many bytes a server's connections take, with their requests and unsent messages.
---@param server phub.httpd.server
---@param budgets phub.gateway.budgets
---@return integer
function service.memory(server, budgets)
  if server.state == "closed" then return 0 end
  return server:memory() + budgets.watches * WATCH_BYTES + budgets.call_bytes + budgets.unsent_bytes
end

return service
