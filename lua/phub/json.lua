-- JSON (RFC 8259): doc/api/json.md.
require "phub.internal.lua_version"
local core = require "phub.core"
local schema = require "phub.internal.schema"
require "phub.internal.error"

---@class phub.json
local json = {
  --- JSON's null. It can be sent and saved, and equals the null of cjson.
  ---@type lightuserdata
  null = core.json_null,
}

---@class phub.json.options
---@field max_size? integer  bytes; default 8 MiB
---@field max_depth? integer  levels of arrays and objects; default 64
---@field max_values? integer  default 1,048,576, or one for each 8 bytes of a longer text
---@field null? boolean  false refuses a null that is not the value of a name in an object

local MAX_SIZE, MAX_DEPTH = 8 * 1024 * 1024, 64
local DEFAULTS = {}
local RULES = {
  max_size = schema.integer(1), max_depth = schema.integer(0, 1000), max_values = schema.integer(1),
  null = schema.boolean,
}

local Object, Decoded = core.json_object, core.json_decoded

--- Writes a value as compact JSON with sorted names. A table whose keys are 1 to n is an array, and so is an empty one.
---@param value any
---@return string? text
---@return phub.error? err  `not_serialisable`, `too_large`
function json.encode(value) return core.json_encode(value) end

--- Reads one value. A null member of an object reads as nil, and `encode` writes it again. Any other is `json.null`.
---@param text string
---@param options? phub.json.options
---@return any value
---@return phub.error? err  `invalid_json`, `too_large`, `invalid_option`
function json.decode(text, options)
  if type(text) ~= "string" then schema.argerror(1, "decode", "string", text) end
  if options == nil then
    options = DEFAULTS
  else
    if type(options) ~= "table" then schema.argerror(2, "decode", "table", options) end
    local wrong, message = schema.check(options, RULES)
    if wrong ~= nil then return core.refuse("invalid_option", tostring(wrong), message) end
  end
  local max_size = options.max_size or MAX_SIZE
  if #text > max_size then
    return nil, core.error("too_large", ("the JSON text has %d bytes, and the limit is %d"):format(#text, max_size))
  end
  return core.json_decode(text, options.max_depth or MAX_DEPTH, options.null ~= false, options.max_values)
end

--- Marks a table as an object, so that it is written as `{}` when it is empty. Messages and saved states keep the mark.
---@generic T: table
---@param t? T  default: a new table
---@return T
function json.object(t)
  if t == nil then return setmetatable({}, Object) end
  local metatable = getmetatable(t)
  if type(t) ~= "table" or metatable and metatable ~= Object and metatable ~= Decoded then
    schema.argerror(1, "object", "table without a metatable", t)
  end
  return setmetatable(t, Object)
end

--- True for a table that `encode` writes as an object.
---@param value any
---@return boolean
function json.is_object(value) return core.json_is_object(value) end

return json
