-- Names are any bytes, but JSON and URLs hold only UTF-8. So the page gets each other byte as U+FFFD and "{xx}", and
-- sends it back in that form. A name that itself contains this form is escaped too, so no two names look alike.
local names = {}

local MARK = "\u{FFFD}"
local ESCAPE = MARK .. "{(%x%x)}"
local IS_NAME = { id = true, child = true, name = true, owner = true, actor = true, target = true, sender = true,
  hub = true, path = true, worker = true, ids = true, children = true }

---@param text string
---@return string
local function escape(text)
  text = text:gsub(ESCAPE, MARK .. MARK .. "{7b}%1}") -- 7b is the opening brace
  local parts, from = {}, 1
  while true do
    local is_valid, at = utf8.len(text, from)
    if is_valid then return table.concat(parts) .. text:sub(from) end
    parts[#parts + 1] = text:sub(from, at - 1) .. ("%s{%02x}"):format(MARK, text:byte(at))
    from = at + 1
  end
end

---@param digits string
---@return string
local function byte_of(digits) return string.char(tonumber(digits, 16)) end

--- Returns a copy of a result, with its names escaped.
---@param value any
---@param field? any  that holds the value, or its list
---@return any
function names.escape(value, field)
  if IS_NAME[field] and type(value) == "string" then return escape(value) end
  if type(value) ~= "table" then return value end
  local copy = {}
  for key, item in pairs(value) do copy[key] = names.escape(item, math.type(key) and field or key) end
  return setmetatable(copy, getmetatable(value))
end

--- Restores the names among the fields of a request.
---@param given table
function names.restore(given)
  for key in pairs(IS_NAME) do
    if type(given[key]) == "string" then given[key] = given[key]:gsub(ESCAPE, byte_of) end
  end
end

return names
