-- The types in signatures, such as `{ tags: string[] }`: their syntax, and the check of a decoded JSON value.
local actor_names = require "phub.internal.actor_names"
local core = require "phub.core"

local shapes = {}

---@class phub.shape
---@field kind "string"|"name"|"integer"|"number"|"boolean"|"any"|"list"|"map"|"record"
---@field element? phub.shape  of a list or a map
---@field fields? phub.shape.fields  of a record

---@class phub.shape.slot  a place for a value: a result, a view, a parameter or a field
---@field shape phub.shape
---@field type string  as written, without the last `?`
---@field is_optional boolean

---@class phub.shape.field : phub.shape.slot
---@field name string

---@class phub.shape.fields
---@field [integer] phub.shape.field
---@field names table<string, true>

local EXACT = 2 ^ 53 -- a larger float may be the rounded form of another integer
local SHOWN_BYTES = 40
local MAX_DEPTH = 31 -- a request's body has one level more
local NAME = "[A-Za-z_][A-Za-z0-9_]*"
local HINTS = { name = (" (%s)"):format(actor_names.RULE) }

--- Each returns the value as a method gets it, or nil.
---@type table<string, fun(value: any): any>
local SCALARS = {
  string = function(value) return type(value) == "string" and value or nil end,
  integer = function(value)
    if math.type(value) == "integer" then return value end
    return math.type(value) == "float" and math.abs(value) < EXACT and math.tointeger(value) or nil
  end,
  number = function(value) return type(value) == "number" and value or nil end,
  boolean = function(value)
    if type(value) == "boolean" then return value end
  end,
  any = function(value) return value end,
}
shapes.SCALARS = SCALARS

-- 7 and "7" name one actor, so a method gets both as the string that `actor.name()` returns.
function SCALARS.name(value)
  if type(value) == "number" then value = SCALARS.integer(value) end
  local name = actor_names.parse(value)
  return name and tostring(name)
end

--- The types whose values are plain text, not JSON, in a URL and on a command line.
shapes.IS_TEXT = { string = true, name = true }

-- ---- Syntax. The methods of a parser raise the text of a problem.

---@class phub.shape.parser
---@field text string
---@field position integer
---@field depth integer
local Parser = {}
Parser.__index = Parser

---@param pattern string
---@return string?  the next token, if it matches
function Parser:accept(pattern)
  local token, after = self.text:match("^%s*(" .. pattern .. ")()", self.position)
  self.position = after or self.position
  return token
end

---@param expected string
function Parser:fail(expected) error(("%s expected, got %q"):format(expected, self.text:sub(self.position)), 0) end

---@param fields phub.shape.fields  gets the field
---@param noun "parameter"|"field"
function Parser:read_field(fields, noun)
  local head = self:accept(NAME .. "%s*%??%s*:")
  if not head then return self:fail '"NAME: TYPE"' end
  local name = head:match(NAME)
  local field = self:read_slot(name) --[[@as phub.shape.field]]
  if fields.names[name] then error(("the %s %s is listed twice"):format(noun, name), 0) end
  field.name = name
  if head:find "%?" then field.is_optional = true end
  fields.names[name] = true
  table.insert(fields, field)
end

---@param owner string
---@return phub.shape
function Parser:read_map(owner)
  if not self:accept "string%s*%]%s*:" then self:fail '"{ [string]: TYPE }"' end
  local element = self:read_shape(owner)
  if not self:accept ",?%s*}" then self:fail '"}"' end
  return { kind = "map", element = element }
end

---@return phub.shape
function Parser:read_record()
  local fields = { names = {} }
  local is_closed = self:accept "}"
  while not is_closed do
    self:read_field(fields, "field")
    is_closed = self:accept ",?%s*}"
    if not is_closed and not self:accept "," then self:fail '"," or "}"' end
  end
  return { kind = "record", fields = fields }
end

---@param owner string  what has the type
---@return phub.shape
function Parser:read_shape(owner)
  local shape
  if self:accept "{" then
    self.depth = self.depth + 1
    if self.depth > MAX_DEPTH then error(("%s is nested deeper than %d levels"):format(owner, MAX_DEPTH), 0) end
    shape = self:accept "%[" and self:read_map(owner) or self:read_record()
    self.depth = self.depth - 1
  else
    local kind = self:accept "[%w_]+"
    if not kind then self:fail(owner .. ": a type such as string, string[] or { id: integer }") end
    if not SCALARS[kind] then
      error(("%s has the type %s: string, name, integer, number, boolean or any expected, or TYPE[] or { NAME: TYPE }")
        :format(owner, kind), 0)
    end
    shape = { kind = kind }
  end
  while self:accept "%[%s*%]" do shape = { kind = "list", element = shape } end
  return shape
end

