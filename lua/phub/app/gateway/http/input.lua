-- Parses the target and the body of a request.
local as_utf8 = require "phub.internal.as_utf8"
local core = require "phub.app.core"
local json = require "phub.json"
local shapes = require "phub.internal.shapes"

local input = {}

local MAX_DEPTH = 32
local NO_QUERY = {} -- never changed
local BRACE = ("{"):byte()

---@param text string
---@return string?  nil unless each % begins an escape
function input.unescape_bytes(text)
  local bytes, is_well_formed = core.percent_decode(text)
  return is_well_formed and bytes or nil
end

---@param text string
---@return string?  nil unless the result is UTF-8, and each % begins an escape
local function unescape(text)
  local bytes = not text:find("%", 1, true) and text or input.unescape_bytes(text)
  return bytes and utf8.len(bytes) and bytes
end

--- As in browsers, a % that begins no escape stands for itself, and a byte that is not UTF-8 becomes U+FFFD.
---@param text string
---@return string
local function unescape_tolerantly(text) return as_utf8((core.percent_decode(text))) end

--- Parses a query or a URL-encoded form. Returns nil if it is malformed.
---@param text string
---@param decode? fun(escaped: string): string?  of names and values; default: percent-encoded UTF-8
---@return table<string, string[]>?
function input.query(text, decode)
  local query = {}
  if text == "" then return query end
  decode = decode or unescape
  for _, escaped_name, escaped_value in core.next_field, text, 0 do
    local name, value = decode(escaped_name), decode(escaped_value)
    if not (name and value) then return nil end
    query[name] = query[name] or {}
    table.insert(query[name], value)
  end
  return query
end

--- The query of a page or a route. Mailers and advertisers append parameters to such links, and escape them badly.
---@param target string
---@return table<string, string[]>
function input.tolerant_query(target) return assert(input.query(target:match "%?(.*)$" or "", unescape_tolerantly)) end

--- The first value of each field. So a client cannot give a handler a list where that expects a string.
---@param fields table<string, string[]>
---@return table<string, string>
function input.first_values(fields)
  local values = {}
  for name, list in next, fields do values[name] = list[1] end
  return values
end

--- The value of a header that is a list, and may therefore be repeated.
---@param request phub.gateway.request
---@param name string  in lower case
---@return string?
function input.list_header(request, name)
  local values = request.repeated and request.repeated[name]
  return values and table.concat(values, ",") or request.headers[name] or nil
end

--- Splits a target in absolute form (RFC 9112, 3.2.2), which clients send to proxies.
---@param target string
---@return string? host  nil for any other form
---@return string?  the path and the query
function input.absolute_target(target)
  local host, rest = target:match "^[Hh][Tt][Tt][Pp][Ss]?://([^/?]+)/?(.*)$"
  return host, host and "/" .. rest
end

--- The path is split before it is decoded, so a segment may contain a slash. Either result is nil if it is malformed.
---@param target string
---@return string[]? segments  at least one
---@return table<string, string[]>? query
function input.target(target)
  local segments, query, is_plain = core.split_target(target)
  if not segments then return nil end
  if not is_plain then
    for i = 1, #segments do
      segments[i] = unescape(segments[i])
      if not segments[i] then return nil end
    end
  end
  return segments, query == "" and NO_QUERY or input.query(query)
end

--- A body that is a JSON object, or empty.
---@param body string
---@return table<string, any>?
---@return string? problem
function input.object(body)
  if body == "{}" then return {} end -- what clients send to a method without parameters
  local first = body:byte() == BRACE and 1 or body:find("[^ \t\r\n]", body:find "^\xEF\xBB\xBF" and 4 or 1)
  if not first then return {} end
  if body:byte(first) ~= BRACE then return nil, "the body must be a JSON object in UTF-8, or empty" end
  local value, err = core.json_decode(body, MAX_DEPTH, false) -- the server has limited the size
  if err then return nil, "invalid JSON: " .. err.message end
  return value
end

--- A value that may be a table follows the rules of a body. A text that does not begin like JSON stands for itself.
---@param text string
---@return any, string? problem
local function any_value(text)
  if text:find "^%s*null%s*$" then return nil end
  local value, err = core.json_decode(text, MAX_DEPTH - 1, false)
  if not err then return value end
  if text:find '^%s*[[{"]' or text:find "^%s*%-?[1-9]%d*%s*$" then return nil, "invalid JSON: " .. err.message end
  return text
end

--- The arguments in a URL's query, by name. A value is JSON, unless its parameter takes text or the text is no JSON.
--- That of NAME.json is always JSON, for clients that do not know the parameter's type.
---@param params phub.gateway.signature
---@param query table<string, string[]>
---@return table<string, any>?, string? problem
function input.query_arguments(params, query)
  local named = {}
  for name, values in pairs(query) do
    if values[2] then return nil, "an argument is repeated" end
    named[name] = values[1]
  end
  for _, param in ipairs(params) do
    local text = named[param.name]
    local takes_tables = param.type == "any" or not shapes.SCALARS[param.type]
    local exact = named[param.name .. ".json"]
    if exact then
      if text then return nil, "an argument is repeated" end
      local value, err = core.json_decode(exact, MAX_DEPTH - 1, false)
      if exact:find "^%s*null%s*$" then value, err = nil, nil end
      if err then return nil, ("argument %s: invalid JSON: %s"):format(param.name, err.message) end
      named[param.name .. ".json"] = nil
      named[param.name] = value
    elseif text and takes_tables then
      local value, problem = any_value(text)
      if problem then return nil, ("argument %s: %s"):format(param.name, problem) end
      named[param.name] = value
    elseif text and not shapes.IS_TEXT[param.type] then
      local value, err = json.decode(text)
      if not err then named[param.name] = value end
    end
  end
  return named
end

return input
