-- Lists the actors on which `phub each` is to act, and warns of those that its conditions may miss. Wakes no actor.
local bulk = require "phub.command.bulk"
local catalog = require "phub.find.catalog"
local core = require "phub.core"
local misses = require "phub.command.each.misses"
local out = require "phub.command.print"
local pages = require "phub.command.pages"
local work = require "phub.command.each.work"

local selection = {}

local PAGE_MS = 60000

local function warn(text) out.complain("warning: " .. text) end

local function ask(session, question)
  return bulk.persist(session.given, session.ms, function(node) return node:ask(question) end)
end

local function lacks_any(row, fields)
  for _, field in ipairs(fields) do
    if row.fields[field] == nil then return true end
  end
  return false
end

---@param session phub.each.session
---@param plan phub.find.plan
---@param lacking? string[]  only actors that lack one of these fields
---@return phub.each.item[]?, phub.error?
local function find(session, plan, lacking)
  return bulk.persist(session.given, session.ms, function(node)
    local items = {}
    local _, err = pages.read(node, core.copy(plan), math.huge, PAGE_MS, function(rows)
      for _, row in ipairs(rows) do
        if not lacking or lacks_any(row, lacking) then
          table.insert(items, { id = plan.type .. ":" .. row.name, failures = 0 })
        end
      end
    end)
    return items, err
  end)
end

-- A query waits for a node to hold each actor, and no node holds one whose type is gone.
local function list_type(session, type_name, with_tasks)
  local is_wanted = { [type_name] = true, ["_task." .. type_name] = with_tasks }
  return bulk.persist(session.given, session.ms, function(node)
    local items, part = {}, 0
    while part do
      local page, err = node:ask { "state_ids", catalog.HUB, part }
      if not page then return nil, err end
      for _, id in ipairs(page.ids) do
        if is_wanted[id:match "^([^:]*):"] then table.insert(items, { id = id, failures = 0 }) end
      end
      part = page.next
    end
    return items
  end)
end

-- An actor may have been created again since the listing, so its life and its fields come from one read.
local function with_lives(session, candidates, plan, is_decoded)
  local items, problem = {}, nil
  bulk.each("reading", candidates, session.concurrency, function(item)
    local facts, err = work.ask(session, "inspect", item.id, session.ms, plan, is_decoded)
    if err then
      err.message = item.id .. ": " .. err.message
      problem = problem or err
      return true
    end
    item.life = facts.life
    if item.life and facts.matches ~= false then table.insert(items, item) end
  end)
  if problem then return nil, problem end
  table.sort(items, function(a, b) return a.id < b.id end)
  return items
end

-- Without conditions, this includes what no code would ever end: tasks, and deleted actors that stay for their keys.
local function select_undeclared(session, plan, words, no_type)
  local items, err = list_type(session, plan.type, next(plan.conditions) == nil)
  if not items or not items[1] then return nil, err or no_type end
  for _, reading in ipairs(misses.other_readings(words)) do warn(reading.advice) end
  return with_lives(session, items, next(plan.conditions) and plan)
end

-- The actors that match only by a default which they have not stored. A field that a query does not see may also hold a
-- table, or be set by a migration, so the node judges each candidate.
---@param session phub.each.session
---@param plan phub.find.plan
---@return phub.each.item[]?, phub.error?
local function select_by_defaults(session, plan)
  if not plan.conditions[1] then return {} end
  local is_met, err = ask(session, { "matching_defaults", plan })
  if err and err.code ~= "not_supported" then return nil, err end
  if err and ask(session, { "has_defaults", plan.type }) then
    warn("on phub 0.5.0, conditions miss defaults that are not stored; first run phub state migrate " .. plan.type)
  end
  if err or not next(is_met) then return {} end
  local wider = core.copy(plan)
  wider.conditions = {}
  for _, condition in ipairs(plan.conditions) do
    if is_met[condition.field] then
      table.insert(wider.select, condition.field)
    else
      table.insert(wider.conditions, condition)
    end
  end
  local candidates, problem = find(session, wider, wider.select)
  if not candidates then return nil, problem end
  return with_lives(session, candidates, plan, true)
end

-- Defaults come first, so an actor that stores them meanwhile is found twice rather than never.
---@param session phub.each.session
---@param plan phub.find.plan
---@return phub.each.item[]?, phub.error?
local function select_declared(session, plan)
  local items, err = select_by_defaults(session, plan)
  if not items then return nil, err end
  local stored, problem = find(session, plan)
  if stored and session.given.delete then stored, problem = with_lives(session, stored, plan) end
  if not stored or not items[1] then return stored, problem end
  bulk.note(("including %s by a default that is not stored, which phub find does not see")
    :format(bulk.counted(#items, "actor")))
  local is_listed = {}
  for _, item in ipairs(items) do is_listed[item.id] = true end
  for _, item in ipairs(stored) do
    if not is_listed[item.id] then table.insert(items, item) end
  end
  return items
end

---@param session phub.each.session
---@param plan phub.find.plan
---@param words string[]
---@param version integer
---@param is_empty boolean  no actor has matched
---@return string[]?, phub.error?
local function explain_misses(session, plan, words, version, is_empty)
  return bulk.persist(session.given, session.ms, function(node)
    local texts, err = {}, nil
    local function first_row(wanted)
      local row
      err = err or select(2, pages.read(node, wanted, 1, PAGE_MS, function(rows) row = rows[1] end))
      return row
    end
    misses.add_other_types(first_row, plan.type, words, texts)
    misses.add_older_states(first_row, plan.type, version, texts)
    if is_empty then
      misses.add_foreign_syntax(words, texts)
      misses.add_unknown_fields(first_row, plan, texts)
    end
    return texts, err
  end)
end

---@param session phub.each.session
---@param plan phub.find.plan
---@param words string[]  its conditions, as the operator has written them
---@return phub.each.item[]?
---@return phub.error?
function selection.list(session, plan, words)
  local call = session.given.call
  local version, problem = ask(session, { "actor_version", plan.type })
  local is_removed = problem and problem.code == "not_found" and not plan.type:find "^_" -- those types are phub's own
  if is_removed and not call then return select_undeclared(session, plan, words, problem) end
  if call and not problem then problem = select(2, work.check_call(session, plan.type, call)) end
  if problem then return nil, problem end
  local items, err = select_declared(session, plan)
  if not items or not words[1] then return items, err end
  local texts, failure = explain_misses(session, plan, words, version, #items == 0)
  if not texts then warn("the search for actors that the conditions miss has failed: " .. tostring(failure)) end
  for _, text in ipairs(texts or {}) do warn(text) end
  return items
end

return selection
