-- Checks the option `where` of a query, and turns it into the conditions of a plan.
--
-- A missing value must never widen a query. A nil leaves no trace in a map, so Lua's form is a list of conditions.
-- JSON shows its nulls, and has a map. So do the runs without the rule listed_conditions.
local core = require "phub.core"
local fields = require "phub.app.find.fields"
local sorted_keys = require "phub.internal.sorted_keys"

local where = {}

--- A field, an operator and a value. If the value is the result of a call, then that call's error follows.
---@class phub.find.comparison
---@field [1] string
---@field [2] "="|">="|"<"
---@field [3]? phub.find.value
---@field optional? boolean  a nil value is no condition

--- What is wrong with a `where`.
---@class phub.find.flaw
---@field text string  without values
---@field field? string  whose value is wrong. Without it, the program has written a wrong form
---@field is_missing? true  that value is nil
---@field failure? phub.error  of the call that has returned the nil

local next = core.unordered_next

local MOST_FIELDS = 16
local RELATION_OF = { ["="] = "equal", [">="] = "from", ["<"] = "below" }
local OPERATOR_OF = { from = ">=", below = "<" }

local VALUE = "a boolean, a finite number or UTF-8 text of up to 255 bytes without NUL expected"
local LIST = 'a list of conditions without holes expected, as in { { "price", "<", below, optional = true } }'
local COMPARISON = '{ FIELD, OPERATOR, VALUE } expected, with the operator "=", ">=" or "<"'
local NAME = "the name of a field must be an identifier"
local EMPTY = "an empty list would match every actor; if it is a map whose values are nil, write " ..
  '{ { FIELD, "=", value } }. To match every actor, leave where out'
local MISSING = "the value is nil; to drop the condition in that case, add optional = true"
local SURPLUS = "one value expected; put a call that has several results in parentheses"

-- ---- Maps

--- What to write instead of a map. It has no values, and no names that may be a user's data.
---@param map table
---@return string
function where.advice(map)
  local names, written = {}, {}
  for field in next, map do
    if fields.is_name(field) then names[field] = true end
  end
  for _, field in ipairs(sorted_keys(names)) do
    local shown, wanted = core.describe_key(field) == field and ('"%s"'):format(field) or "FIELD", map[field]
    local function add(operator) table.insert(written, ('{ %s, "%s", ... }'):format(shown, operator)) end
    local range = type(wanted) == "table" and wanted or {}
    if range.from then add ">=" end
    if range.below then add "<" end
    if not (range.from or range.below) then add "=" end
    if #written >= 2 * MOST_FIELDS then break end
  end
  return ("where = { %s }"):format(written[1] and table.concat(written, ", ") or '{ FIELD, "=", ... }')
end

---@param value any
---@return boolean
function where.is_map(value)
  return type(value) == "table" and rawget(value, 1) == nil and math.type((next(value))) == nil
end

--- The list for a map of values and ranges `{ from, below }`.
---@param map table
---@return phub.find.comparison[]?  nil if the map has no condition
---@return phub.find.flaw?
function where.list_of(map)
  local list = {}
  for field, wanted in next, map do
    if not fields.is_name(field) then return nil, { text = NAME } end
    if type(wanted) ~= "table" then table.insert(list, { field, "=", wanted }) end
    for key, bound in next, type(wanted) == "table" and wanted or {} do
      if not OPERATOR_OF[key] then return nil, { field = field, text = "a range has only the keys from and below" } end
      table.insert(list, { field, OPERATOR_OF[key], bound })
    end
  end
  return list[1] and list
end

-- ---- Lists

---@param list table
---@return string? problem
local function check_list(list)
  if next(list) == nil then return EMPTY end
  if where.is_map(list) then return "a map loses each condition whose value is nil, so write " .. where.advice(list) end
  local count = 0
  for _ in next, list do
    count = count + 1
    if type(list[count]) ~= "table" then return LIST end
  end
end

---@param comparison table
---@return string? problem
local function check_comparison(comparison)
  if not RELATION_OF[comparison[2]] then return COMPARISON end
  if not fields.is_name(comparison[1]) then return NAME end
  for key, value in next, comparison do
    local is_option = key == "optional" and type(value) == "boolean"
    if not (is_option or math.type(key) == "integer") then return "its only option is optional, a boolean" end
    if not is_option and key > 3 and comparison[3] ~= nil then return SURPLUS end
  end
end

--- A refusal is an answer, and no failure.
---@param err any
---@return boolean
local function is_failure(err)
  local metatable = type(err) == "table" and debug.getmetatable(err)
  return metatable and metatable.__name == "phub.error" and err.code ~= "refused" or false
end

--- A nil from a failed call says nothing about the value, so not even an optional condition may go.
---@param comparison phub.find.comparison  whose value is nil
---@return phub.find.flaw?
local function check_missing(comparison)
  local field, err = comparison[1], rawget(comparison, 4)
  if is_failure(err) then
    local text = ("the call for its value has failed with %s"):format(err.code)
    return { field = field, text = text, is_missing = true, failure = err }
  end
  if not comparison.optional then return { field = field, text = MISSING, is_missing = true } end
end

--- The two bounds of a field share a condition, which is one range of an index.
---@param conditions phub.find.condition[]
---@param comparison phub.find.comparison
---@return phub.find.flaw?
local function add(conditions, comparison)
  local field, relation, value = comparison[1], RELATION_OF[comparison[2]], fields.normalise(comparison[3])
  if value == nil then return { field = field, text = VALUE } end
  local is_bound = relation ~= "equal"
  if is_bound and type(value) == "boolean" then
    return { field = field, text = "a range has numbers or texts as its bounds" }
  end
  for _, known in ipairs(conditions) do
    local lacks_bound = is_bound and known.field == field and known.equal == nil and known[relation] == nil
    if lacks_bound and type(known.from or known.below) ~= type(value) then
      return { field = field, text = "both bounds of a range must have the same type" }
    elseif lacks_bound then
      known[relation] = value
      return nil
    end
  end
  if #conditions == MOST_FIELDS then return { text = ("at most %d fields"):format(MOST_FIELDS) } end
  table.insert(conditions, { field = field, [relation] = value })
end

---@param list? table
---@return phub.find.condition[]?
---@return phub.find.flaw?
function where.conditions(list)
  local conditions = {}
  if not list then return conditions end
  local problem = check_list(list)
  if problem then return nil, { text = problem } end
  for number, comparison in ipairs(list) do
    problem = check_comparison(comparison)
    if problem then return nil, { text = ("condition %d: %s"):format(number, problem) } end
  end
  for _, comparison in ipairs(list) do
    local flaw
    if comparison[3] == nil then flaw = check_missing(comparison) else flaw = add(conditions, comparison) end
    if flaw then return nil, flaw end
  end
  return conditions
end

return where
