-- Turns the result of a route's handler into a response. Any part of that result may hold text from the request.
local core = require "phub.core"
local json = require "phub.json"
local schema = require "phub.internal.schema"

local result = {}

---@class phub.gateway.route_result
---@field status? integer  200 to 599; default 200
---@field headers? table<string, string|number|string[]>  a list repeats the header, as Set-Cookie needs
---@field body? string
---@field json? any  is encoded as the body

local MAX_HEADERS, MAX_HEADER_BYTES = 60, 8192 -- the server has room for these and for the defaults
local RULES = {
  status = schema.integer(200, 599), headers = schema.table, json = function() end,
  body = function(body) return type(body) ~= "string" and "a string" or nil end,
}
local HAS_NO_BODY = { [204] = true, [205] = true, [304] = true }

-- These are the server's. They are dropped rather than refused, so that a handler can pass on a response of phub.http.
local FRAMING = {
  ["content-length"] = true, ["transfer-encoding"] = true, connection = true, ["keep-alive"] = true, upgrade = true,
  trailer = true,
}

--- The headers that a response has unless its handler sets them. None is for CORS, because a handler may read cookies.
--- A cache copies the headers of a 304 into the response that it has stored, so a 304 gets none that describe content.
---@param status integer
---@param content_type string
---@return table<string, string>
local function default_headers(status, content_type)
  if status == 304 then return {} end
  return { ["Content-Type"] = content_type, ["Cache-Control"] = "no-store", ["X-Content-Type-Options"] = "nosniff" }
end

--- An empty value is left out. A message never quotes a value, which may be a secret.
---@param name any
---@param value any
---@return string[]
local function values_of(name, value)
  if type(name) ~= "string" or not name:find "^[-0-9A-Za-z!#$%%&'*+.^_`|~]+$" then
    error(("%s is not the name of a header"):format(schema.describe(name)), 0)
  end
  local list, texts = type(value) == "table" and value or { value }, {}
  if json.is_object(list) then error(("the header %s must be a string or a list of strings"):format(name), 0) end
  for _, item in next, list do
    local text = math.type(item) and tostring(item) or item
    if type(text) ~= "string" or text:find "[\0-\8\10-\31\127]" then
      error(("the header %s must be a string without control characters, or a list of them"):format(name), 0)
    end
    texts[#texts + 1] = text:find "[^ \t]" and text or nil
  end
  return texts
end

---@param text string
---@return string[]
local function lines_of(text)
  local lines = {}
  for line in text:gmatch "[^\n]+" do table.insert(lines, line) end
  return lines
end

--- Only the cookies that phub.http has joined are split. With just any text, a client could add cookies.
---@param given table
---@param defaults table<string, string>
---@param cookies? table<string, true>
---@return table<string, string|string[]>
local function headers_of(given, defaults, cookies)
  local headers, is_set, count, bytes = {}, {}, 0, 0
  for name, value in next, given do
    local texts = values_of(name, cookies and cookies[value] and lines_of(value) or value)
    if not FRAMING[name:lower()] then
      headers[name], is_set[name:lower()], count = texts, true, count + #texts
      for _, text in ipairs(texts) do bytes = bytes + #name + #text + #": \r\n" end
    end
  end
  if count > MAX_HEADERS or bytes > MAX_HEADER_BYTES then
    error(("the limit is %d headers with %d bytes in all"):format(MAX_HEADERS, MAX_HEADER_BYTES), 0)
  end
  for name, value in next, defaults do
    if not is_set[name:lower()] then headers[name] = value end
  end
  return headers
end

--- Raises a message for the log if the result is no valid response.
---@param given phub.gateway.route_result
---@param cookies? table<string, true>  see phub.gateway.sender
---@return phub.gateway.response
function result.response(given, cookies)
  if type(given) ~= "table" then error("a table such as { status = 200 } expected, got " .. type(given), 0) end
  local field, problem = schema.check(given, RULES, schema.describe)
  if field ~= nil then error(("the field %s: %s"):format(core.describe_key(field), problem), 0) end
  local status = math.tointeger(rawget(given, "status")) or 200
  local body, value = rawget(given, "body"), rawget(given, "json")
  local value_with_causes
  if value ~= nil then
    if body then error("body or json expected, got both", 0) end
    local text, err, has_causes = core.json_encode_public(value)
    if has_causes and not HAS_NO_BODY[status] then value_with_causes = value end
    body = (text or error(tostring(err), 0)) .. "\n"
  end
  local content_type = value ~= nil and "application/json" or "text/plain; charset=utf-8"
  return {
    status = status,
    headers = headers_of(rawget(given, "headers") or {}, default_headers(status, content_type), cookies),
    body = not HAS_NO_BODY[status] and body or "", value_with_causes = value_with_causes,
  }
end

return result
