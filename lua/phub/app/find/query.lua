-- Checks a query and turns it into a plan, which all storages execute. Then turns their rows into a page.
local core = require "phub.app.core"
local cursor = require "phub.app.find.cursor"
local fields = require "phub.app.find.fields"
local order = require "phub.app.find.order"
local schema = require "phub.internal.schema"
local task = require "phub.app.find.task"
local where = require "phub.app.find.where"

local query = { DEFAULT_LIMIT = 100, MOST_ROWS = 1000 }

---@class phub.find.range
---@field from? string|number  inclusive
---@field below? string|number  exclusive

---@class phub.find.query
---@field where? phub.find.comparison[]
---@field order? string  a field, with "-" before it for descending order; default: by name
---@field select? string[]  the fields to return; default: all
---@field limit? integer  1 to 1,000; default: all
---@field after? string  `next` of the previous page
---@field min_version? integer  the query fails while an actor of the type has an older state
---@field timeout? number  ms; default 10,000

---@class phub.find.row
---@field name string
---@field fields table<string, any>  only a selected one can be another value than a phub.find.value
---@field texts? table<string, phub.value_text.short>  with `has_texts`

---@class phub.find.page
---@field [integer] phub.find.row
---@field next? string  nil on the last page

---@alias phub.find.result any  the rows of a plan, or an integer if the plan is a count

---@class phub.find.condition : phub.find.range
---@field field string
---@field equal? phub.find.value
---@field is_absent? true  only states without the field match

---@class phub.find.plan
---@field type string
---@field conditions phub.find.condition[]
---@field order? string
---@field is_descending boolean
---@field select? string[]  ends with the order
---@field limit integer  one more than the page has
---@field is_count? true  the result is the number of matches instead of rows
---@field after? phub.find.position
---@field last? string  by name: the page ends with this name at the latest
---@field reach? integer  asks for about the reach-th name after the cursor, as the last row
---@field is_ranged? true  a node scans only the names between `after` and `last`
---@field min_version? integer
---@field below_version? integer  only older states match
---@field is_stored? true  judges the stored fields, whatever the code would make of them
---@field has_texts? true  for operators: each state is read, and its row gets the exact texts of its values
---@field lists_ruined? boolean  the name of a ruined actor tells whether the page needs it

local MOST_SELECTED = 100
local RELATIONS = { [0] = "equal", "from", "below" } -- lph_relation

---@type table<string, phub.schema.rule>
local RULES = {
  where = schema.table,
  order = function(value)
    if type(value) ~= "string" or not fields.is_name(value:match "^%-?(.*)") then return '"FIELD" or "-FIELD"' end
  end,
  select = function(value)
    if not fields.is_list(value, MOST_SELECTED) then return ("a list of up to %d field names"):format(MOST_SELECTED) end
  end,
  limit = schema.integer(1, query.MOST_ROWS),
  after = function() end, -- depends on the order
  min_version = schema.integer(1, 0xffffffff),
  timeout = schema.ms,
}

---@param key string
---@param problem? string
---@return nil, phub.error
local function refuse(key, problem) return core.refuse("invalid_argument", key, problem) end

--- The name may come from a user, so the message has it only if it looks like a field's. `err.key` always has it.
---@param parent string  empty for the query itself
---@param name string
---@param problem? string
---@return nil, phub.error
local function refuse_name(parent, name, problem)
  local key = parent == "" and name or parent .. "." .. name
  local described = core.describe_key(name)
  local _, err = refuse(described == name and key or parent .. described, problem)
  err.key = key
  return nil, err
end

---@param flaw phub.find.flaw
---@return phub.error
local function error_of(flaw)
  if flaw.field then return select(2, refuse_name("where", flaw.field, flaw.text)) end
  return select(2, refuse("where", flaw.text))
end

