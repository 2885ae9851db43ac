-- Runs the handler of a route in a process of its own, so that whatever the handler does fails only its request.
local admission = require "phub.app.gateway.limits.admission"
local async = require "phub.internal.async"
local Attempt = require "phub.app.gateway.route.attempt"
local causes = require "phub.internal.causes"
local core = require "phub.core"
local entry_points = require "phub.internal.entry_points"
local errors = require "phub.internal.error"
local failure = require "phub.app.gateway.base.failure"
local input = require "phub.app.gateway.http.input"
local load = require "phub.app.actor.load"
local new_guard = require "phub.app.gateway.route.guard"
local once = require "phub.app.once"
local response = require "phub.app.gateway.http.response"
local result = require "phub.app.gateway.route.result"
local Sender = require "phub.app.gateway.route.sender"
local senders = require "phub.internal.senders"
local turns = require "phub.app.gateway.limits.turns"

local handler = {}

---@class phub.gateway.route_request
---@field method string
---@field path string  as it was sent, without the query
---@field params table<string, string>  the decoded segments that the pattern names
---@field query table<string, string>  the first value of each parameter
---@field query_string string  as it was sent
---@field headers table<string, string>  by name in lower case; the values of a repeated header are joined
---@field address string  the IP address of the client, or of the proxy
---@field body string
---@field user? phub.gateway.user  the claims of a valid token
---@field backend boolean  true if the token is the secret

---@alias phub.gateway.handler fun(request: phub.gateway.route_request): phub.gateway.route_result

local LARGE_BODY = 16384
local LATE = failure.new(504, "timeout", "the route has not answered in time, and its outcome is unknown")

local function route_failed(cause)
  return failure.new(500, "route_failed", "the route has failed; the server's log has the reason", cause)
end

-- Errors that no call of an actor causes, and that would otherwise count as an unknown outcome.
local MISTAKES = { invalid_argument = true, invalid_option = true, cannot_wait = true }

-- Errors that the request has probably caused.
---@type table<string, fun(message: string): phub.gateway.failure>
local BAD_INPUT = {
  invalid_form = failure.bad_request,
  invalid_token = function(message) return failure.new(401, "unauthorized", message) end,
  -- The text may not be the sender's, so the answer quotes none of it.
  invalid_json = function(message) return failure.bad_request("invalid JSON: " .. message:gsub(" near .*", "")) end,
}

--- The gateway's own response for a path with a route. Unlike its others, it has no header for CORS.
---@param reply phub.gateway.response
---@return phub.gateway.response
function handler.without_cors(reply)
  local headers = {}
  for name, value in next, reply.headers do headers[name] = not name:find "^Access%-Control%-" and value or nil end
  return { status = reply.status, headers = headers, body = reply.body, failure = reply.failure }
end

---@param failed phub.gateway.failure
---@return phub.gateway.response
local function refuse(failed) return handler.without_cors(response.failure(failed)) end

---@param route phub.gateway.route
---@param what string
local function log(route, what) core.log("error", ("gateway: the route %s %s"):format(route.pattern, what)) end

-- ---- in the handler's process --------------------------------------------------------------------

---@param raised any
---@return { raised: any, traceback: string }
local function with_traceback(raised) return { raised = raised, traceback = core.traceback(2) } end

--- A call that did not run says nothing about the handler around it.
---@param err phub.error
---@param attempt phub.gateway.attempt
---@return phub.gateway.failure
local function failure_of_call(err, attempt)
  local failed = failure.of_call(err)
  if failed.status ~= 503 then return failed end
  if not attempt:may_write() then
    return failure.new(503, err.code, "something that the route needs is unavailable")
  end
  return failure.new(504, err.code, "the route has stopped halfway, and its earlier calls may have taken effect")
end

---@param route phub.gateway.route
---@param attempt phub.gateway.attempt
---@param raised any
---@param traceback string
---@return phub.gateway.failure
local function failure_of(route, attempt, raised, traceback)
  local code = errors.is(raised) and raised.code
  if BAD_INPUT[code] then return BAD_INPUT[code](raised.message) end
  local is_of_call = code and not MISTAKES[code] and not async.is_exit(raised)
  local failed = is_of_call and failure_of_call(raised, attempt) or route_failed(raised)
  if failed.status == 500 or failed.status == 504 then
    log(route, "has failed: " .. core.text(raised) .. "\n" .. causes.trim(traceback))
  end
  return failed
