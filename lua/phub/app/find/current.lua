-- Answers a plan as this node's code would see the actors: after migrate_state, with the type's defaults, and with
-- selected values that are no fields. Storages know only the stored fields, so the other actors are read and judged here.
--
-- Each actor is judged once, by one state. The actors that storages would misjudge are listed first. So one that stores
-- its new state meanwhile is listed twice rather than never.
local core = require "phub.core"
local fields = require "phub.app.find.fields"
local in_use = require "phub.app.in_use"
local order = require "phub.app.find.order"
local pages = require "phub.app.find.pages"
local program = require "phub.internal.program"
local query = require "phub.app.find.query"
local ranges = require "phub.app.find.ranges"
local states = require "phub.app.find.states"

local current = {}

local derive = query.derive

local AT_ONCE = 256 -- states that are read together
local LATE = "the find could not read all older states in time: run phub state migrate %s"

---@class phub.find.judgement
---@field def phub.actor.definition
---@field plan phub.find.plan
---@field fetch phub.find.fetch  by the stored fields
---@field deadline number
---@field shown string[]  the names that a row may lack although its state has them
---@field is_judged table<string, true>  by name
---@field rows phub.find.row[]  the best ones so far, in order
---@field total integer  of a count
local Judgement = {}
Judgement.__index = Judgement

--- A query of the stored fields that yields candidates.
---@class phub.find.source
---@field plan phub.find.plan
---@field is_exact? boolean  its rows match, and have to be read only for the values that they lack
---@field is_ordered boolean  its stored fields sort the rows as the code would

-- ---- Candidates

---@param row phub.find.row
---@return boolean
function Judgement:lacks_values(row)
  if self.plan.has_texts then return true end
  for _, field in ipairs(self.shown) do
    if row.fields[field] == nil then return true end
  end
  return false
end

--- True if the page is full, and ends before any row that follows this one.
---@param row phub.find.row
---@return boolean
function Judgement:ends_by(row)
  local plan, last = self.plan, self.rows[self.plan.limit]
  return last ~= nil and not order.is_before(plan, order.position(plan, row), order.position(plan, last))
end

