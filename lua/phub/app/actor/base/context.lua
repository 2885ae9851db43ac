-- Which actor's method, if any, the calling code belongs to.
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"

local context = {}

---@class phub.actor.instance  the state of an actor's gen_server
---@field def phub.actor.definition
---@field data? table|string  `self`, which is saved, and may be packed between methods; nil while there is no actor
---@field fields? table|false  `self` of the running method, also while the actor does not exist yet
---@field caller? string  of the running method, as are the next fields
---@field call? phub.actor.call|false  unless the method is only counted
---@field counters? phub.inspect.method|false  if it is only counted
---@field began_at? number
---@field has_refused? boolean
---@field refusal? phub.error  the latest that a helper has returned
---@field is_deleted? boolean
---@field transaction? phub.rows.transaction  once the method has used rows
---@field logged_reply? phub.actor.reply  the last refusal that the log has
---@field first_transaction? phub.rows.transaction  that of the first run, during its rehearsal
---@field is_migrated? true  its start has needed migrate_state
---@field store? phub.rows.store  once any method has used rows
---@field history? phub.actor.history  once any method has begun, if the type has that option
---@field records? table<string, any>  the method's changes in phub.actor.records
---@field task_changes? phub.actor.task_changes  once the method has started or cancelled a task
---@field schedules? table<string, integer|string>  by the timer's name: those that the method has set
---@field timer_totals? phub.actor.timer_totals  once the method has set or cancelled a timer
---@field batch? phub.actor.batch  once the method has emitted an event
---@field owes_notice boolean  see phub.actor.notices
---@field unpaced_bytes? integer  of the batches since the last wait for a commit, in phub.actor.events
---@field replayed_timer? { event: table, fired_at: integer? }  see phub.once.host
---@field ids? integer  how many ids of tasks or maps the method has made
---@field from? phub.once.from  of a hidden actor's call, unless its reply is deferred
---@field job? phub.actor.job  while the function of a task or an item runs
---@field task_function? function  that function
---@field answers? phub.actor.answers  of that function
---@field has_cast_to_owner? boolean  of that function
local Instance = {}

---@param def phub.actor.definition
---@return phub.actor.instance
function context.new(def)
  -- With room for what the first method sets, so that the table is not rehashed.
  return setmetatable({ def = def, owes_notice = false, fields = false, call = false, counters = false,
    is_deleted = false, has_refused = false, data = nil, began_at = nil }, Instance)
end

---@param state any  of a gen_server
---@return boolean
function context.is_instance(state) return getmetatable(state) == Instance end

-- The functions of phub.actor that a task may use. The others would act on its hidden actor.
local IN_TASKS = { name = true, caller = true, step = true, map = true, emit = true, changed = true, wait = true }
local ONLY_IN_TASKS = { map = true, wait = true }

--- The instance whose method or task is running; nil outside methods and inside steps.
---@return phub.actor.instance?
function context.current()
  local instance, is_in_step = once.server()
  return not is_in_step and getmetatable(instance) == Instance and instance or nil
end

---@class phub.actor.reader  what stands for the instance while a reader runs
---@field def phub.actor.definition
---@field name string
---@field caller? string
---@field call? phub.actor.call
---@field refusal? phub.error
---@field has_read_clock? true
---@field transaction? phub.rows.transaction

---@return phub.actor.reader?
function context.reader() return once.subject "reader" end

--- The instance whose method is running. Raises if there is none. What a step may do, a reader may do too.
---@param what string  the function of phub.actor that asks
---@param allows_step? boolean
---@return phub.actor.instance
function context.expect(what, allows_step)
  local instance, is_in_step = once.server()
  if getmetatable(instance) ~= Instance then
    local place = ONLY_IN_TASKS[what] and "a task, and not in another process" or "a method of an actor"
    local reader = context.reader() or mistakes.raise("actor.%s works only inside %s", what, place)
    if not allows_step then mistakes.raise("actor.%s does not work in a reader, which changes nothing", what) end
    return reader --[[@as phub.actor.instance]]
  end
  if instance.job and not IN_TASKS[what] then
    mistakes.raise("actor.%s does not work in a task, which has no state: call a method of the owner", what)
  end
  if is_in_step and not allows_step then
    mistakes.raise("actor.%s does not work inside a step, which a replay skips: call it after the step", what)
  end
  return instance
end

return context