end

---@param route phub.gateway.route
---@param request phub.gateway.route_request
---@param attempt phub.gateway.attempt
---@param fn phub.gateway.handler
---@return phub.gateway.response
local function respond(route, request, attempt, fn)
  local account = attempt.lease.account
  if #request.body > LARGE_BODY then turns.spend(account) end -- the handler will probably decode the body
  local ok, returned = xpcall(fn, with_traceback, request)
  if not ok then
    local caught = returned --[[@as table]]
    return refuse(failure_of(route, attempt, async.unwrap(caught.raised, caught.traceback)))
  end
  local is_valid, reply = turns.run(account, pcall, result.response, returned, attempt.sender.cookies)
  if is_valid then return reply end
  log(route, "has returned no valid response: " .. core.text(reply))
  return refuse(route_failed(reply))
end

entry_points[respond] = function(route) return "route " .. route.pattern end

-- ---- in the request's process --------------------------------------------------------------------

---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@return phub.gateway.route_request
local function request_for(route, request, path)
  local params, headers = {}, request.headers
  for position, name in next, route.params do params[name] = path[position] end
  for name, values in next, request.repeated or {} do
    headers[name] = table.concat(values, name == "cookie" and "; " or ", ")
  end
  local sent_path, query_string = request.target:match "^([^?]*)%??(.*)$"
  return {
    method = request.method, path = sent_path, params = params, query = input.first_values(request.query),
    query_string = query_string, headers = headers, address = request.address, body = request.body,
    user = request.user, backend = request.is_backend == true,
  }
end

-- Ends the handler's process with its request, whatever has ended that request.
local Running = {}
function Running:__close()
  core.kill(self.pid, "kill")
  load.groups[self.pid] = nil
  async.scopes[self.pid] = nil
end

---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@param config phub.gateway.config
---@param fn phub.gateway.handler
---@return phub.gateway.response
local function run(route, request, path, config, fn)
  local timeout = request.timeout or config.timeout
  local lease, given, reply = request.lease, request_for(route, request, path), nil
  local origin = once.entered_origin()
  local sender <close> = Sender.new(request)
  local attempt = Attempt.new(lease, sender, config, timeout)
  local pid, ref = assert(core.spawn_monitor(function()
    local _ <close> = once.enter_origin("route", route.pattern, origin and origin.trace, new_guard(attempt))
    senders.assign(core.self(), sender)
    reply = respond(route, given, attempt, fn)
    if reply.status < 503 then admission.count_served(lease) end
  end))
  local _ <close> = setmetatable({ pid = pid }, Running)
  load.groups[pid] = lease.flow
  async.scopes[pid] = attempt
  local ended = core.receive(function(message) return type(message) == "table" and message[2] == ref end, timeout)
  if reply then return reply end
  log(route, ended and "has exited: " .. core.text(ended[4]) or ("has not answered within %.0f ms"):format(timeout))
  return refuse(ended and route_failed(ended[4]) or LATE)
end

--- Strangers, who are neither users nor backends, share the route's account.
---@param route phub.gateway.route
---@param sender { user?: table, is_backend?: boolean }
---@param config phub.gateway.config
---@return phub.gateway.lease
function handler.lease_for(route, sender, config)
  return config.budgets:lease(sender.user and sender.user.sub or not sender.is_backend and route or nil)
end

--- Answers a request whose sender is known.
---@param route phub.gateway.route
---@param request phub.gateway.request
---@param path string[]
---@param config phub.gateway.config
---@param fn? phub.gateway.handler  runs instead of the route's handler
---@param waits_until? number  in an overload
---@return phub.gateway.response
function handler.serve(route, request, path, config, fn, waits_until)
  request.lease = handler.lease_for(route, request, config)
  request.lease.waits_until = waits_until
  local denial = admission.admit(request.lease, config, request.body, route)
  return denial and refuse(denial) or run(route, request, path, config, fn or route.handler)
end

return handler
