-- Reads HTML forms: URL-encoded ones, and multipart/form-data (RFC 7578).
local core = require "phub.core"
local input = require "phub.gateway.http.input"

local form = {}

local MAX_FIELDS = 1000
local MAX_BOUNDARY, MAX_PART_HEAD = 70, 4096 -- bytes
local TOO_MANY = ("the form has more than %d fields"):format(MAX_FIELDS)
local ESCAPES = { ["%22"] = '"', ["%0D"] = "\r", ["%0A"] = "\n" } -- of browsers, in the names of parts

---@param text string
---@return table<string, string[]>?, string? problem
local function parse_encoded(text)
  local at = 0 ---@type integer?
  for _ = 1, MAX_FIELDS do at = at and text:find("&", at + 1, true) end
  if at then return nil, TOO_MANY end
  local fields = input.query(text)
  return fields, not fields and "the form must be percent-encoded UTF-8" or nil
end

--- A parameter of a header's value, such as the boundary of a Content-Type.
---@param header string
---@param wanted string  in lower case
---@return string?
local function parameter(header, wanted)
  local at = header:find(";", 1, true)
  while at do
    local name, start = header:match("^;[ \t]*([^=; \t]+)=()", at)
    if not name then return nil end
    local value, after = header:match('^"([^"]*)"()', start)
    if not value then value, after = header:match("^([^; \t]*)()", start) end
    if name:lower() == wanted then return value end
    at = header:find(";", after, true)
  end
end

---@param part string  from the line break after a boundary
---@return string? name, string? value
local function parse_part(part)
  local head_end = part:sub(1, MAX_PART_HEAD):find("\r\n\r\n", 1, true)
  local head = head_end and part:sub(1, head_end + 1) or ""
  local _, at = head:lower():find("\r\ncontent-disposition:", 1, true)
  local name = at and parameter(head:match("^[^\r]*", at + 1), "name")
  if not (name and utf8.len(name)) then return nil end
  return (name:gsub("%%%x%x", ESCAPES)), part:sub(head_end + 4)
end

---@param body string
---@param boundary? string
---@return table<string, string[]>?, string? problem
local function parse_multipart(body, boundary)
  if not boundary or #boundary == 0 or #boundary > MAX_BOUNDARY then return nil, "the form has no valid boundary" end
  local text, delimiter, fields = "\r\n" .. body, "\r\n--" .. boundary, {}
  local _, at = text:find(delimiter, 1, true)
  for _ = 0, MAX_FIELDS do
    if at and text:sub(at + 1, at + 2) == "--" then return fields end
    local part_end, next_at = text:find(delimiter, at or #text, true)
    if not (at and part_end) then return nil, "the form is incomplete" end
    local name, value = parse_part(text:sub(at + 1, part_end - 1))
    if not name then return nil, "a part of the form has no name" end
    fields[name] = fields[name] or {}
    table.insert(fields[name], value)
    at = next_at
  end
  return nil, TOO_MANY
end

---@param source phub.gateway.route_request|string
---@return table<string, string[]>?, string? problem
local function parse(source)
  if type(source) == "string" then return parse_encoded(source) end
  local header = source.headers["content-type"] or ""
  local kind = header:lower():match "^[^; \t]*"
  if kind == "multipart/form-data" then return parse_multipart(source.body, parameter(header, "boundary")) end
  if kind == "application/x-www-form-urlencoded" or kind == "" then return parse_encoded(source.body) end
  return nil, "the body must be application/x-www-form-urlencoded or multipart/form-data"
end

--- The first value of each field. So a client cannot give a handler a list where that expects a string.
---@param fields table<string, string[]>
---@return table<string, string>
function form.first_values(fields)
  local values = {}
  for name, list in next, fields do values[name] = list[1] end
  return values
end

---@param source phub.gateway.route_request|string
---@param lists string[]  the fields that are returned as lists
---@return table<string, string|string[]>?, phub.error?
function form.read(source, lists)
  local fields, problem = parse(source)
  if not fields then return nil, core.error("invalid_form", problem) end
  local values = form.first_values(fields) ---@type table<string, string|string[]>
  for _, name in ipairs(lists) do values[name] = fields[name] or {} end
  return values
end

return form
