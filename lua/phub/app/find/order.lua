-- The order and the conditions of a plan, for rows that the calling node judges itself. lua/src/app/find/selection.c and
-- sql.lua have the same rules.
local core = require "phub.core"
local fields = require "phub.app.find.fields"
local task = require "phub.app.find.task"

local order = {}

local RANKS = { ["nil"] = 0, string = 1, number = 2, boolean = 3 }

local is_text_less = core.row_key_is_less -- by bytes, whatever the locale

---@param a? phub.find.value
---@param b? phub.find.value
---@return boolean
local function is_less(a, b)
  local kind = type(a)
  if kind ~= type(b) then return RANKS[kind] < RANKS[type(b)] end
  if kind == "string" then return is_text_less(a, b) end
  if kind == "number" then return a < b end
  return a == false and b == true
end

---@param plan phub.find.plan
---@param row phub.find.row
---@return phub.find.position
function order.position(plan, row) return { name = row.name, value = fields.normalise(row.fields[plan.order]) } end

---@param plan phub.find.plan
---@param a phub.find.position
---@param b phub.find.position
---@return boolean
function order.is_before(plan, a, b)
  if plan.is_descending then a, b = b, a end
  if a.value == b.value then return is_text_less(a.name, b.name) end
  return is_less(a.value, b.value)
end

---@param plan phub.find.plan
---@param row phub.find.row
---@return boolean
function order.follows_cursor(plan, row)
  return not plan.after or order.is_before(plan, plan.after, order.position(plan, row))
end

---@param plan phub.find.plan
---@param name string
---@return boolean
function order.is_beyond_last(plan, name) return plan.last ~= nil and is_text_less(plan.last, name) end

---@param condition phub.find.condition
---@param value? phub.find.value
---@return boolean
function order.meets(condition, value)
  local from, below = condition.from, condition.below
  if condition.equal ~= nil then return value == condition.equal end
  if from and (type(value) ~= type(from) or is_less(value, from)) then return false end
  return not below or type(value) == type(below) and is_less(value, below)
end

--- Sorts the rows in place. A merge sort, because table.sort cannot let other processes run.
---@param plan phub.find.plan
---@param rows phub.find.row[]
function order.sort(plan, rows)
  local count, pace = #rows, task.pacer()
  local source, target, row_at = {}, {}, {}
  for i, row in ipairs(rows) do
    source[i] = order.position(plan, row)
    row_at[source[i]] = row
    pace()
  end
  local width = 1
  while width < count do
    for first = 1, count, 2 * width do
      local middle, last = first + width, math.min(first + 2 * width - 1, count)
      local left, right = first, middle
      for at = first, last do
        local takes_right = left == middle or right <= last and order.is_before(plan, source[right], source[left])
        if takes_right then
          target[at], right = source[right], right + 1
        else
          target[at], left = source[left], left + 1
        end
        if at % 256 == 0 then pace() end
      end
    end
    source, target = target, source
    width = 2 * width
  end
  for i, position in ipairs(source) do rows[i] = row_at[position] end
end

return order
