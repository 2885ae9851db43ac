-- The conditions of a query as users write them: FIELD=VALUE, FIELD>=VALUE or FIELD<VALUE.
local conditions = {}

local BOUNDS = { [">="] = "from", ["<"] = "below" }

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
---@return table?, string? problem
function conditions.parse(words)
  local where = {}
  for _, condition in ipairs(words) do
    local field, operator, word = conditions.split(condition)
    local bound = BOUNDS[operator]
    if not bound and operator ~= "=" then
      return nil, condition .. ": FIELD=VALUE, FIELD>=VALUE or FIELD<VALUE expected"
    end
    local known = where[field]
    if known ~= nil and not (bound and type(known) == "table" and known[bound] == nil) then
      return nil, field .. " has two conditions"
    end
    where[field] = bound and (known or {}) or value_of(word)
    if bound then where[field][bound] = value_of(word) end
  end
  return where
end

return conditions
