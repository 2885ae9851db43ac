-- The requests of `phub each` that act on each actor.
local bulk = require "phub.command.base.bulk"
local jobs = require "phub.app.command.each.job"
local method = require "phub.app.command.base.method"
local out = require "phub.command.base.print"

local work = { NO_LIFE = "none" } -- as in phub.app.actor.repair

---@class phub.each.session
---@field given table
---@field ms number  for one actor
---@field concurrency integer

local LIFETIME_S = 24 * 3600
local MARGIN_S = 3600 -- by which the keys outlive a job, for calls that are under way and clocks that differ
local ANSWER_MS = 5000

work.LIFETIME_S = LIFETIME_S

--- Sends a request of phub.app.actor.repair.
---@param session phub.each.session
---@param ... any
---@return any, phub.error?
function work.ask(session, ...)
  local question = { "repair_actor", ... }
  return bulk.persist(session.given, session.ms, function(node) return node:ask(question, session.ms + ANSWER_MS) end)
end

local function call_of(id, words, options)
  local arguments = { table.unpack(words, 2) }
  return { id = id, method = words[1], words = arguments, values = method.values(arguments), options = options }
end

--- Checks the method and its arguments.
---@param session phub.each.session
---@param type_name string
---@param call string[]
---@return true?, phub.error?
function work.check_call(session, type_name, call)
  return work.ask(session, "check_call", call_of(type_name .. ":any", call))
end

--- Why the job must not go on.
---@param job phub.each.job
---@return string?
function work.expiry(job)
  if os.time() < job.time + LIFETIME_S then return nil end
  local risk = job.call and "its key has expired, and a call could run twice" or "its list is out of date"
  return ("%s is more than 24 hours old, so %s"):format(job.path, risk)
end

--- Tasks may outlast all that was stored of their owner.
---@param session phub.each.session
---@param id string
---@return phub.each.outcome?, phub.error?
local function erase_orphans(session, id)
  local outcome, err = work.ask(session, "erase", id, work.NO_LIFE, session.ms)
  if outcome == "done" then return "gone" end
  return outcome, err
end

---@return phub.each.outcome?  nil: it is unknown
---@return phub.error?
local function act(session, job, item)
  if job.erases and item.life == work.NO_LIFE then return erase_orphans(session, item.id) end
  if not job.call then return work.ask(session, job.erases and "erase" or "delete", item.id, item.life, session.ms) end
  local options = { key = ("each-%s-%d"):format(job.key, item.failures), timeout = session.ms,
    key_lifetime = (LIFETIME_S + MARGIN_S) * 1000 }
  local outcome, err = work.ask(session, "call", call_of(item.id, job.call, options))
  if not err then return outcome end
  if err.code == "refused" or err.code == "abandoned" then return "refused", err end -- it may have had an effect
  return err.rolled_back and "failed" or nil, err
end

--- Acts on the open items, and prints each failure.
---@param session phub.each.session
---@param job phub.each.job
---@param items fun(): phub.each.item?
---@return { id: string, code: string, error: string }[] failures  only with --json
function work.perform(session, job, items)
  local failures, obstacle = {}, nil
  bulk.stream(job.call and "calling" or "deleting", job.counts.open, items, session.concurrency, function(item)
    obstacle = obstacle or work.expiry(job)
    if obstacle then return true end
    local outcome, err = act(session, job, item)
    if outcome then obstacle = jobs.record(job, item, outcome) or obstacle end
    if outcome == "new" then bulk.note(item.id .. " was created again, and stays") end
    if not err then return false end
    out.complain(("%s: %s"):format(item.id, tostring(err)))
    if session.given.json then table.insert(failures, { id = item.id, code = err.code, error = tostring(err) }) end
    return bulk.is_cluster_down(err)
  end)
  if obstacle then out.complain(obstacle) end
  return failures
end

return work
