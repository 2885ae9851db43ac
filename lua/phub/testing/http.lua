-- Lets a function of the test answer the requests of phub.http. A node queues each request and halts the world, and the
-- test answers before time goes on. So the function runs in the test's own Lua state, and outlives the nodes.
local core = require "phub.core"
local json = require "phub.json"
local schema = require "phub.internal.schema"

local http = {}

---@class phub.testing.request
---@field method string
---@field url string
---@field headers table<string, string>  with names in lower case
---@field body? string
---@field json? any  the decoded body, if it is JSON

---@class phub.testing.response
---@field status? integer  default 200
---@field headers? table<string, string>
---@field body? string
---@field json? any  is encoded as the body
---@field delay? number  ms until the node gets the response
---@field unsent? boolean  no response: the connection fails before anything is sent

-- ---- On a node

--- Replaces the transport of phub.http, and gives the agent the functions that `http.answer` calls.
---@param agent table
---@param halt fun()
function http.intercept(agent, halt)
  local queue, transport = {}, {}

  function agent.next_request() return queue[1] and queue[1].request end

  function agent.respond(response, delay) table.remove(queue, 1).done:resolve { response, delay } end

  function transport.send(request)
    local done = core.future_new()
    queue[#queue + 1] = { done = done,
      request = { method = request.method, url = request.url, headers = request.headers, body = request.body } }
    halt()
    local response, delay = table.unpack((done:await(math.huge)))
    core.sleep(math.min(delay, request.timeout))
    local is_unsent = response and response.unsent
    if delay > request.timeout then return nil, "timeout", "no complete response in time", is_unsent end
    if is_unsent then return nil, "noconnection", "the test has refused the connection", true end
    if not response then return nil, "noconnection", "the test has given no response" end
    if #response.body > request.max_size then return nil, "too_large", "the response is too large" end
    return response
  end

  package.loaded["phub.http.transport"] = transport
end

-- ---- In the test

local RULES = {
  status = schema.integer(100, 599), headers = schema.table, json = function() end, delay = schema.ms,
  unsent = schema.boolean,
  body = function(body) return type(body) ~= "string" and "a string" or nil end,
}

local function complete(given)
  if not given then return false, 0 end
  if type(given) ~= "table" then error("the function http must return a table or nil, got " .. type(given), 0) end
  local field, problem = schema.check(given, RULES)
  if field ~= nil then error(("the response of the function http: %s: %s"):format(field, problem), 0) end
  local response = { status = given.status or 200, headers = {}, body = given.body or "",
    unsent = given.unsent or nil }
  if given.json ~= nil then
    response.headers["content-type"], response.body = "application/json", assert(json.encode(given.json))
  end
  for name, value in pairs(given.headers or {}) do response.headers[name:lower()] = tostring(value) end
  return response, given.delay or 0
end

--- Answers the requests that wait on a node.
---@param world table
---@param number integer
---@param handler fun(request: phub.testing.request): phub.testing.response?
function http.answer(world, number, handler)
  local function is_running()
    local is_up, is_paused = world:is_up(number)
    return is_up and not is_paused
  end
  while is_running() do
    local request = world:call(number, "next_request")
    if not request then return end
    request.json = request.body and json.decode(request.body)
    local response, delay = complete(handler(request))
    if is_running() then world:call(number, "respond", response, delay) end -- the handler may have killed the node
  end
end

return http