---@param owner string
---@return phub.shape.slot
function Parser:read_slot(owner)
  self:accept ""
  local first = self.position
  local shape = self:read_shape(owner)
  local written = self.text:sub(first, self.position - 1):gsub("%s+", " ")
  if self:accept "%?%s*%[" then error(owner .. ": a list cannot hold null; an optional list is TYPE[]?", 0) end
  return { shape = shape, type = written, is_optional = self:accept "%?" ~= nil }
end

--- Calls `read`, which has to consume the whole text.
---@generic T
---@param text string
---@param read fun(parser: phub.shape.parser): T
---@return T?
---@return string? problem
function shapes.parse(text, read)
  local parser = setmetatable({ text = text, position = 1, depth = 0 }, Parser)
  local ok, result = pcall(read, parser)
  if not ok then return nil, tostring(result) end
  local rest = text:match("%S.*", parser.position)
  if rest then return nil, ("unexpected %q after a type"):format(rest) end
  return result
end

-- ---- Values. A problem begins with the path below the value, as in "[0].id: integer expected".

---@param key any
---@return string
local function step_to(key)
  if type(key) ~= "string" or #key > SHOWN_BYTES then return "[...]" end
  if key:find("^" .. NAME .. "$") then return "." .. key end
  return ("[%s]"):format(core.json_encode(key) or "...")
end

---@type table<string, fun(shape: phub.shape, value: table, is_exact?: boolean): string?>
local CONTENTS = {}

function CONTENTS.list(shape, list, is_exact)
  for i = 1, #list do
    local element, problem = shapes.convert(shape.element, list[i], is_exact)
    if problem then return ("[%d]%s"):format(i - 1, problem) end
    list[i] = element
  end
end

function CONTENTS.map(shape, map, is_exact)
  for key, given in pairs(map) do
    local element, problem = shapes.convert(shape.element, given, is_exact)
    if problem then return step_to(key) .. problem end
    map[key] = element
  end
end

function CONTENTS.record(shape, record, is_exact)
  for key in pairs(record) do
    if not shape.fields.names[key] then return step_to(key) .. " is unknown" end
  end
  for _, field in ipairs(shape.fields) do
    local given = record[field.name]
    if given ~= nil then
      local value, problem = shapes.convert(field.shape, given, is_exact)
      if problem then return "." .. field.name .. problem end
      record[field.name] = value
    elseif not field.is_optional then
      return "." .. field.name .. " is missing"
    end
  end
end

--- `pairs` does not show null members, so those that the shape has no place for would pass unchecked.
---@param shape phub.shape  a map or a record
---@param object table
---@param nulls string[]
---@return table  the object, or a copy
local function drop_undeclared_nulls(shape, object, nulls)
  if shape.element and shape.element.kind == "any" then return object end
  local declared = {}
  for _, name in ipairs(nulls) do
    if shape.fields and shape.fields.names[name] then table.insert(declared, name) end
  end
  if #declared == #nulls then return object end
  local copy = setmetatable({}, getmetatable(object))
  for key, value in pairs(object) do copy[key] = value end
  return core.json_set_nulls(copy, declared)
end

--- Returns the value as a method gets it, in which 2.0 has become 2 where an integer is declared. Changes its tables.
---@param shape phub.shape
---@param value any  not nil
---@param is_exact? boolean  for a value that is passed on unconverted: a name must be a string, and `[]` and `{}`
--- differ. By default they do not, because clients in Lua cannot tell them apart
---@return any
---@return string? problem
function shapes.convert(shape, value, is_exact)
  local kind = shape.kind
  if kind == "name" and is_exact and type(value) ~= "string" then return nil, ": string expected" end
  if SCALARS[kind] then
    local converted = SCALARS[kind](value)
    if converted == nil then return nil, (": %s expected%s"):format(kind, HINTS[kind] or "") end
    return converted
  end
  local wants_object = kind ~= "list"
  local mismatch = wants_object and ": object expected" or ": list expected"
  if type(value) ~= "table" then return nil, mismatch end
  if core.json_is_object(value) ~= wants_object then
    if next(value) ~= nil then return nil, mismatch end
    if is_exact then return nil, mismatch end
    value = wants_object and setmetatable({}, core.json_object) or {}
  end
  local nulls = wants_object and core.json_nulls(value)
  if nulls then value = drop_undeclared_nulls(shape, value, nulls) end
  local problem = CONTENTS[kind](shape, value, is_exact)
  if problem then return nil, problem end
  return value
end

local SAMPLES = {
  string = '"text"', name = '"ann"', integer = "1", number = "1", boolean = "true", any = "{}", map = "{}",
}

---@param shape phub.shape
---@return string  the JSON text of a value that fits
function shapes.sample(shape)
  if shape.kind == "list" then return "[" .. shapes.sample(shape.element) .. "]" end
  if shape.kind ~= "record" then return SAMPLES[shape.kind] end
  local members = {}
  for i, field in ipairs(shape.fields) do members[i] = ('"%s": %s'):format(field.name, shapes.sample(field.shape)) end
  return "{" .. table.concat(members, ", ") .. "}"
end

return shapes
