-- The SQL of finds and of their indexes. Values are parameters. Field names are checked identifiers, written as literals
-- so that the expressions match those of an index.
local core = require "phub.app.core"
local fields = require "phub.app.find.fields"

local sql = {}

---@alias phub.find.statement string[]  the text, and then its parameters

-- The lowest and highest phub.rank of each type that a range may have.
local FLOORS = { string = [[>= '""']], number = [[> '""']] }
local CEILINGS = { string = [[<= '""']], number = "< 'false'" }

-- Plans must not depend on statistics, which may be stale.
local SET_UP = [[
select phub.verify($1::bigint, $2::bigint), set_config('statement_timeout', $3, true),
  set_config('enable_sort', 'off', true), set_config('enable_seqscan', 'off', true),
  set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true),
  set_config('max_parallel_workers_per_gather', '0', true), set_config('plan_cache_mode', 'force_custom_plan', true)]]

local SMALL_STATES = [[
select id, state from phub.child
where hub = $1::bigint and id = any (array(select decode(unnest(string_to_array($2, ',')), 'hex')))
  and owner >= 0 and coalesce(due, 0) >= 0 and octet_length(state) <= 4096]]

--- A value sorts by these two expressions. jsonb alone would compare text in the database's collation.
---@param value string  an expression of type jsonb
---@return string rank, string text
local function key_of(value) return ("phub.rank(%s)"):format(value), ('phub.text(%s) collate "C"'):format(value) end

---@param field string
---@return string rank, string text
local function key_of_field(field)
  assert(fields.is_name(field), "the name of a field must be an identifier")
  return key_of(("fields -> '%s'"):format(field))
end

