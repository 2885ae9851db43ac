-- The requests of `phub each`: selecting the actors, and acting on each one.
local bulk = require "phub.command.bulk"
local catalog = require "phub.find.catalog"
local core = require "phub.core"
local jobs = require "phub.command.each.job"
local method = require "phub.command.method"
local out = require "phub.command.print"
local pages = require "phub.command.pages"

local work = {}

---@class phub.each.session
---@field given table
---@field ms number  for one actor
---@field concurrency integer

local LIFETIME_S = 24 * 3600
local MARGIN_S = 3600 -- by which the keys outlive a job, for calls that are under way and clocks that differ
local ANSWER_MS, PAGE_MS = 5000, 60000

local function ask(session, ...)
  local question = { "repair_actor", ... }
  return bulk.persist(session.given, session.ms, function(node) return node:ask(question, session.ms + ANSWER_MS) end)
end

-- ---- Selecting

local function find(session, plan)
  return bulk.persist(session.given, session.ms, function(node)
    local items = {}
    local _, err = pages.read(node, core.copy(plan), math.huge, PAGE_MS, function(rows)
      for _, row in ipairs(rows) do table.insert(items, { id = plan.type .. ":" .. row.name, failures = 0 }) end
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
local function with_lives(session, candidates, plan)
  local items, problem = {}, nil
  bulk.each("reading", candidates, session.concurrency, function(item)
    local facts, err = ask(session, "inspect", item.id, session.ms, plan)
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
local function select_undeclared(session, plan, no_type)
  local items, err = list_type(session, plan.type, next(plan.conditions) == nil)
  if not items or not items[1] then return nil, err or no_type end
  return with_lives(session, items, next(plan.conditions) and plan)
end

local function call_of(id, words, options)
  local arguments = { table.unpack(words, 2) }
  return { id = id, method = words[1], words = arguments, values = method.values(arguments), options = options }
end

--- Wakes no actor.
---@param session phub.each.session
---@param plan phub.find.plan
---@param call? string[]
---@return phub.each.item[]?
---@return phub.error?
function work.select(session, plan, call)
  local _, problem =
    bulk.persist(session.given, session.ms, function(node) return node:ask { "actor_version", plan.type } end)
  local is_removed = problem and problem.code == "not_found" and not plan.type:find "^_" -- those types are phub's own
  if is_removed and not call then return select_undeclared(session, plan, problem) end
  if call and not problem then _, problem = ask(session, "check_call", call_of(plan.type .. ":any", call)) end
  if problem then return nil, problem end
  local items, err = find(session, plan)
  if not items or call then return items, err end
  return with_lives(session, items, plan)
end

-- ---- Acting

--- Why the job must not go on.
---@param job phub.each.job
---@return string?
function work.expiry(job)
  if os.time() < job.time + LIFETIME_S then return nil end
  local risk = job.call and "its key has expired, and a call could run twice" or "its list is out of date"
  return ("%s is more than 24 hours old, so %s"):format(job.path, risk)
end

---@return phub.each.outcome?  nil: it is unknown
---@return phub.error?
local function act(session, job, item)
  if not job.call then return ask(session, "delete", item.id, item.life, session.ms) end
  local options = { key = ("each-%s-%d"):format(job.key, item.failures), timeout = session.ms,
    key_lifetime = (LIFETIME_S + MARGIN_S) * 1000 }
  local outcome, err = ask(session, "call", call_of(item.id, job.call, options))
  if not err then return outcome end
  if err.code == "refused" or err.code == "abandoned" then return "refused", err end -- it may have had an effect
  return err.rolled_back and "failed" or nil, err
end

--- Acts on these items, and prints each failure.
---@param session phub.each.session
---@param job phub.each.job
---@param items phub.each.item[]
---@return { id: string, code: string, error: string }[] failures
function work.perform(session, job, items)
  local failures, obstacle = {}, nil
  bulk.each(job.call and "calling" or "deleting", items, session.concurrency, function(item)
    obstacle = obstacle or work.expiry(job)
    if obstacle then return true end
    local outcome, err = act(session, job, item)
    if outcome then obstacle = jobs.record(job, item, outcome) or obstacle end
    if outcome == "new" then bulk.note(item.id .. " was created again, and stays") end
    if not err then return false end
    out.complain(("%s: %s"):format(item.id, tostring(err)))
    table.insert(failures, { id = item.id, code = err.code, error = tostring(err) })
    return bulk.is_cluster_down(err)
  end)
  if obstacle then out.complain(obstacle) end
  return failures
end

return work