---@param matches phub.find.row[]
function Judgement:add(matches)
  local plan, rows = self.plan, self.rows
  self.total = self.total + #matches
  if plan.is_count then return end
  local entering = {}
  for _, row in ipairs(matches) do
    if order.follows_cursor(plan, row) and not self:ends_by(row) then table.insert(entering, row) end
  end
  if not entering[1] then return end
  order.sort(plan, table.move(entering, 1, #entering, #rows + 1, rows))
  for i = #rows, plan.limit + 1, -1 do rows[i] = nil end
end

---@param source phub.find.source
---@param candidates phub.find.row[]
---@return phub.error?
function Judgement:judge(source, candidates)
  local matches, ids = {}, {}
  for _, row in ipairs(candidates) do
    if not self.is_judged[row.name] then
      self.is_judged[row.name] = true
      if source.is_exact and not self:lacks_values(row) then
        table.insert(matches, row)
      else
        table.insert(ids, self.def.name .. ":" .. row.name)
      end
    end
  end
  self:add(matches)
  if not ids[1] then return nil end
  local rows, err = states.rows(self.def, self.plan, ids, self.deadline)
  if not rows then return err end
  self:add(rows)
end

---@param source phub.find.source
---@param candidates phub.find.row[]
---@param is_in_order boolean  of the page
---@return boolean is_done  no later candidate can be on the page
---@return phub.error?
function Judgement:judge_all(source, candidates, is_in_order)
  local size = is_in_order and math.min(math.max(self.plan.limit, 32), AT_ONCE) or AT_ONCE
  for first = 1, #candidates, size do
    local last = math.min(first + size - 1, #candidates)
    local err = self:judge(source, table.move(candidates, first, last, 1, {}))
    if err or is_in_order and self:ends_by(candidates[last]) then return true, err end
  end
  return false
end

--- An actor can pass the boundary between two pages that are sorted by a field. So the candidates come from one such
--- page, or else from pages in the order of names.
---@param source phub.find.source
---@param first_page? phub.find.row[]  of the source, with the limit of the plan
---@return phub.error?
function Judgement:drain(source, first_page)
  local is_in_order = source.is_ordered and not self.plan.is_count
  for _, limit in ipairs(is_in_order and { self.plan.limit, query.MOST_ROWS + 1 } or {}) do
    local rows, err = first_page, nil
    first_page = nil
    if not rows then rows, err = self.fetch(derive(source.plan, { limit = limit })) end
    if err and err.code == "too_large" then break end
    if not rows then return err end
    local is_done, problem = self:judge_all(source, rows, true)
    if is_done or not rows[limit] then return problem end
  end
  local is_done, problem = false, nil
  local function fetch(plan)
    if is_done then return {} end
    return self.fetch(plan)
  end
  local _, err = pages.read(fetch, query.by_name(source.plan), math.huge, function(rows)
    is_done, problem = self:judge_all(source, rows, is_in_order and not self.plan.order)
  end)
  return problem or err
end

-- ---- Sources

--- The fields whose default may put an actor on the page, or at another place of it.
---@param def phub.actor.definition
---@param plan phub.find.plan
---@return table<string, true>
local function defaulted_fields(def, plan)
  local defaulted = {}
  if not def.defaults then return defaulted end
  if plan.order and fields.normalise(def.defaults[plan.order]) ~= nil then defaulted[plan.order] = true end
  for _, condition in ipairs(plan.conditions) do
    if not order.meets(condition, nil) then
      defaulted[condition.field] = order.meets(condition, fields.normalise(def.defaults[condition.field])) or nil
    end
  end
  return defaulted
end

---@param field string
---@param defaulted table<string, true>
---@return phub.error?
function Judgement:drain_lacking(field, defaulted)
  local plan, conditions = self.plan, { { field = field, is_absent = true } }
  for _, condition in ipairs(plan.conditions) do
    if not defaulted[condition.field] then table.insert(conditions, condition) end
  end
  return self:drain {
    plan = derive(plan, { conditions = conditions, select = { field, plan.order } }),
    is_ordered = not defaulted[plan.order],
  }
end

---@return phub.error?
function Judgement:drain_older()
  local plan = derive(self.plan, { conditions = {}, select = {}, below_version = self.def.state_version })
  local err = self:drain { plan = plan, is_ordered = not plan.order }
  if not (err and err.code == "timeout") then return err end
  program.advise(self.def.place, LATE, plan.type) -- a gateway does not pass the message on
  return core.error("timeout", LATE:format(plan.type))
end

--- Adds the actors that match by their stored fields. Their page or count is the result, if there are no other actors.
---@param min_version? integer
---@return phub.find.result?, phub.error?
function Judgement:finish(min_version)
  local plan, first_page = derive(self.plan, { min_version = min_version }), nil
  if not next(self.is_judged) then
    local result, err = self.fetch(plan)
    if err or plan.is_count then return result, err end
    for _, row in ipairs(result) do
      if self:lacks_values(row) then first_page = result end
    end
    if not first_page then return result end
  end
  if plan.is_count then plan.select = {} end
  local err = self:drain({ plan = plan, is_exact = true, is_ordered = true }, first_page)
  if err then return nil, err end
  return plan.is_count and self.total or self.rows
end

-- ---- Plans

---@param def phub.actor.definition
---@param plan phub.find.plan
---@return string[]
local function shown_names(def, plan)
  local names = {}
  for i, field in ipairs(plan.select or {}) do names[i] = field end
  if plan.select and plan.order then names[#names] = nil end -- it is there for the cursor
  if plan.select or plan.is_count then return names end
  for field, value in core.unordered_next, def.defaults or {} do
    if fields.is_name(field) and fields.normalise(value) ~= nil then table.insert(names, field) end
  end
  return names
end

---@param plan phub.find.plan
---@return boolean
local function uses_fields(plan)
  if plan.conditions[1] then return true end
  return not plan.is_count and (not plan.select or plan.select[1] ~= nil)
end

---@param def phub.actor.definition
---@param fetch phub.find.fetch
---@param plan phub.find.plan
---@param deadline number
---@param skips_older? boolean  the result is `older_state` if there are states to convert
---@return phub.find.result?, phub.error?
local function judge_plan(def, fetch, plan, deadline, skips_older)
  local self = setmetatable({ def = def, plan = plan, fetch = fetch, deadline = deadline,
    shown = shown_names(def, plan), is_judged = {}, rows = {}, total = 0 }, Judgement)
  local defaulted = defaulted_fields(def, plan)
  for field in pairs(defaulted) do
    local err = self:drain_lacking(field, defaulted)
    if err then return nil, err end
  end
  local converts = def.migrate_state and def.state_version > (plan.min_version or 1)
  local result, err = self:finish(converts and def.state_version or plan.min_version)
  if skips_older or not (converts and err and err.code == "older_state") then return result, err end
  err = self:drain_older()
  if err then return nil, err end
  return self:finish(plan.min_version)
end

--- A source with few candidates would search up to the last actor for each page. So all sources get the same range.
---@param def phub.actor.definition
---@param fetch phub.find.fetch
---@param plan phub.find.plan
---@param deadline number
---@return phub.find.row[]?, phub.error?
local function judge_in_ranges(def, fetch, plan, deadline)
  local function name_ahead(rest, count)
    local rows, err = fetch { type = plan.type, conditions = {}, select = {}, is_descending = false, after = rest.after,
      limit = math.min(count, query.MOST_ROWS), reach = count, lists_ruined = true }
    return rows and rows[1] and rows[#rows].name, err
  end
  local function fetch_range(part)
    local rows, err = fetch(part)
    while rows and rows[1] and order.is_beyond_last(part, rows[#rows].name) do rows[#rows] = nil end
    return rows, err
  end
  return ranges.read(plan, name_ahead, function(part) return judge_plan(def, fetch_range, part, deadline) end)
end

---@param fetch phub.find.fetch  by the stored fields
---@param plan phub.find.plan
---@param deadline number
---@return phub.find.result?, phub.error?
function current.find(fetch, plan, deadline)
  local def = in_use.actor_types[plan.type]
  if not def or plan.is_stored or plan.below_version or not uses_fields(plan) then return fetch(plan) end
  local continues_by_name = plan.after and not plan.order
  if not continues_by_name then return judge_plan(def, fetch, plan, deadline) end
  if not next(defaulted_fields(def, plan)) then
    local result, err = judge_plan(def, fetch, plan, deadline, true)
    if not (err and err.code == "older_state") then return result, err end
  end
  return judge_in_ranges(def, fetch, plan, deadline)
end

return current
