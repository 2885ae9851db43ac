-- Reads HTML forms: URL-encoded ones, and multipart/form-data (RFC 7578).
local as_utf8 = require "phub.internal.as_utf8"
local charsets = require "phub.app.gateway.route.charsets"
local core = require "phub.core"
local input = require "phub.app.gateway.http.input"

local form = {}

---@class phub.gateway.upload  the sender chooses all of it
---@field filename string  without directories
---@field content_type string
---@field content string

---@class phub.gateway.form_part  a field, in the bytes that were sent
---@field name string
---@field value string
---@field filename? string
---@field filename_charset? string
---@field content_type? string

---@class phub.gateway.form_content
---@field fields table<string, string[]>
---@field uploads table<string, phub.gateway.upload[]>

local MAX_FIELDS = 1000
local MAX_BOUNDARY, MAX_PART_HEAD = 70, 4096 -- bytes
local TOO_MANY = ("the form has more than %d fields"):format(MAX_FIELDS)
local BAD_TEXT = "the form must be UTF-8, or valid in a supported charset that it declares"
local ESCAPES = { ["%22"] = '"', ["%0D"] = "\r", ["%0A"] = "\n" } -- of browsers, in the names of parts

---@param text string
---@return phub.gateway.form_part[]?, string? problem
local function parse_encoded(text)
  local at = 0 ---@type integer?
  for _ = 1, MAX_FIELDS do at = at and text:find("&", at + 1, true) end
  if at then return nil, TOO_MANY end
  local fields = input.query(text, input.unescape_bytes)
  if not fields then return nil, "the form must be percent-encoded" end
  local parts = {}
  for name, values in next, fields do
    for _, value in ipairs(values) do table.insert(parts, { name = name, value = value }) end
  end
  return parts
end

--- Some libraries escape a quote with a backslash, but browsers escape no backslash. So \" may also end the value.
---@param header string
---@param start integer
---@return string?, integer? after
local function quoted_value(header, start)
  if header:sub(start, start) ~= '"' then return nil end
  for at, following in header:gmatch('()"[ \t]*()', start + 1) do
    local ends_parameter = following > #header or header:sub(following, following) == ";"
    if ends_parameter or header:sub(at - 1, at - 1) ~= "\\" then
      return header:sub(start + 1, at - 1):gsub('\\"', '"'), at + 1
    end
  end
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
    local value, after = quoted_value(header, start)
    if not value then value, after = header:match("^([^; \t]*)()", start) end
    if name:lower() == wanted then return value end
    at = header:find(";", after, true)
  end
end

---@param head string
---@param name string  in lower case
---@return string?
local function header_of(head, name)
  local _, at = head:lower():find("\r\n" .. name .. ":", 1, true)
  return at and head:match("^[ \t]*([^\r]*)", at + 1)
end

--- Prefers filename* (RFC 8187), in which some libraries send a name that is not ASCII.
---@param disposition string
---@return string? filename
---@return string? charset
local function filename_of(disposition)
  local charset, escaped = (parameter(disposition, "filename*") or ""):match "^([^']+)'[^']*'(.*)$"
  local extended = escaped and input.unescape_bytes(escaped)
  if extended then return extended, charset end
  local filename = parameter(disposition, "filename")
  return filename and filename:gsub("%%%x%x", ESCAPES)
end

---@param text string  from the line break after a boundary
---@return phub.gateway.form_part?
local function parse_part(text)
  local head_end = text:sub(1, MAX_PART_HEAD):find("\r\n\r\n", 1, true)
  local head = head_end and text:sub(1, head_end + 1) or ""
  local disposition = header_of(head, "content-disposition") or ""
  local name = parameter(disposition, "name")
  local filename, filename_charset = filename_of(disposition)
  return name and {
    name = name:gsub("%%%x%x", ESCAPES),
    value = text:sub(head_end + 4),
    filename = filename,
    filename_charset = filename_charset,
    content_type = header_of(head, "content-type"),
  }
end

