-- Shortens a program's values for `phub tail` and for histories.
local core = require "phub.core"

local excerpts = {}

local VALUE_BYTES, NAME_BYTES = 100, 300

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

--- A copy of a small value. A larger one becomes the beginning of its text, followed by "...".
---@param value any
---@return any
function excerpts.value(value)
  local kind = type(value)
  if kind == "string" then return cut(value, VALUE_BYTES) end
  if kind == "number" or kind == "boolean" or value == nil then return value end
  local packed = core.once_pack(value, "value")
  if packed and #packed <= VALUE_BYTES then return core.once_unpack(packed) end
  return excerpts.text(value)
end

return excerpts
