-- Turns one HTTP request into one call: GET /KIND/NAME, or POST /KIND/NAME/OPERATION?ARGUMENTS.
local phub = require "phub"
local read_line = require "read_line"
local shop = require "shop"

local http = {}

local function name(text) return #text <= 100 and text:match "^[%w_.-]+$" or nil end

local function count(text) return #text <= 9 and text:find "^[1-9]%d*$" and tonumber(text) or nil end

-- The operations that clients may ask for, with a parser for each argument.
local OPERATIONS = {
  wallet = { deposit = { amount = count } },
  stock = { add = { quantity = count } },
  order = { place = { customer = name, item = name, quantity = count }, pay = {} },
}

local STATUS_OF_ERROR = { key_reused = "422 Unprocessable Content", invalid_option = "400 Bad Request" }

local function parse(op, parsers, query)
  local given, request = {}, { op = op }
  for key, text in query:gmatch "([^&=]+)=([^&]*)" do given[key] = text end
  for key, parser in pairs(parsers) do
    request[key] = parser(given[key] or "")
    if not request[key] then return nil, key .. " is missing or invalid" end
  end
  return request
end

local function show(reply)
  local lines = {}
  for key, value in pairs(reply) do lines[#lines + 1] = ("%s=%s"):format(key, value) end
  table.sort(lines)
  return table.concat(lines, " ")
end

---@return string status
---@return string text
local function answer(method, target, key)
  local kind, id, op, query = target:match "^/(%l+)/([^/?]+)/?(%l*)%??(.*)$"
  local parsers = OPERATIONS[kind] and name(id) and (op == "" and {} or OPERATIONS[kind][op])
  if not parsers then return "404 Not Found", "there is no such resource" end
  if method ~= (op == "" and "GET" or "POST") then return "405 Method Not Allowed", "GET reads, and POST changes" end
  local request, problem = parse(op == "" and "get" or op, parsers, query)
  if not request then return "400 Bad Request", tostring(problem) end
  local reply, err = phub.call(shop.HUB, shop.spec(kind, id), request, { key = method == "POST" and key or nil })
  if err then return STATUS_OF_ERROR[err.code] or "503 Service Unavailable", tostring(err) end
  return reply.refused and "409 Conflict" or "200 OK", show(reply)
end

--- Serves one request.
---@param client table  a connection of phub.socket
function http.serve(client)
  local method, target = (read_line(client) or ""):match "^(%u+) (%S+) HTTP/1%.%d$"
  if not method then return end
  local key
  for line in read_line, client do
    if line == "" then
      local status, text = answer(method, target, key)
      client:send(("HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n")
        :format(status, #text + 1, text))
      return
    end
    local header, value = line:match "^([^:]+):%s*(.-)%s*$"
    if header and header:lower() == "idempotency-key" then key = value end
  end
end

return http