--- Adds a parameter, and returns its placeholder.
---@param statement phub.find.statement
---@param value string|integer
---@param type_name string
---@return string
local function bind(statement, value, type_name)
  statement[#statement + 1] = type_name == "bytea" and "\\x" .. core.hex_encode(tostring(value)) or tostring(value)
  return ("$%d::%s"):format(#statement - 1, type_name)
end

---@param statement phub.find.statement
---@param value? phub.find.value
---@return string rank, string text
local function key_of_value(statement, value)
  return key_of(bind(statement, core.find_json(core.state_pack { value = value }), "jsonb") .. " -> 'value'")
end

---@param ... string
---@return string
local function row(...) return "(" .. table.concat({ ... }, ", ") .. ")" end

---@param statement phub.find.statement
---@param plan phub.find.plan
---@param condition phub.find.condition
---@return string?
local function test_of(statement, plan, condition)
  local rank, text = key_of_field(condition.field)
  local function compare(operator, value) return row(rank, text) .. operator .. row(key_of_value(statement, value)) end
  if condition.equal ~= nil or condition.is_absent then return compare(" = ", condition.equal) end
  local kind = type(condition.from or condition.below)
  if kind == "nil" then return nil end
  local near = condition.from and compare(" >= ", condition.from) or rank .. FLOORS[kind]
  local far = condition.below and compare(" < ", condition.below) or rank .. CEILINGS[kind]
  if plan.is_descending then near, far = far, near end
  -- "is true" hides the bound from the index, so that the scan begins at the cursor.
  if plan.after and condition.field == plan.order then near = row(near) .. " is true" end
  return near .. " and " .. far
end

---@param statement phub.find.statement
---@param plan phub.find.plan
---@param of_type string  the test for the hub and the type
---@return string[]
local function tests_of(statement, plan, of_type)
  local tests = { of_type }
  for _, condition in ipairs(plan.conditions) do tests[#tests + 1] = test_of(statement, plan, condition) end
  if plan.below_version then tests[#tests + 1] = "version < " .. bind(statement, plan.below_version, "bigint") end
  tests[#tests + 1] = ((plan.order or plan.is_count) and "(id > %s and id < %s) is true" or "id > %s and id < %s")
    :format(bind(statement, plan.type .. ":", "bytea"), bind(statement, plan.type .. ";", "bytea"))
  return tests
end

---@param statement phub.find.statement
---@param plan phub.find.plan
---@param of_type string
---@return string
local function select_count(statement, plan, of_type)
  return "select 'count'::bytea, count(*)::text from phub.fields where " ..
    table.concat(tests_of(statement, plan, of_type), " and ")
end

---@param statement phub.find.statement
---@param plan phub.find.plan
---@param of_type string
---@return string
local function select_page(statement, plan, of_type)
  local tests, order = tests_of(statement, plan, of_type), plan.order and { key_of_field(plan.order) } or {}
  order[#order + 1] = "id"
  if plan.after then
    local after = plan.order and { key_of_value(statement, plan.after.value) } or {}
    after[#after + 1] = bind(statement, plan.type .. ":" .. plan.after.name, "bytea")
    tests[#tests + 1] = row(table.unpack(order)) .. (plan.is_descending and " < " or " > ") .. row(table.unpack(after))
  end
  if plan.last then tests[#tests + 1] = "id <= " .. bind(statement, plan.type .. ":" .. plan.last, "bytea") end
  local direction = plan.is_descending and " desc" or ""
  local limit = plan.reach and "1 offset " .. bind(statement, plan.reach - 1, "bigint") or
    bind(statement, plan.limit, "bigint")
  return ("select id, fields from phub.fields where %s order by %s limit %s"):format(table.concat(tests, " and "),
    table.concat(order, direction .. ", ") .. direction, limit)
end

---@param hub integer
---@param place integer
---@param ms number
---@return phub.find.statement
local function set_up(hub, place, ms)
  local timeout = math.ceil(math.min(ms + 1, 0x7fffffff))
  return { SET_UP, tostring(hub), tostring(place), tostring(timeout) }
end

--- A transaction whose rows are an id and its fields as JSON, or whose one row has the count in place of the fields.
--- A row with an empty id stands for an older state.
---@param hub integer
---@param place integer
---@param plan phub.find.plan
---@param ms number
---@return phub.find.statement[]
function sql.find(hub, place, plan, ms)
  local statement, shown = { "" }, "fields"
  local of_type = ("hub = %s and type = %s")
    :format(bind(statement, hub, "bigint"), bind(statement, plan.type, "text"))
  if plan.select then
    shown = ("(select coalesce(jsonb_object_agg(k, fields -> k), '{}') from unnest(string_to_array(%s, ',')) k " ..
      "where fields ? k)"):format(bind(statement, table.concat(plan.select, ","), "text"))
  end
  local text = plan.is_count and select_count(statement, plan, of_type) or
    ("select id, %s::text from (%s) page"):format(shown, select_page(statement, plan, of_type))
  if plan.min_version then
    text = ("%s union all select '', '' where (select version from phub.fields where %s order by 1 limit 1) < %s")
      :format(text, of_type, bind(statement, plan.min_version, "bigint"))
  end
  statement[1] = text
  return { set_up(hub, place, ms), statement }
end

--- A transaction whose rows are an id and its packed state. It leaves out large states, and children that are being
--- started or stopped.
---@param hub integer
---@param place integer
---@param ids string[]
---@param ms number
---@return phub.find.statement[]
function sql.states(hub, place, ids, ms)
  local hex = {}
  for i, id in ipairs(ids) do hex[i] = core.hex_encode(id) end
  return { set_up(hub, place, ms), { SMALL_STATES, tostring(hub), table.concat(hex, ",") } }
end

--- What follows the name in CREATE INDEX, which takes no parameters.
---@param hub integer
---@param type_name string
---@param names string[]
---@return string
function sql.index(hub, type_name, names)
  assert(type_name:find "^[A-Za-z0-9_-]+$", "the name of a type expected")
  local columns = {}
  for i, field in ipairs(names) do columns[i] = ("(%s), (%s)"):format(key_of_field(field)) end
  return ("on phub.fields (%s, id) where hub = %d and type = '%s'"):format(table.concat(columns, ", "), hub, type_name)
end

return sql
