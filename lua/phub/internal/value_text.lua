-- The one form in which operators see a program's values: JSON without loss. command/state/json.lua reads it.
--
-- What JSON has no form for becomes an object with a single key, a tag. A table that would look like such an object is
-- written with "$table". No metamethod runs.
local core = require "phub.core"
local errors = require "phub.internal.error"
local json_string = require "phub.internal.json_string"
local utf8_prefix = require "phub.internal.utf8_prefix"

local value_text = {}

---@class phub.value_text.short
---@field text string
---@field is_cut? true  "..." stands for a part of the value

---@class phub.value_text.writer
---@field [integer] string  pieces, so that no text is copied once for each table around it
---@field room number  bytes, after which the rest is skipped
---@field is_readable boolean  what is no plain data gets its description instead of its packed form

local IS_TAG = { ["$bytes"] = true, ["$lua"] = true, ["$object"] = true, ["$packed"] = true, ["$table"] = true }
local PUNCTUATION = {
  object = { open = "{", after_key = ":", between = ",", close = "}" },
  pairs = { open = '{"$table":[[', after_key = ",", between = "],[", close = "]]}" },
}

local next = core.unordered_next

local function NULL() end -- stands for the value of a null member of a JSON object

---@param t table
---@return string?  the table's only key, if that is a tag
function value_text.tag_of(t)
  local key = next(t)
  return IS_TAG[key] and next(t, key) == nil and key or nil
end

---@param tag string
---@param text string
---@return string
local function tagged(tag, text) return ('{"%s":%s}'):format(tag, json_string(text)) end

---@param x number
---@return string
local function float_text(x)
  if x ~= x then return tagged("$lua", "nan") end
  if math.abs(x) == math.huge then return tagged("$lua", x > 0 and "inf" or "-inf") end
  return core.json_encode(x)
end

---@param text string
---@return string
local function string_text(text)
  return utf8.len(text) and json_string(text) or tagged("$bytes", core.hex_encode(text))
end

---@param writer phub.value_text.writer
---@param x any  no plain table
---@return string
local function leaf_text(writer, x)
  local kind = math.type(x) or type(x)
  if kind == "string" then return string_text(utf8_prefix(x, math.max(writer.room, 0) + 4)) end
  if kind == "integer" or kind == "boolean" then return tostring(x) end
  if kind == "float" then return float_text(x) end
  if x == nil then return tagged("$lua", "nil") end
  if x == NULL then return tagged("$lua", "null") end
  if writer.is_readable then return tagged("$lua", core.text(x)) end
  return tagged("$packed", core.hex_encode(assert(core.state_pack(x))))
end

---@param writer phub.value_text.writer
---@param piece string
local function put(writer, piece)
  writer[#writer + 1] = piece
  writer.room = writer.room - #piece
end

---@param t table
---@param most number  keys to look at
---@return "list"|"object"|"pairs"
---@return any[] keys
local function form_of(t, most)
  local keys, is_list, is_object = {}, true, not value_text.tag_of(t)
  for key in next, t do
    table.insert(keys, key)
    is_list = is_list and rawget(t, #keys) ~= nil
    is_object = is_object and type(key) == "string" and utf8.len(key) ~= nil
    if #keys > most then break end
  end
  return is_list and "list" or is_object and "object" or "pairs", keys
end

---@param t table
---@return table  for an object with null members, a copy in which they hold NULL
local function with_nulls(t)
  local names = core.json_nulls(t)
  if not names then return t end
  local copy = {}
  for _, name in ipairs(names) do copy[name] = NULL end
  for key, item in next, t do copy[key] = item end
  return copy
end

local append

--- Keys are sorted, so that equal states have equal texts.
---@param writer phub.value_text.writer
---@param t table
local function append_table(writer, t)
  local form, keys = form_of(t, writer.room)
  local marks = PUNCTUATION[form]
  if not marks then
    put(writer, "[")
    for i = 1, #keys do
      if i > 1 then put(writer, ",") end
      append(writer, rawget(t, i))
    end
    return put(writer, "]")
  end
  local labels, items = {}, {}
  for i, key in ipairs(keys) do
    labels[i] = leaf_text(writer, key) .. marks.after_key
    items[labels[i]] = rawget(t, key)
  end
  table.sort(labels)
  for i, label in ipairs(labels) do
    put(writer, i == 1 and marks.open or marks.between)
    put(writer, label)
    append(writer, items[label])
  end
  put(writer, marks.close)
end

---@param writer phub.value_text.writer
---@param x any
function append(writer, x)
  if writer.room < 0 then return end
  if type(x) ~= "table" then return put(writer, leaf_text(writer, x)) end
  local metatable, members = debug.getmetatable(x), with_nulls(x)
  if metatable == core.json_object or metatable == core.json_decoded and next(members) == nil then
    put(writer, '{"$object":')
    if next(members) == nil then put(writer, "{}") else append_table(writer, members) end
    return put(writer, "}")
  end
  local is_plain = not metatable or metatable == core.json_decoded
  local is_opened = is_plain or writer.is_readable and not errors.is(x)
  if is_opened then append_table(writer, members) else put(writer, leaf_text(writer, x)) end
end

--- A value that can be saved, as it appears in a state.
---@param value any
---@return string
function value_text.whole(value)
  local writer = { room = math.huge, is_readable = false }
  append(writer, value)
  return table.concat(writer)
end

--- The same for any value, up to so many bytes of a string, or of a table's text. "..." follows if there is more.
--- A pid, an error or a function is described after the tag "$lua".
---@param value any
---@param bytes number
---@return string
---@return true? is_cut
function value_text.short(value, bytes)
  if type(value) == "string" and #value > bytes then return string_text(utf8_prefix(value, bytes)) .. "...", true end
  local writer = { room = bytes, is_readable = true }
  append(writer, value)
  local text = table.concat(writer)
  if #text <= bytes or type(value) ~= "table" then return text end
  return utf8_prefix(text, bytes) .. "...", true
end

return value_text
