-- The conditions of a query as users write them: FIELD=VALUE, FIELD>=VALUE or FIELD<VALUE.
local conditions = {}

local OTHER_BOUND = { [">="] = "<", ["<"] = ">=" }

--- JSON's numbers, booleans and quoted strings stand for themselves, and any other word is text.
---@param word string
---@return phub.find.value
local function value_of(word)
  local value = require "phub.json".decode(word)
  if type(value) == "number" or type(value) == "boolean" or type(value) == "string" then return value end
  return word
end

conditions.value_of = value_of

---@param condition string
---@return string field, string operator, string word
function conditions.split(condition) return condition:match "^([^=<>!]+)([<>!]?=?)(.*)$" end

--- The field `where` of a query.
---@param words string[]
---@return phub.find.comparison[]?  nil without words
---@return string? problem
function conditions.parse(words)
  local where = {}
  for _, condition in ipairs(words) do
    local field, operator, word = conditions.split(condition)
    if not OTHER_BOUND[operator] and operator ~= "=" then
      return nil, condition .. ": FIELD=VALUE, FIELD>=VALUE or FIELD<VALUE expected"
    end
    for _, known in ipairs(where) do
      if known[1] == field and known[2] ~= OTHER_BOUND[operator] then return nil, field .. " has two conditions" end
    end
    table.insert(where, { field, operator, value_of(word) })
  end
  return where[1] and where
end

return conditions