---@param type_name string
---@param given phub.find.query
---@param has_map? boolean  `where` is a map of values and ranges
---@return phub.find.plan?
---@return phub.error?  `invalid_argument`, with `key`
---@return phub.find.flaw?  if the error concerns the conditions
function query.plan(type_name, given, has_map)
  local key, message = schema.check(given, RULES, schema.describe)
  if fields.is_name(key) then return refuse_name("", key, message) end
  if key ~= nil then return refuse("a key of the query", message) end
  local list, conditions, flaw = given.where, nil, nil
  if list and has_map then list, flaw = where.list_of(list) end
  if not flaw then conditions, flaw = where.conditions(list) end
  if flaw then return nil, error_of(flaw), flaw end
  local after = cursor.read(given.order, given.after)
  if given.after ~= nil and not after then return refuse("after", "this is no cursor of a query with this order") end
  local field = given.order and given.order:match "^%-?(.*)"
  local select = given.select and { table.unpack(given.select) }
  if select then select[#select + 1] = field end
  return {
    type = type_name, conditions = conditions, order = field, is_descending = field ~= given.order, select = select,
    limit = math.floor(given.limit or query.DEFAULT_LIMIT) + 1, after = after,
    min_version = given.min_version and math.floor(given.min_version),
    lists_ruined = not field and not given.min_version,
  }
end

--- A copy of the plan with some changes.
---@param plan phub.find.plan
---@param changes table
---@return phub.find.plan
function query.derive(plan, changes)
  local copy = {}
  for key, value in pairs(plan) do copy[key] = value end
  for key, value in pairs(changes) do copy[key] = value end
  return copy
end

--- The plan that counts the rows of all pages of `plan`.
---@param plan phub.find.plan
---@return phub.find.plan
function query.counting(plan)
  return { type = plan.type, conditions = plan.conditions, min_version = plan.min_version, is_descending = false,
    limit = 0, is_count = true }
end

--- A copy of a plan or a count that lists the same actors by name. Without its order, the plan loses its cursor too.
---@param plan phub.find.plan
---@return phub.find.plan
function query.by_name(plan)
  local copy = core.copy(plan)
  if plan.order then copy.after = nil end
  copy.order = nil
  copy.is_descending = false
  copy.is_count = nil
  return copy
end

--- An empty selection for the plan (lua/src/app/find/find.c), which the caller closes.
---@param plan phub.find.plan
---@param conditions? phub.find.condition[]  instead of the plan's
---@return any
function query.selection(plan, conditions)
  local pack, after = core.state_pack, plan.after or {}
  local packed = pack(plan.limit) .. pack(plan.below_version or 0) .. pack(plan.order) .. pack(plan.is_descending) ..
    pack(after.value) .. pack(after.name)
  for _, condition in ipairs(conditions or plan.conditions) do
    if condition.is_absent then packed = packed .. pack(condition.field) .. pack(0) .. pack(nil) end
    for number, relation in pairs(RELATIONS) do
      local value = condition[relation]
      if value ~= nil then packed = packed .. pack(condition.field) .. pack(number) .. pack(value) end
    end
  end
  return core.find_selection(packed)
end

---@param plan phub.find.plan
---@param selection any
---@return phub.find.row[]
function query.rows(plan, selection)
  local rows, pace = {}, task.pacer()
  for number = 1, plan.limit do
    local name, all = selection:row(number)
    if not name then break end
    rows[number] = { name = name, fields = fields.pick(all, plan.select) }
    pace()
  end
  return rows
end

---@param plan phub.find.plan
---@return nil, phub.error
function query.refuse_older(plan)
  return nil, core.error("older_state", ("some states are older than version %d: run phub state migrate %s")
    :format(plan.min_version, plan.type))
end

---@param given phub.find.query
---@param plan phub.find.plan
---@param rows phub.find.row[]
---@return phub.find.page
function query.page(given, plan, rows)
  local page = {}
  for i = 1, math.min(#rows, plan.limit - 1) do
    page[i] = { name = rows[i].name, fields = fields.pick(rows[i].fields, given.select) }
  end
  local last = rows[plan.limit] and rows[plan.limit - 1]
  if last then page.next = cursor.write(given.order, order.position(plan, last)) end
  return page
end

return query
