-- Outlines as Lua text, and as values for JSON. In both, "..." marks what was left out.
local core = require "phub.core"
local json = require "phub.inspect.json"
local paths = require "phub.inspect.values.paths"

local render = {}

local WIDTH = 100

---@param node phub.outline.node  of a table
---@return string?
local function rest_text(node)
  local rest = node.size - node.skip - #node.keys
  if rest > 0 then return ("... %s%d more"):format(node.is_larger and "at least " or "", rest) end
  return node.is_larger and "..." or nil
end

---@param node phub.outline.node  of a string
---@param part string
---@return string
local function with_marks(node, part)
  local has_rest = node.skip + #node.part < node.size
  return ("%s%s%s (%d bytes)"):format(node.skip > 0 and "..." or "", part, has_rest and "..." or "", node.size)
end

---@param node phub.outline.node  of a table
---@return integer  how many of its first keys are 1, 2, 3...
local function list_length(node)
  local length = 0
  while math.type(node.keys[length + 1]) == "integer" and node.keys[length + 1] == length + 1 do length = length + 1 end
  return length
end

---@param key phub.outline
---@return string
local function key_prefix(key)
  if paths.is_name(key) then return key .. " = " end
  return ("[%s] = "):format(type(key) == "table" and key.text or paths.key_text(key))
end

-- Joins short items, so that a list of numbers takes few lines.
---@param items string[]
---@param width integer
---@return string[]
local function filled_lines(items, width)
  local lines = {}
  for _, item in ipairs(items) do
    local joined = lines[1] and lines[#lines] .. ", " .. item
    if joined and #joined <= width then lines[#lines] = joined else table.insert(lines, item) end
  end
  return lines
end

---@param node phub.outline.node  of a table
---@return boolean
local function is_flat_list(node)
  for i, key in ipairs(node.keys) do
    if math.type(key) ~= "integer" or type(node.values[i]) == "table" then return false end
  end
  return true
end

-- `tostring` keeps only 14 digits of a float.
---@param value any  a number or a boolean
---@return string
local function scalar_text(value)
  local text = tostring(value)
  local is_rounded = math.type(value) == "float" and (tonumber(text) or value) ~= value and value == value
  return is_rounded and json.encode(value) or text
end

--- A table that does not fit a line is spread over several, unless `indent` is nil.
---@param value phub.outline
---@param indent? string  of the line on which the text begins
---@return string
function render.text(value, indent)
  if type(value) == "string" then return core.whole_text(value) end
  if type(value) ~= "table" then return scalar_text(value) end
  if value.text then return value.text end
  if value.part then return with_marks(value, core.whole_text(value.part)) end
  local items, length, inner = {}, list_length(value), indent and indent .. "  "
  if value.skip > 0 then items[1] = ("... %d before"):format(value.skip) end
  for i, key in ipairs(value.keys) do
    table.insert(items, (i > length and key_prefix(key) or "") .. render.text(value.values[i], inner))
  end
  items[#items + 1] = rest_text(value)
  if not items[1] then return "{}" end
  local line = "{ " .. table.concat(items, ", ") .. " }"
  local fits = not indent or #indent + #line <= WIDTH and not line:find("\n", 1, true)
  if fits then return line end
  if is_flat_list(value) then items = filled_lines(items, WIDTH - #inner) end
  return ("{\n%s%s,\n%s}"):format(inner, table.concat(items, ",\n" .. inner), indent)
end

--- What was left out of a list is its last item. In other tables, it is the value of the key "...".
---@param value phub.outline
---@return any
function render.plain(value)
  local is_finite = type(value) ~= "number" or math.abs(value + 0.0) < math.huge
  if not is_finite then return tostring(value) end
  if type(value) ~= "table" then return value end
  if value.text then return value.text end
  if value.part then return with_marks(value, value.part) end
  local result, rest = {}, rest_text(value)
  for i, key in ipairs(value.keys) do
    result[type(key) == "table" and key.text or key] = render.plain(value.values[i])
  end
  if not rest then return result end
  if #value.keys > 0 and list_length(value) == #value.keys then
    table.insert(result, rest)
    return result
  end
  local mark = "..."
  while result[mark] ~= nil do mark = mark .. "." end
  result[mark] = rest
  return json.object(result)
end

return render
