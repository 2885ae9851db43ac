-- Shortens a program's values for `phub tail` and for histories.
local core = require "phub.core"

local excerpts = {}

local VALUE_BYTES, NAME_BYTES = 100, 300
local MAX_DEPTH = 16 -- of a copy, which records and messages nest further
local CONTEXT_BYTES = 20 -- before the first difference of two strings
local MAX_DIFFERENCES = 20 -- of two tables: more than VALUE_BYTES can hold, so their text ends with "..."

local next = core.unordered_next

local function cut(text, bytes)
  if #text <= bytes then return text end
  return text:sub(1, bytes):gsub("[\xC0-\xFF][\x80-\xBF]*$", "") .. "..."
end

--- A name, such as that of a sender.
---@param text string
---@return string
function excerpts.name(text) return cut(text, NAME_BYTES) end

--- The beginning of a value's text.
---@param value any
---@return string
function excerpts.text(value) return cut(core.text(value), VALUE_BYTES) end

local function is_shallow(value, depth)
  if type(value) ~= "table" then return true end
  for _, item in next, value do
    if depth == 1 or not is_shallow(item, depth - 1) then return false end
  end
  return true
end

--- A copy of a small value. A larger one becomes the beginning of its text, followed by "...".
---@param value any
---@return any
function excerpts.value(value)
  local kind = type(value)
  if kind == "string" then return cut(value, VALUE_BYTES) end
  if kind == "number" or kind == "boolean" or value == nil then return value end
  local packed = core.once_pack(value, "value")
  if packed and #packed <= VALUE_BYTES and is_shallow(value, MAX_DEPTH) then return core.once_unpack(packed) end
  return excerpts.text(value)
end

--- True for a result of excerpts.value or excerpts.change that omits something. Histories store no flag for that, so
--- a rare whole string looks the same.
---@param excerpt any
---@return boolean
function excerpts.is_cut(excerpt)
  if type(excerpt) ~= "string" then return false end
  local lacks_end = #excerpt >= VALUE_BYTES - 1 and excerpt:sub(-3) == "..."
  local lacks_start = #excerpt > CONTEXT_BYTES and excerpt:sub(1, 3) == "..."
  local lacks_fields = excerpt:find "^{.*%.%.%." ~= nil
  return lacks_end or lacks_start or lacks_fields
end

-- ---- Changes

-- Of two long strings, the parts from just before their first difference.
local function from_difference(old, new)
  if type(old) ~= "string" or type(new) ~= "string" or math.max(#old, #new) <= VALUE_BYTES then return old, new end
  local same, most = 0, math.min(#old, #new)
  while same < most do
    local middle = (same + most + 1) // 2
    if old:sub(same + 1, middle) == new:sub(same + 1, middle) then same = middle else most = middle - 1 end
  end
  if same <= 2 * CONTEXT_BYTES then return old, new end
  local from = same - CONTEXT_BYTES + 1
  from = from - #old:sub(from - 3, from):match "[\x80-\xBF]*$" -- the beginning of a character
  return "..." .. old:sub(from, from + VALUE_BYTES), "..." .. new:sub(from, from + VALUE_BYTES)
end

local function show(value)
  if value == nil then return "nil" end
  return type(value) == "string" and core.whole_text(cut(value, VALUE_BYTES)) or core.text(value)
end

local function path_text(path)
  local steps = {}
  for i, key in ipairs(path) do
    local is_word = type(key) == "string" and key:find "^[%a_][%w_]*$"
    steps[i] = is_word and (i > 1 and "." or "") .. key or "[" .. show(key) .. "]"
  end
  return table.concat(steps)
end

-- Adds "PATH = VALUE" to `olds` and `news` for the first places at which the values differ.
local function find_differences(old, new, path, olds, news)
  if type(old) ~= "table" or type(new) ~= "table" then
    if old ~= old and new ~= new then return end
    local place = path_text(path) .. " = "
    old, new = from_difference(old, new)
    olds[#olds + 1], news[#news + 1] = place .. show(old), place .. show(new)
    return
  end
  local function visit(key)
    if #olds >= MAX_DIFFERENCES then return end
    path[#path + 1] = key
    find_differences(rawget(old, key), rawget(new, key), path, olds, news)
    path[#path] = nil
  end
  for key, item in next, old do
    if item ~= rawget(new, key) then visit(key) end
  end
  for key in next, new do
    if rawget(old, key) == nil then visit(key) end
  end
end

local function partial_table(parts) return cut("{..., " .. table.concat(parts, ", ") .. "}", VALUE_BYTES) end

--- As excerpts.value for both, but large strings and tables are shortened to where they differ.
---@param old any
---@param new any  both can be saved
---@return any old
---@return any new
function excerpts.change(old, new)
  old, new = from_difference(old, new)
  local short_old, short_new = excerpts.value(old), excerpts.value(new)
  if type(old) ~= "table" or type(new) ~= "table" or type(short_old) == "table" and type(short_new) == "table" then
    return short_old, short_new
  end
  local olds, news = {}, {}
  find_differences(old, new, {}, olds, news)
  if not olds[1] then return short_old, short_new end
  return partial_table(olds), partial_table(news)
end

return excerpts
