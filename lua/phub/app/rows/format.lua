-- How the rows of an actor are stored: each is a keyed record, and one more record, the summary, counts them.
-- Storages hold this form, so it must stay readable (doc/dev/rows_design.md).
local format = {}

---@alias phub.rows.key integer|string

---@class phub.rows.record  the value of a row's record
---@field [1] integer  the state_version that wrote the row
---@field [2] string  the packed value

---@class phub.rows.tally  of one collection
---@field count integer
---@field bytes integer
---@field last integer  the highest integer key that the collection has had, or 0

---@class phub.rows.summary
---@field revision integer  random, and new with each change of a row
---@field collections table<string, phub.rows.tally>

--- The name of the summary's record, and the first byte of the name of a row. core/hub/durable/value/keyed.c knows the latter.
format.SUMMARY, format.ROW = "W", "w"

format.MAX_NAME, format.MAX_KEY_BYTES, format.MAX_ROW_BYTES = 64, 255, 1 << 20
format.MAX_ROWS, format.MAX_BYTES = 100000, 64 << 20

--- What the names of a collection's records begin with.
---@param collection string
---@return string
function format.prefix(collection) return format.ROW .. string.pack("s1", collection) end

---@param prefix string
---@param key phub.rows.key
---@return string
function format.name(prefix, key)
  return prefix .. (type(key) == "string" and "s" .. key or string.pack(">c1i8", "i", key))
end

---@param name string  of a row's record
---@return string collection
---@return phub.rows.key
function format.parse(name)
  local collection, kind, at = string.unpack("s1c1", name, 2)
  return collection, kind == "s" and name:sub(at) or (string.unpack(">i8", name, at))
end

--- What a row counts against MAX_BYTES.
---@param key phub.rows.key
---@param record phub.rows.record?
---@return integer
function format.size(key, record) return record and #record[2] + (type(key) == "string" and #key or 8) or 0 end

--- The key that a value stands for, as in a Lua table: 2.0 is 2. nil if the value is no key.
---@param value any
---@return phub.rows.key?
function format.key(value)
  if type(value) == "number" then return math.tointeger(value) end
  return type(value) == "string" and #value <= format.MAX_KEY_BYTES and value or nil
end

---@param name any
---@return boolean
function format.is_collection(name)
  return type(name) == "string" and #name <= format.MAX_NAME and name:find "^[A-Za-z_][A-Za-z0-9_]*$" ~= nil
end

return format
