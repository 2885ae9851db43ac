-- The hidden actor that runs one task, or one item of a map. A cast stores the job and a timer runs it, because a cast
-- stays in its sender's outbox until its method has returned.
local answers = require "phub.app.actor.tasks.answers"
local code = require "phub.app.actor.base.code"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local errors = require "phub.internal.error"
local fence = require "phub.app.actor.tasks.fence"
local hidden = require "phub.app.actor.hidden"
local hidden_specs = require "phub.app.actor.base.hidden_specs"
local jobs = require "phub.app.actor.tasks.jobs"
local map = require "phub.app.actor.hidden.map"
local messages = require "phub.app.actor.base.messages"
local observers = require "phub.app.actor.observe.observers"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local server = require "phub.app.actor.server"

local runner = {}

local MAX_RESULT_BYTES = 1 << 20
local PROBE_MS = 60000

---@class phub.actor.item_outcome
---@field result? any
---@field error? phub.error

---@class phub.actor.runner  the state
---@field job phub.actor.job
---@field trace? phub.trace.context  of the method or task that has started the job
---@field answers? phub.actor.answers  of an item's task
---@field outcome? phub.actor.item_outcome  while it waits to be reported
local Runner = {}

local function title(job)
  return ("%s %s of %s"):format(job.index and ("item %d of the map"):format(job.index) or "the task", job.name,
    jobs.owner_id(job))
end

---@param job phub.actor.job
---@param inherited? phub.actor.answers
function Runner:start(job, inherited)
  self.answers = inherited
  self.job, self.trace = job, once.trace()
  hidden.after(0, "run", title(job))
end

-- An erasure spares the SQL outcomes of a task that still runs.
local function repeat_erasure(job)
  hidden_specs.cast(hidden_specs.new(owner.ERASURES, job.type), "add", job.type, jobs.owner_id(job))
end

-- A task's last message follows its casts in their queue.
local function finish(job, outcome)
  if once.is_owner_erased() and owner.sql_erasure() then repeat_erasure(job) end
  if job.map then
    hidden_specs.cast(job.map, "finish", job.index, outcome)
  else
    assert(fence.cast(job, messages.new(owner.ENDED)))
  end
  context.expect "delete".is_deleted = true
end

local function copy_result(job, value)
  local packed, err = core.once_pack(value, "the result")
  if packed and #packed <= MAX_RESULT_BYTES then return core.once_unpack(packed) end
  error(("%s cannot return its result: %s"):format(title(job), err and err.message or "it exceeds 1 MiB"), 0)
end

-- The job's result would be lost. The error suspends the job, whose next attempt repeats the call.
---@param job phub.actor.job
local function check_result_taken(job)
  local err = once.last_rollback(jobs.owner_id(job))
  if not err then return end
  error(("the last call of %s has failed in the owner: %s"):format(title(job), core.text(err.reason)), 0)
end

-- True for the results of `return owner:finish(result)` after an error in that method.
---@param value any
---@param err any
---@return boolean?
local function is_rollback(value, err) return value == nil and errors.is(err) and err.rolled_back end

---@return phub.actor.item_outcome
local function end_job(instance, def, ok, ...)
  local job = instance.job
  instance.job = nil
  local err = ...
  if not ok and not (errors.is(err) and err.code == "cancelled") then error(err, 0) end
  once.check_complete() -- before `finish`, after which a cancel would take a suspended task for ended
  if not ok then
    instance.call.reply = { reason = err.code }
    return { error = core.error(err.code, err.message) }
  end
  if select("#", ...) == 0 or is_rollback(...) then check_result_taken(job) end
  local reply, cause = messages.reply(...)
  instance.call.reply = reply
  if reply.reason == nil then return { result = job.map and copy_result(job, reply[1]) } end
  if cause or not job.map then
    core.log("warn", ("hub %s: %s has refused: %s"):format(registry.HUB, title(job), core.text(cause or reply.reason)))
  end
  return { error = job.map and messages.refusal(def, job.name, reply) or nil }
end

function Runner:run()
  local job, instance = self.job, context.expect "task"
  local def = assert(registry.get(job.type))
  local fn, arguments = jobs.function_of("task", def, job.name), core.copy(job.arguments)
  instance.job, instance.task_function, instance.has_cast_to_owner = job, fn, false
  instance.answers = answers.new(def, job, self.answers)
  answers.prefetch(def, instance.answers)
  local obstacle = answers.obstacle(def, self.answers)
  if obstacle then fn = function() error(obstacle, 0) end end
  once.run():set_sender("task", job.name .. " of " .. jobs.owner_id(job))
  local outcome =
    end_job(instance, def, once.run_task(fn, def.class(job.owner), table.unpack(arguments, 1, arguments.n)))
  if not (job.map and instance.has_cast_to_owner) then return finish(job, outcome) end
  self.outcome = outcome
  hidden.after(0, "report")
end

-- A call waits for the earlier casts to its target. So the task cannot end, and lose its id, before they have run.
function Runner:report()
  if self.job.map then core.hub_call(registry.HUB, jobs.owner_id(self.job), messages.PING) end
  finish(self.job, self.outcome)
end

-- The timer was abandoned, has raised a refusal, or was cancelled while it was suspended.
local function timer_discarded(instance, _, cause)
  local data = instance.data
  data.outcome = data.outcome or { error = cause or core.error("abandoned", "the item was abandoned") }
  map.cancel_open()
  hidden.after(0, "report")
end

local function describe_message(value, show)
  local timer = server.timer_message(value)
  if timer and timer[1] == "run" then return timer[2] end
  return server.describe_message(value, show)
end

-- Observers see the run of a job as a call of its owner.
local function begin_call(instance, ...)
  local call, job = server.new_call(instance, ...), instance.data and instance.data.job
  instance.call = call
  if not call then return end
  if job and call.method == "run" then
    call.id, call.type, call.method, call.index = jobs.owner_id(job), job.type, job.name, job.index
    call.kind, call.is_hidden, call.task_trace = "task", nil, instance.data.trace
    call.message = messages.new(job.name, table.unpack(job.arguments, 1, job.arguments.n))
  end
  observers.begin(call)
end

local function place_of(instance) return program.place_of(instance.task_function or Runner.report) end

---@return phub.once.task?
local function describe_task(instance)
  local job = instance.data and instance.data.job
  return job and { owner = jobs.owner_id(job), name = job.name, index = job.index }
end

--- True if the owner cannot cancel this job: it does not list the task, or this is an item whose task is gone.
---@return boolean?  nil: the owner has not answered
local function is_orphan(instance)
  local job = instance.data and instance.data.job
  if not job then return false end
  local is_unlisted = owner.is_unlisted(job, PROBE_MS)
  if is_unlisted ~= false or not job.map then return is_unlisted end
  return once.is_gone(registry.HUB, jobs.child_id(job.type, job.task))
end

--- Declares the hidden type that runs the tasks of a program's type.
---@param def phub.actor.definition
function runner.declare(def)
  hidden.declare(jobs.runner_type(def.name), Runner, { timer_discarded = timer_discarded,
    describe_message = describe_message, place_of = place_of, describe_task = describe_task, is_orphan = is_orphan,
    outlives_targets = true, code_digest = function() return code.digest(def) end }, begin_call)
end

return runner
