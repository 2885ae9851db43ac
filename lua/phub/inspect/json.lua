-- Values as JSON (RFC 8259), for the command `phub` and the console. Unlike phub.json, this writer accepts every
-- value, and escapes what could steer a terminal.
local as_utf8 = require "phub.internal.as_utf8"
local core = require "phub.core"

local json = { string = require "phub.internal.json_string" }

local function number(value)
  if value ~= value or value == math.huge or value == -math.huge then return "null" end
  return core.json_encode(value)
end

local add

local OBJECT = {} -- the metatable of those that are objects when they are empty, too

--- The same table, which becomes an object whatever it holds.
---@param value table<string, any>
---@return table
function json.object(value) return setmetatable(value, OBJECT) end

-- Are its keys 1 to n, and no others?
local function is_list(value)
  if getmetatable(value) == OBJECT then return false end
  local count, highest = 0, 0
  for key in pairs(value) do
    if math.type(key) ~= "integer" or key < 1 then return false end
    count, highest = count + 1, math.max(highest, key)
  end
  return count == highest
end

local function is_plain_key(key) return type(key) == "string" and utf8.len(key) ~= nil end

-- The name of any other key. It differs from the names of all keys of the table, or a reader would drop one of them.
local function unique_name(value, key, taken)
  local is_finite = type(key) == "number" and math.abs(key) ~= math.huge
  local text = is_finite and number(key) or as_utf8(tostring(key))
  local name, n = text, 1
  while rawget(value, name) ~= nil or taken[name] do
    n = n + 1
    name = ("%s#%d"):format(text, n)
  end
  taken[name] = true
  return name
end

local function add_list(out, value)
  out[#out + 1] = "["
  for i, item in ipairs(value) do
    if i > 1 then out[#out + 1] = "," end
    add(out, item)
  end
  out[#out + 1] = "]"
end

local function add_object(out, value)
  local separator, taken = "", {}
  out[#out + 1] = "{"
  for key, item in pairs(value) do
    out[#out + 1] = separator .. json.string(is_plain_key(key) and key or unique_name(value, key, taken)) .. ":"
    add(out, item)
    separator = ","
  end
  out[#out + 1] = "}"
end

-- The null of JSON libraries such as cjson is a light userdata without an address.
local function is_null(value)
  return value == nil or type(value) == "userdata" and ("%p"):format(value) == "(null)"
end

function add(out, value)
  local kind = type(value)
  if kind == "table" then
    local add_table = is_list(value) and add_list or add_object
    add_table(out, value)
  elseif kind == "number" then
    out[#out + 1] = number(value)
  elseif kind == "boolean" then
    out[#out + 1] = tostring(value)
  elseif is_null(value) then
    out[#out + 1] = "null"
  else
    out[#out + 1] = json.string(tostring(value))
  end
end

--- A table whose keys are 1 to n is a list, and so is an empty one that is no json.object; any other is an object. What
--- JSON has no value for, like pids, becomes text. So do keys; the key 1 beside the key "1" becomes "1#2".
---@param value any  without a circle
---@return string
function json.encode(value)
  local out = {}
  add(out, value)
  return table.concat(out)
end

return json
