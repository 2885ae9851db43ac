-- Saved states as JSON and back, without loss. internal/value_text.lua describes the form.
local command = require "phub.command"
local core = require "phub.core"
local encoding = require "phub.internal.encoding"
local value = require "phub.command.base.value"
local value_text = require "phub.internal.value_text"
require "phub" -- the metatables of its objects, which states may hold

local state_json = {}

local MAX_VERSION = 0xFFFFFFFF
local MAX_TABLES = 64 -- levels of a state

-- "$table" in "$object" takes four levels. The line, a tag in the innermost table and the tag's text take one each,
-- and four more surround a row.
local JSON_RULES = { max_depth = 4 * MAX_TABLES + 7, unique_names = true }

-- ---- tags ----------------------------------------------------------------------------------------

---@param problem string
local function refuse(problem) error { problem = problem } end

---@param text any
---@return string
local function from_hex(text)
  local bytes = type(text) == "string" and core.hex_decode(text)
  if not bytes or #text ~= 2 * #bytes then refuse "pairs of hexadecimal digits expected" end
  return bytes --[[@as string]]
end

local function NULL() end -- stands for the value of a null member of a JSON object
local CONSTANTS = { inf = math.huge, ["-inf"] = -math.huge, nan = 0 / 0, null = NULL }
local NO_CONSTANT = '"inf", "-inf", "nan", "nil" or "null" expected after "$lua"'
local MISPLACED_NULL = '{"$lua": "null"} can only be the value of a name in an object'

local untag

---@param parsed any  a value in a table
---@return any
local function untag_item(parsed)
  local item = untag(parsed)
  if item == nil then refuse "a table cannot hold nil: leave the field out" end
  return item
end

--- Turns the fields that hold NULL into null members.
---@param t table
---@return table
local function take_nulls(t)
  local names = {}
  for key, item in pairs(t) do
    if key == NULL or item == NULL and type(key) ~= "string" then refuse(MISPLACED_NULL) end
    if item == NULL then
      table.insert(names, key)
      t[key] = nil
    end
  end
  if not names[1] then return t end
  table.sort(names)
  return core.json_set_nulls(setmetatable(t, core.json_decoded), names)
end

--- How the content of each tag is read.
---@type table<string, fun(content: any): any>
local TAGS = {
  ["$bytes"] = from_hex,
  ["$lua"] = function(name)
    return name ~= "nil" and (CONSTANTS[name] or refuse(NO_CONSTANT)) or nil
  end,
  ["$object"] = function(content)
    local fields = untag(content)
    local is_plain = type(fields) == "table" and (getmetatable(fields) or core.json_decoded) == core.json_decoded
    if not is_plain then refuse 'an object expected after "$object"' end
    return setmetatable(fields, core.json_object)
  end,
  ["$packed"] = function(text)
    return (core.state_unpack(from_hex(text)) or refuse 'a value from phub state get expected after "$packed"').state
  end,
  ["$table"] = function(list)
    local result = {}
    for at, pair in pairs(type(list) == "table" and list or { list }) do
      if type(at) ~= "number" or type(pair) ~= "table" or #pair ~= 2 then
        refuse 'a list of [key, value] expected after "$table"'
      end
      local key = untag(pair[1])
      if key ~= nil and key == key and result[key] == nil then
        result[key] = untag_item(pair[2])
      else
        refuse 'a key in "$table" is invalid or occurs twice'
      end
    end
    return take_nulls(result)
  end,
}

---@param parsed any
---@return any
function untag(parsed)
  if type(parsed) ~= "table" then return parsed end
  local tag = value_text.tag_of(parsed)
  if tag then return TAGS[tag](parsed[tag]) end
  for key, item in pairs(parsed) do parsed[key] = untag_item(item) end
  return take_nulls(parsed)
end

---@param parsed any  no value in a table
---@return any
local function untag_whole(parsed)
  local whole = untag(parsed)
  if whole == NULL then refuse(MISPLACED_NULL) end
  return whole
end

-- ---- writing -------------------------------------------------------------------------------------

local encode = value_text.whole

--- The line that `phub state get` prints.
---@param hub_id string
---@param id string
---@param packed string  with the rows, if the child has any
---@return string?, phub.error?
function state_json.encode(hub_id, id, packed)
  local saved, err = core.state_unpack(packed)
  if not saved then return nil, err end
  local timers = next(saved.timers) and saved.timers
  return ('{"hub":%s,"id":%s,"version":%d,"revision":"%s","state":%s%s%s}'):format(encode(hub_id), encode(id),
    saved.version, saved.revision, encode(saved.state), timers and ',"timers":' .. encode(timers) or "",
    saved.summary and ',"rows":' .. encode(command.extension.rows_field(saved)) or "")
end

-- ---- reading -------------------------------------------------------------------------------------

local FIELDS = { hub = true, id = true, version = true, revision = true, state = true, timers = true, rows = true }
local EXPECTED = 'an object such as {"state": ...} expected, as phub state get prints it'

---@param line any
---@param id string
---@return phub.states.change
local function change_of(line, id)
  if type(line) ~= "table" or line.state == nil then refuse(EXPECTED) end
  for key in pairs(line) do
    if not FIELDS[key] then refuse(("there is no field %s: %s"):format(encode(key), EXPECTED)) end
  end
  local version, revision = line.version, line.revision
  if version ~= nil and not (math.type(version) == "integer" and version >= 1 and version <= MAX_VERSION) then
    refuse(('"version": an integer from 1 to %d expected'):format(MAX_VERSION))
  end
  if revision ~= nil and type(revision) ~= "string" then refuse '"revision": a string expected' end
  if line.id ~= nil and untag(line.id) ~= id then refuse(('"id" is not %s'):format(encode(id))) end
  local packed, err = core.state_pack(untag_whole(line.state))
  return { packed = packed or refuse(err.message), version = version, revision = revision,
    rows = untag_whole(line.rows), timers = untag_whole(line.timers) }
end

--- The change that the input of `phub state set` asks for. Its `rows` are as given, for `row_changes`.
---@param text string
---@param id string
---@return phub.states.change?
---@return string? problem
function state_json.decode(text, id)
  local decoded, fault = encoding.to_utf8(text)
  if not decoded then return nil, "the input " .. fault end
  local line, problem = value.parse(decoded, "the input", JSON_RULES)
  if problem then return nil, "invalid JSON: " .. problem end
  local ok, result = pcall(change_of, line, id)
  if ok then return result end
  return nil, type(result) == "table" and rawget(result, "problem") or error(result, 0)
end

--- The value for a result of value_text.whole.
---@param text string
---@param name? string  what a problem calls the text
---@return any
---@return string? problem
function state_json.parse(text, name)
  local parsed, problem = value.parse(text, name or "the state", JSON_RULES)
  if problem then return nil, "invalid JSON: " .. problem end
  local ok, result = pcall(untag_whole, parsed)
  if ok then return result end
  return nil, type(result) == "table" and rawget(result, "problem") or error(result, 0)
end

return state_json
