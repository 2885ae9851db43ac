-- Shortens a program's values for `phub tail` and for histories.
--
-- A shortened value is a string in which "..." stands for the rest. A whole string may look the same, so a flag goes
-- with it.
local core = require "phub.core"
local errors = require "phub.internal.error"
local utf8_prefix = require "phub.internal.utf8_prefix"
local value_text = require "phub.internal.value_text"

local excerpts = {}

--- What a string lacks. "table": the excerpt is a part of a table's text. "nothing": it is the whole text of a value
--- that has no small copy. Histories store these names.
---@alias phub.excerpt.cut "start"|"end"|"both"|"table"|"nothing"

local VALUE_BYTES, NAME_BYTES = 100, 300
local MAX_DEPTH = 16 -- of a copy, which records and messages nest further
local CONTEXT_BYTES = 20 -- before the first difference of two strings
local MARK = "..."

local next = core.unordered_next

local function cut(text, bytes) return #text <= bytes and text or utf8_prefix(text, bytes) .. MARK end

--- A name, such as that of a sender, or the text of an error.
---@param text string
---@return string
function excerpts.name(text) return cut(text, NAME_BYTES) end

---@param text string
---@param from integer
---@return string, phub.excerpt.cut?
local function part_of(text, from)
  local has_rest = #text - from >= VALUE_BYTES
  if from == 1 then return cut(text, VALUE_BYTES), has_rest and "end" or nil end
  return MARK .. cut(text:sub(from, from + VALUE_BYTES), VALUE_BYTES), has_rest and "both" or "start"
end

local function is_shallow(value, depth)
  if type(value) ~= "table" then return true end
  for _, item in next, value do
    if depth == 1 or not is_shallow(item, depth - 1) then return false end
  end
  return true
end

---@return any  nil if the value is large, or cannot be sent
local function small_copy(value)
  local packed = core.once_pack(value, "value")
  if packed and #packed <= VALUE_BYTES and is_shallow(value, MAX_DEPTH) then return (core.once_unpack(packed)) end
end

--- A copy of a small value, or the beginning of a larger one.
---@param value any
---@return any
---@return phub.excerpt.cut?
function excerpts.value(value)
  local kind = type(value)
  if kind == "string" then return part_of(value, 1) end
  if kind == "number" or kind == "boolean" or value == nil then return value end
  local copy = small_copy(value)
  if copy then return copy end
  if errors.is(value) then
    local message = core.text(value)
    return cut(message, VALUE_BYTES), #message > VALUE_BYTES and "table" or "nothing"
  end
  local text, is_cut = value_text.short(value, VALUE_BYTES)
  return text, is_cut and "table" or "nothing"
end

--- The reason of a refusal is a value of the program. That of any other outcome is an error, and becomes its text.
---@param line phub.tail.line
---@param reason any
function excerpts.set_reason(line, reason)
  if line.outcome == "refused" then
    line.reason, line.reason_cut = excerpts.value(reason)
  elseif reason ~= nil then
    line.reason = excerpts.name(core.text(reason))
  end
end

--- A result of excerpts.value or excerpts.change in the form of value_text, where "..." stands outside the quotes.
---@param excerpt any
---@param lack? phub.excerpt.cut|false
---@return string
function excerpts.text(excerpt, lack)
  if lack == "table" or lack == "nothing" then return excerpt end
  local before = (lack == "start" or lack == "both") and MARK or ""
  local after = (lack == "end" or lack == "both") and MARK or ""
  if lack then excerpt = excerpt:sub(#before + 1, -#after - 1) end
  return before .. value_text.short(excerpt, math.huge) .. after
end

-- ---- Changes

--- Unlike `==`, tells 3 from 3.0 and 0.0 from -0.0, and takes NaN for NaN.
---@param old any
---@param new any
---@return boolean
function excerpts.is_same(old, new)
  if old ~= new then return old ~= old and new ~= new end
  return math.type(old) == math.type(new) and (old ~= 0 or 1 / old == 1 / new)
end

-- Where the parts of two long strings begin: just before their first difference.
local function find_start(old, new)
  if math.max(#old, #new) <= VALUE_BYTES then return 1 end
  local same, most = 0, math.min(#old, #new)
  while same < most do
    local middle = (same + most + 1) // 2
    if old:sub(same + 1, middle) == new:sub(same + 1, middle) then same = middle else most = middle - 1 end
  end
  if same <= 2 * CONTEXT_BYTES then return 1 end
  local from = same - CONTEXT_BYTES + 1
  return from - #old:sub(from - 3, from):match "[\x80-\xBF]*$" -- the beginning of a character
end

local function path_text(path)
  local steps = {}
  for i, key in ipairs(path) do
    local is_word = type(key) == "string" and key:find "^[%a_][%w_]*$"
    steps[i] = is_word and (i > 1 and "." or "") .. key or "[" .. value_text.short(key, VALUE_BYTES) .. "]"
  end
  return table.concat(steps)
end

local function item_text(item, other)
  if item == nil then return "nil" end
  if type(item) == "string" and type(other) == "string" then
    return excerpts.text(part_of(item, find_start(item, other)))
  end
  return (value_text.short(item, VALUE_BYTES))
end

-- Adds ", PATH = VALUE" to `texts.old` and `texts.new` for the first places at which the values differ.
local function find_differences(old, new, path, texts)
  if type(old) ~= "table" or type(new) ~= "table" then
    local place = (", %s = "):format(path_text(path))
    texts.old = texts.old .. place .. item_text(old, new)
    texts.new = texts.new .. place .. item_text(new, old)
    return
  end
  local function visit(key)
    if #texts.old > VALUE_BYTES and #texts.new > VALUE_BYTES then return end
    path[#path + 1] = key
    find_differences(rawget(old, key), rawget(new, key), path, texts)
    path[#path] = nil
  end
  for key, item in next, old do
    if not excerpts.is_same(item, rawget(new, key)) then visit(key) end
  end
  for key in next, new do
    if rawget(old, key) == nil then visit(key) end
  end
end

local function partial_table(text) return cut("{" .. MARK .. text .. "}", VALUE_BYTES) end

--- As excerpts.value for both, but large strings and tables are shortened to where they differ.
---@param old any
---@param new any  both can be saved
---@return any old
---@return any new
---@return phub.excerpt.cut? old_cut
---@return phub.excerpt.cut? new_cut
function excerpts.change(old, new)
  local shorten, from = excerpts.value, 1
  if type(old) == "string" and type(new) == "string" then
    shorten, from = part_of, find_start(old, new)
  elseif type(old) == "table" and type(new) == "table" then
    local old_copy = small_copy(old)
    local new_copy = old_copy and small_copy(new)
    if new_copy then return old_copy, new_copy end
    local texts = { old = "", new = "" }
    find_differences(old, new, {}, texts)
    if texts.old ~= "" then return partial_table(texts.old), partial_table(texts.new), "table", "table" end
  end
  local short_old, old_cut = shorten(old, from)
  local short_new, new_cut = shorten(new, from)
  return short_old, short_new, old_cut, new_cut
end

return excerpts
