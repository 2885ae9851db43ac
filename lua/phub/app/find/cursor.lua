-- A cursor is the position of a page's last row, in hexadecimal digits. Users hold cursors, so reading trusts nothing.
local core = require "phub.core"
local fields = require "phub.app.find.fields"

local cursor = {}

---@class phub.find.position
---@field name string
---@field value? phub.find.value  of the field that the query sorts by

local MOST_DIGITS = 4000
local HEAD = ">s2s2c1" -- the order, the name, and the tag of the value
local TAGS = { integer = "i", float = "d", string = "s", ["true"] = "t", ["false"] = "f", ["nil"] = "n" }
local FORMATS = { i = ">i8", d = ">d", s = "s1" }
local BOOLEANS = { t = true, f = false }

---@param order? string  as in the query. A cursor is valid only with the same order
---@param position phub.find.position
---@return string
function cursor.write(order, position)
  local value = position.value ---@type any
  local tag = TAGS[type(value) == "string" and "string" or math.type(value) or tostring(value)]
  return core.hex_encode(HEAD:pack(order or "", position.name, tag) .. (FORMATS[tag] or ""):pack(value))
end

---@param text string
---@return phub.find.position
local function decode(text)
  local bytes = assert(core.hex_decode(text))
  local _, name, tag, rest = HEAD:unpack(bytes)
  return { name = name, value = fields.normalise(FORMATS[tag] and FORMATS[tag]:unpack(bytes, rest) or BOOLEANS[tag]) }
end

--- Returns nil unless `write` could have produced the text for this order.
---@param order? string
---@param text any
---@return phub.find.position?
function cursor.read(order, text)
  if type(text) ~= "string" or #text > MOST_DIGITS then return nil end
  local ok, position = pcall(decode, text)
  if ok and (order or position.value == nil) and cursor.write(order, position) == text then return position end
end

return cursor
