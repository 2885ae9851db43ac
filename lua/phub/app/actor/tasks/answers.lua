-- The answers of actor.changed that a task passes on to its items, and to the methods that it calls in its owner.
--
-- Answers travel in the origin of a message, so a replay does not compare them. A deploy may come between the sender and
-- the receiver, in either direction:
--
-- 1. The sender's code lacked the marker, and the new code has it. Its replay will answer false, so the receiver does.
-- 2. The sender has got true, and the receiver's node lacks the marker. The receiver waits for code that has it.
local code = require "phub.app.actor.base.code"
local core = require "phub.app.core"
local marker_names = require "phub.app.actor.tasks.marker_names"
local once = require "phub.app.once"
local parents = require "phub.app.actor.tasks.parents"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"

local answers = {}

local next = core.unordered_next

---@class phub.actor.answers
---@field code? integer  the digest of the type on the sender's node
---@field tasks table<string, integer>  that digest for the sender and for the tasks whose item it is, by their names
---@field given? table<string, boolean>  by the name of the marker
---@field needed? table<string, true>  the markers that the receiver's code must have
---@field computed? string[]  the latest names that are no constants
---@field parent? string  the child that has further answers, which 0.5.0 has not passed on
---@field are_lost? true  of a parent that has ended

local MAX_COMPUTED = 100 -- a loop may make a name in each round, and every call carries the answers
local LACKS_MARKER = "the task has taken the new branch of the marker %q, which the code on %s lacks. " ..
  "A rollback has to keep the marker and its branch"
local LACKS_OLD_BRANCH = "the task has taken the old branch of the marker %q, which this code has settled. " ..
  "Keep both branches until phub check finds no such run"
local UNKNOWN = "work that 0.5.0 has begun cannot get its task's answer for the marker %q, and takes the new " ..
  "branch. If the marker is newer than the task, check %s"

--- The answers with which a task or an item begins.
---@param def phub.actor.definition
---@param job phub.actor.job
---@param inherited? phub.actor.answers
---@return phub.actor.answers
function answers.new(def, job, inherited)
  local own = inherited and core.copy(inherited) or { tasks = {}, parent = job.map }
  own.code = code.digest(def)
  own.tasks[job.name] = own.tasks[job.name] or own.code
  return own
end

--- The answers that have come with the running method's message.
---@return phub.actor.answers?
function answers.received()
  local origin = once.run().message.origin
  return origin and origin.answers
end

---@param def phub.actor.definition
---@param known phub.actor.answers
---@param name string
---@return boolean?
local function inherited_answer(def, known, name)
  if known.given and known.given[name] ~= nil then return known.given[name] end
  for task, digest in next, known.tasks do
    local fn = (def.members.tasks or def.tasks)[task]
    if fn and digest ~= code.digest(def) and marker_names.may_ask(def, fn, name) then return false end
  end
end

---@param instance phub.actor.instance
---@param def phub.actor.definition
---@param name string
local function warn_of_unknown(instance, def, name)
  for _, fn in next, def.members.tasks or def.tasks do
    if fn ~= instance.task_function and marker_names.is_in_function(def, fn, name) then
      program.warn_once(program.place_of(fn), UNKNOWN, name, (select(2, core.once_child())))
    end
  end
end

---@param def phub.actor.definition
---@param known? phub.actor.answers
---@return string?
local function parent_of(def, known)
  if known then return known.parent end
  return parents.of_method(def)
end

--- Fetches missing answers before a method or an item begins, since a marker may be in code that cannot wait.
---@param def phub.actor.definition
---@param own? phub.actor.answers  of an item
function answers.prefetch(def, own)
  local parent = parent_of(def, own or answers.received())
  if not (parent and marker_names.has_any(def)) then return end
  local _ <close> = own and once.run():begin_idle(core.self())
  parents.fetch(parent)
end

-- The answers of the nearest parent that decides on this marker, if `known` is incomplete and does not. May wait.
---@param instance phub.actor.instance
---@param def phub.actor.definition
---@param known? phub.actor.answers
---@param name string
---@return phub.actor.answers?
local function fetch_missing(instance, def, known, name)
  local parent = parent_of(def, known)
  if not (parent and once.is_marker_undecided(name)) then return nil end
  if known and inherited_answer(def, known, name) ~= nil then return nil end
  local are_lost = false
  for _, fetched in ipairs(parents.fetch(parent)) do
    if inherited_answer(def, fetched, name) ~= nil then return fetched end
    if fetched.are_lost then are_lost = true end
  end
  if are_lost then warn_of_unknown(instance, def, name) end
end

---@param instance phub.actor.instance
---@param def phub.actor.definition
---@param name string
---@param answer boolean
---@param is_settled boolean
local function remember(instance, def, name, answer, is_settled)
  local own = assert(instance.answers)
  own.given = own.given or {}
  if own.given[name] ~= nil then return end
  own.given[name] = answer
  if not marker_names.is_in_function(def, instance.task_function, name) then
    own.computed = own.computed or {}
    table.insert(own.computed, name)
    if #own.computed > MAX_COMPUTED then own.given[table.remove(own.computed, 1)] = nil end
  elseif answer and not is_settled then
    own.needed = own.needed or {}
    own.needed[name] = true
  end
end

--- actor.changed
---@param instance phub.actor.instance
---@param name string
---@param is_settled boolean
---@return boolean
function answers.ask(instance, name, is_settled)
  local job = instance.job
  local def = job and registry.get(job.type) or instance.def
  local known = job and instance.answers or answers.received()
  local fetched = fetch_missing(instance, def, known, name)
  known = fetched or known
  local is_declined = known ~= nil and inherited_answer(def, known, name) == false
  local answer = once.pass_marker(name, is_settled, is_declined)
  if is_settled and not answer then
    local inherited = fetched or job and instance.data.answers or answers.received()
    local given = inherited and inherited.given or {}
    if given[name] == false then error(LACKS_OLD_BRANCH:format(name), 0) end
    answer = true
  end
  if job then remember(instance, def, name, answer, is_settled) end
  return answer
end

--- Has the running task's messages carry its answers, until the result is closed.
---@return table?
function answers.attach()
  local instance = once.server()
  if not instance.job then return nil end
  return once.run():attach_answers(core.copy(instance.answers))
end

-- An unrelated task may have a marker of the same name. So the whole type counts only if no sender is left in it.
---@param def phub.actor.definition
---@param received phub.actor.answers
---@param name string
---@return boolean
local function has_marker(def, received, name)
  local has_sender = false
  for task in next, received.tasks do
    local fn = (def.members.tasks or def.tasks)[task]
    if fn and marker_names.is_in_function(def, fn, name) then return true end
    has_sender = has_sender or fn ~= nil
  end
  return not has_sender and marker_names.is_in_type(def, name)
end

--- Why this node must not run a method or an item with these answers; nil if it may.
---@param def phub.actor.definition
---@param received? phub.actor.answers
---@return string?
function answers.obstacle(def, received)
  if not (received and received.needed) or received.code == code.digest(def) then return nil end
  for name in next, received.needed do
    if not has_marker(def, received, name) then return LACKS_MARKER:format(name, core.node_self()) end
  end
end

return answers