---@param body string
---@param boundary? string
---@return phub.gateway.form_part[]?, string? problem
local function parse_multipart(body, boundary)
  if not boundary or #boundary == 0 or #boundary > MAX_BOUNDARY then return nil, "the form has no valid boundary" end
  local text, delimiter, parts = "\r\n" .. body, "\r\n--" .. boundary, {}
  local _, at = text:find(delimiter, 1, true)
  for _ = 0, MAX_FIELDS do
    if at and text:sub(at + 1, at + 2) == "--" then return parts end
    local part_end, next_at = text:find(delimiter, at or #text, true)
    if not (at and part_end) then return nil, "the form is incomplete" end
    local part = parse_part(text:sub(at + 1, part_end - 1))
    if not part then return nil, "a part of the form has no name" end
    table.insert(parts, part)
    at = next_at
  end
  return nil, TOO_MANY
end

---@param parts phub.gateway.form_part[]
---@param name string
---@return string?
local function value_of(parts, name)
  for _, part in ipairs(parts) do
    if part.name == name then return part.value end
  end
end

--- A file keeps its bytes, and so does another part unless it is text in a declared charset.
---@param part phub.gateway.form_part
---@param charset? string  of the form
---@return string?
local function decode_multipart_value(part, charset)
  local content_type = part.content_type or "text/plain"
  local is_text = not part.filename and content_type:lower():find "^text/"
  charset = parameter(content_type, "charset") or charset
  if is_text and charset then return charsets.decode(part.value, charset) end
  return part.value
end

---@param part phub.gateway.form_part
---@param charset? string
---@return phub.gateway.upload?  nil also for a file input that was left empty
local function upload_of(part, charset)
  local sent_name = part.filename
  if not sent_name or sent_name == "" and part.value == "" then return nil end
  local path = charsets.decode(sent_name, part.filename_charset or charset) or as_utf8(sent_name)
  return {
    filename = path:match "^.*[/\\](.*)$" or path,
    content_type = as_utf8(part.content_type or "text/plain"),
    content = part.value,
  }
end

---@param lists table<string, any[]>
---@param name string
---@param value any
local function append(lists, name, value)
  lists[name] = lists[name] or {}
  table.insert(lists[name], value)
end

---@param parts phub.gateway.form_part[]
---@param charset? string
---@param is_multipart boolean
---@return phub.gateway.form_content?
local function decode(parts, charset, is_multipart)
  local content = { fields = {}, uploads = {} }
  for _, part in ipairs(parts) do
    local name = charsets.decode(part.name, charset)
    local value
    if is_multipart then
      value = decode_multipart_value(part, charset)
    else
      value = charsets.decode(part.value, charset)
    end
    if not (name and value) then return nil end
    append(content.fields, name, value)
    local upload = upload_of(part, charset)
    if upload then append(content.uploads, name, upload) end
  end
  return content
end

---@param source phub.gateway.route_request|string
---@return phub.gateway.form_content?, string? problem
local function parse(source)
  local body = type(source) == "string" and source or source.body
  local header = type(source) == "table" and source.headers["content-type"] or ""
  local kind = header:lower():match "^[^; \t]*"
  local is_multipart = kind == "multipart/form-data"
  local parts, problem
  if is_multipart then
    parts, problem = parse_multipart(body, parameter(header, "boundary"))
  elseif kind == "application/x-www-form-urlencoded" or kind == "" then
    parts, problem = parse_encoded(body)
  else
    problem = "the body must be application/x-www-form-urlencoded or multipart/form-data"
  end
  if not parts then return nil, problem end
  local charset = parameter(header, "charset") or value_of(parts, "_charset_")
  local content = decode(parts, charset, is_multipart)
  -- A field `charset` may be ordinary data, so it counts only for a form that is not UTF-8.
  if not content and not charset then content = decode(parts, value_of(parts, "charset"), is_multipart) end
  return content, not content and BAD_TEXT or nil
end

---@param all table<string, any[]>
---@param lists string[]  the names that keep all their values
---@return table<string, any>
local function select_values(all, lists)
  local values = input.first_values(all) ---@type table<string, any>
  for _, name in ipairs(lists) do values[name] = all[name] or {} end
  return values
end

---@param source phub.gateway.route_request|string
---@param lists string[]
---@return table<string, string|string[]>?, phub.error?
function form.read(source, lists)
  local content, problem = parse(source)
  if not content then return nil, core.error("invalid_form", problem) end
  return select_values(content.fields, lists)
end

---@param request phub.gateway.route_request
---@param lists string[]
---@return table<string, phub.gateway.upload|phub.gateway.upload[]>?, phub.error?
function form.read_uploads(request, lists)
  local content, problem = parse(request)
  if not content then return nil, core.error("invalid_form", problem) end
  return select_values(content.uploads, lists)
end

return form
