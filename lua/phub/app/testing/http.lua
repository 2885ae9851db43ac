-- Lets a function of the test answer the requests of phub.http. A node queues each request and halts the world, and the
-- test answers before time goes on. So the function runs in the test's own Lua state, and outlives the nodes.
local core = require "phub.core"
local json = require "phub.json"
local schema = require "phub.internal.schema"
local values = require "phub.testing.values"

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
---@field lines? string[]  a body that arrives line by line
---@field delay? number  ms until the node gets the response, or its first line
---@field line_delay? number  ms from one line to the next
---@field broken? boolean  the connection breaks after the body or the lines
---@field unsent? boolean  no response: the connection fails before anything is sent

-- ---- On a node

local TOO_LARGE = "the response is too large"

-- Lets the parts of the body arrive. Returns the code and the message of a failure.
local function receive(request, answer)
  local deadline, interruption = core.now() + request.timeout, request.interruption
  if request.completes_if_sent and not answer.is_unsent then interruption = nil end
  local stream = answer.response and answer.response.status // 100 == 2 and request.stream
  for i, part in ipairs(answer.parts) do
    local pause = i == 1 and answer.delay or answer.line_delay
    local left = i == 1 and request.timeout or math.max(0, deadline - core.now())
    local ms = math.min(pause, left, request.idle_timeout or math.huge)
    if interruption then interruption:sleep(ms) else core.sleep(ms) end
    if interruption and interruption.error then return "noconnection", "interrupted" end
    if ms < math.min(pause, left) then return "timeout", "no data within idle_timeout" end
    if pause > left then return "timeout", "no complete response in time" end
    if stream and not stream:write(part) then return "too_large", TOO_LARGE end
  end
  if answer.is_unsent then return "noconnection", "the test has refused the connection" end
  if not answer.response then return "noconnection", "the test has given no response" end
  if answer.is_broken then return "noconnection", "the test has broken the connection" end
  answer.response.body = stream and "" or table.concat(answer.parts)
  if #answer.response.body > request.max_size then return "too_large", TOO_LARGE end
end

--- Replaces the transport of phub.http, and gives the agent the functions that `http.answer` calls.
---@param agent table
---@param halt fun()
function http.intercept(agent, halt)
  local queue, transport = {}, {}

  function agent.next_request() return queue[1] and queue[1].request end

  function agent.respond(answer) table.remove(queue, 1).done:resolve(values.unpack(answer, _G)) end

  function transport.send(request)
    local done = core.future_new()
    queue[#queue + 1] = { done = done,
      request = { method = request.method, url = request.url, headers = request.headers, body = request.body } }
    halt()
    local answer = done:await(math.huge)
    local code, message = receive(request, answer)
    if code then return nil, code, message, answer.is_unsent end
    return answer.response
  end

  package.loaded["phub.app.http.transport"] = transport
end

-- ---- In the test

local function is_lines(lines)
  if type(lines) ~= "table" then return false end
  for key, line in pairs(lines) do
    if math.type(key) ~= "integer" or type(line) ~= "string" then return false end
  end
  return true
end

local RULES = {
  status = schema.integer(100, 599), headers = schema.table, json = function() end, delay = schema.ms,
  unsent = schema.boolean, broken = schema.boolean, line_delay = schema.ms,
  lines = function(lines) return not is_lines(lines) and "a list of strings" or nil end,
  body = function(body) return type(body) ~= "string" and "a string" or nil end,
}

local function complete(given)
  if not given then return { parts = { "" }, delay = 0 } end
  if type(given) ~= "table" then error("the function http must return a table or nil, got " .. type(given), 0) end
  local field, problem = schema.check(given, RULES)
  if field ~= nil then error(("the response of the function http: %s: %s"):format(field, problem), 0) end
  if given.lines and (given.body or given.json ~= nil) then
    error("the response of the function http: lines: give either lines, body or json", 0)
  end
  local response, parts = { status = given.status or 200, headers = {} }, { given.body or "" }
  for i, line in ipairs(given.lines or {}) do parts[i] = line .. "\n" end
  if given.json ~= nil then
    response.headers["content-type"], parts[1] = "application/json", assert(json.encode(given.json))
  end
  for name, value in pairs(given.headers or {}) do response.headers[name:lower()] = tostring(value) end
  return { response = not given.unsent and response, parts = parts, delay = given.delay or 0,
    line_delay = given.line_delay or 0, is_unsent = given.unsent, is_broken = given.broken }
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
    local answer = values.pack("response", complete(handler(request)))
    if is_running() then world:call(number, "respond", answer) end -- the handler may have killed the node
  end
end

return http
