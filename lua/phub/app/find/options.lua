-- Checks the options `index` and `lists` of an actor type.
local callable = require "phub.internal.callable"
local fields = require "phub.app.find.fields"
local schema = require "phub.internal.schema"
local shapes = require "phub.internal.shapes"
local signature = require "phub.internal.signature"

local options = {}

---@class phub.find.list
---@field params? string  a signature, as of a public method
---@field count? boolean  each page also has the number of rows on all pages
---@field query fun(user: table?, params: table): phub.find.query?  nil refuses the user

local LIST_KEYS = { params = true, count = true, query = true }
local INDEX_FIELDS = 4 -- more could exceed the size of an index entry in PostgreSQL, and fail a save
local INDEX = 'index: lists of 1 to 4 field names expected, as in index = { { "status", "closes" } }'

---@param list any
---@return string? problem
local function check_list(list)
  if type(list) ~= "table" or not callable.is(list.query) then return "a table with the function query expected" end
  for key in pairs(list) do
    if not LIST_KEYS[key] then return "params, count and query expected, got " .. schema.show(key) end
  end
  if list.count ~= nil and type(list.count) ~= "boolean" then return "count: true or false expected" end
  local params, problem = signature.parse(list.params == nil and "" or list.params)
  if params and params.result then return "params cannot have a result" end
  for _, param in ipairs(params or {}) do
    if param.name == "after" or param.name == "limit" then return "every list has the parameter " .. param.name end
    local is_scalar = param.type ~= "any" and shapes.SCALARS[param.type]
    if not is_scalar then return param.name .. " must be a string, name, integer, number or boolean" end
  end
  return problem
end

---@param given phub.actor.options
---@return string? problem
function options.check(given)
  local count = 0
  for _ in pairs(given.index or {}) do
    count = count + 1
    if not fields.is_list(given.index[count], INDEX_FIELDS) or not given.index[count][1] then return INDEX end
  end
  for name, list in pairs(given.lists or {}) do
    if not fields.is_name(name) then return "lists: a name must be an identifier, got " .. schema.show(name) end
    local problem = check_list(list)
    if problem then return ("lists.%s: %s"):format(name, problem) end
  end
end

return options
