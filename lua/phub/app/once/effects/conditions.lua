-- A task's wait for a condition, which a layer above watches ("Waits" in doc/dev/tasks_design.md).
--
-- A wait is one entry, in the form of a step that only reads. The entry is committed with its deadline before the watch
-- begins, and with its outcome before the task goes on. The watch itself is not recorded, so a replay begins it again.
local actions = require "phub.app.once.effects.actions"
local cancels = require "phub.app.once.delivery.cancels"
local casts = require "phub.app.once.effects.casts"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local journal = require "phub.app.once.replay.journal"
local outbox = require "phub.app.once.delivery.outbox"
local retries = require "phub.app.once.replay.retries"
local values = require "phub.app.once.base.values"

local conditions = {}

---@class phub.once.condition
---@field name string  for operators
---@field body string  packed: what is asked. A replay has to ask the same
---@field child string  of the same hub, whose state is watched once the task's casts to it have run
---@field watch fun(watch: phub.once.watch): phub.once.verdict  runs in a process of its own

---@class phub.once.watch
---@field deadline number  by process.now()
---@field report fun(problem?: string)  after each attempt that has found nothing: why it has failed, if it has

---@class phub.once.verdict  is empty after the deadline
---@field value? any
---@field is_cancelled? true
---@field error? phub.error  which the task gets. If it does not catch that, its next attempt waits again

local FOREVER_MS = 1 << 50 -- so that due times are integers
local ROUNDING_MS = 1 -- after a timeout, the run's time must not precede the due time
local UNPACED_MS = 1000
local CANCELLED = { is_cancelled = true }

local Process = { __close = function(self)
  if core.alive(self.pid) then core.kill(self.pid, "kill") end
end }

-- A task that has been interrupted has no interruption any more, and its owner does not list it.
---@param run phub.once.run
---@return boolean
local function is_cancelled(run) return run.interruption == nil or run.interruption.error ~= nil end

---@param self phub.once.instance
---@param child string
local function await_casts(self, child)
  local address = values.address(self.hub, child)
  while self.queues[address] do
    core.monitor(outbox.courier_of(self, self.queues[address]))
    core.receive()
  end
end

---@param self phub.once.instance
---@param run phub.once.run
---@param condition phub.once.condition
---@param deadline number
---@return phub.once.verdict
local function await_verdict(self, run, condition, deadline)
  local function report(problem)
    run.wait_problem = problem
    if not problem and retries.recover(self) then self:checkpoint() end
  end
  local done = core.future_new()
  local watcher = self:spawn(function()
    await_casts(self, condition.child)
    done:resolve(condition.watch { deadline = deadline, report = report })
  end)
  local _ <close> = setmetatable({ pid = watcher }, Process)
  local _ <close> = run.interruption:watch(function() done:resolve(CANCELLED) end)
  return is_cancelled(run) and CANCELLED or done:await()
end

-- Many tasks may resume after a restart, or time out, at the same moment.
---@param self phub.once.instance
---@param run phub.once.run
---@param entry phub.once.entry
---@param condition phub.once.condition
---@param is_resumed boolean
---@return phub.once.verdict
local function wait(self, run, entry, condition, is_resumed)
  local left = math.max(math.min(entry.wait.ms, entry.wait.due - core.wall()), 0)
  local deadline = core.now() + left + ROUNDING_MS
  if dry.examiner then dry.stop(self, "sleep", left) end
  journal.write(self, run)
  casts.send_all(self, run)
  actions.commit_journal(self, run)
  local _ <close> = run:begin_idle(self.pid)
  if is_resumed then core.once_pace() end
  local verdict = await_verdict(self, run, condition, deadline)
  run.wait_problem = nil
  if next(verdict) == nil and left > UNPACED_MS then core.once_pace() end
  return verdict
end

---@param self phub.once.instance
---@param run phub.once.run
---@param number integer
---@param verdict phub.once.verdict
---@return phub.once.outcome
local function conclude(self, run, number, verdict)
  local entry = run.entries[number]
  if run.rules.recorded_times then entry.at = core.wall() end
  if verdict.error then
    journal.amend_last(run, "outcome", { error = verdict.error })
    return { error = verdict.error }
  end
  if verdict.is_cancelled then
    entry.outcome = { error = cancels.error(), is_interrupted = true }
  else
    entry.outcome = { reply = values.pack({ verdict.value, n = verdict.value and 1 or 0 }, "the reader's result") }
  end
  journal.write(self, run)
  journal.update(self, run, number)
  actions.commit_journal(self, run)
  return entry.outcome
end

--- Waits for up to `ms`. Only for a task, outside of a step. Raises `cancelled`, or the error of the watch.
---@param ms number
---@param condition phub.once.condition
---@return any  nil after the deadline
function conditions.await(ms, condition)
  local self = core.once_instance(core.self())
  local run = self.run
  core.check_wait()
  ms = math.ceil(math.max(math.min(ms, FOREVER_MS), 0))
  local new = { kind = "step", id = values.new_id(), name = "wait " .. condition.name, is_query = true, is_kept = true,
    body = condition.body, wait = { ms = ms, due = core.wall() + ms } }
  local entry, number = journal.next_entry(self, run, new)
  run.waits = run.waits + 1
  local outcome = entry.outcome
  if not outcome then
    core.hold_callers(true) -- as in a step: a replay would skip what other coroutines do meanwhile
    if dry.examiner and is_cancelled(run) then dry.stop(self, "action") end
    local verdict = is_cancelled(run) and CANCELLED or wait(self, run, entry, condition, entry.id ~= new.id)
    outcome = conclude(self, run, number, verdict)
    core.hold_callers(false)
  end
  if outcome.is_interrupted then
    run.interruption = nil
    cancels.count_fenced_call()
  end
  return (actions.results_of(outcome))
end

return conditions
