-- What a node tells about its exactly_once children, and `phub abandon`. A child that is suspended or waits cannot read
-- its mailbox, so these functions work on its instance from another process.
local backlog = require "phub.app.once.delivery.backlog"
local cancels = require "phub.app.once.delivery.cancels"
local causes = require "phub.internal.causes"
local core = require "phub.app.core"
local deadlock = require "phub.app.once.delivery.deadlock"
local divergence = require "phub.app.once.replay.divergence"
local entries = require "phub.app.once.replay.entries"
local failure = require "phub.app.once.failure"
local instances = require "phub.app.once.base.instance"
local outbox = require "phub.app.once.delivery.outbox"
local reminders = require "phub.app.once.delivery.reminders"
local run_ids = require "phub.app.once.run_ids"
local timeline = require "phub.app.once.timeline"
local values = require "phub.app.once.base.values"

local control = {}

---@class phub.once.suspension
---@field error string
---@field attempts integer
---@field journal string[]  the message, and then each entry
---@field is_cut? true  a value in the journal is shortened

---@class phub.once.failing_cast
---@field id string  see run_ids.lua
---@field hub string
---@field child string
---@field message string
---@field is_cut? true  a value in the message is shortened
---@field error string
---@field attempts integer

---@class phub.once.status
---@field suspended? phub.once.suspension
---@field failing_casts? phub.once.failing_cast[]
---@field running? { message: string, ms: integer }  the callback that is running, and for how long
---@field run? phub.once.timeline
---@field waits_for? { hub: string, child: string }
---@field step? { name?: string, ms: integer }  that is running, and for how long
---@field limit? { name: string, ms: integer, error?: string }  whose permit is awaited; the error of finding its limiter
---@field retries_in? integer  ms until the next attempt at a request
---@field obstacle? string  why an SQL transaction is being repeated
---@field outbox? integer  casts that are not delivered
---@field queues? phub.once.queue_summary[]  the longest ones
---@field receipts? integer  messages of other children whose outcome is remembered
---@field keys? integer
---@field ended? true

local STALLED_MS, POLL_MS = 1000, 20 -- a callback that has run for that long may be abandoned

local entry_text, message_text = timeline.entry_text, timeline.message_text

local function journal_lines(self, message, show)
  local lines = { message_text(self, message, show) }
  for number, entry in ipairs(self.journal and self.journal.entries or {}) do
    lines[number + 1] = ("%d. %s"):format(number, entry_text(entry, self.host, show))
  end
  return lines
end

---@return phub.once.suspension
local function new_suspension(self, message, problem, attempts)
  local suspension = { error = problem, attempts = attempts }
  suspension.journal = journal_lines(self, message, timeline.showing(suspension))
  return suspension
end

local function suspension_of(self)
  local head = self.journal and self.journal.head
  if not head or not head.error or head.abandoned then return nil end
  return new_suspension(self, head.message, divergence.reveal(head), head.attempts)
end

local function failing_cast(self, item)
  local message = item.message
  local cast = { hub = message.hub, child = values.id_of(message.to), error = item.failure, attempts = item.attempts,
    id = run_ids.of_cast(item) }
  cast.message = entries.text(message.body, self.host.describe_message, timeline.showing(cast))
  return cast
end

local function count(map)
  local n = 0
  for _ in next, map do n = n + 1 end
  return n > 0 and n or nil
end

local function running_step(run)
  if not run or run.phase ~= "stepping" or run.delay then return nil end
  local name = run.entries[#run.entries].name
  return { name = name ~= "" and name or nil, ms = math.floor(core.now() - run.step_at) }
end

local function awaited_limit(run)
  local limit = run and run.delay and run.delay.limit
  if not limit then return nil end
  local problem = limit.def.problem
  return { name = limit.def.name, ms = math.floor(core.now() - run.delay.since), error = problem and problem.code }
end

local function time_until_retry(run)
  local due = run and run.delay and run.delay.due
  return due and math.max(math.floor(due - core.now()), 0)
end

--- A child that is being stopped has no pid in the registry, but may still finish its callback.
---@param hub string
---@param id string
---@return phub.pid?
function control.pid_of(hub, id)
  local pid = core.get_pid(hub, id)
  if pid then return pid end
  for self in next, instances.running do
    if self.id == id and self.hub == hub and self:is_alive() then return self.pid end
  end
end

--- The callbacks that are running on this node, the oldest first. Tasks are meant to last, and are left out.
---@return { hub: string, id: string, ms: number }[]
function control.running()
  local now, list = core.now(), {}
  for self in next, instances.running do
    if self:is_alive() and not self.run.is_task then
      list[#list + 1] = { hub = self.hub, id = self.id, ms = now - self.run.began_at }
    end
  end
  table.sort(list, function(a, b) return a.ms > b.ms or a.ms == b.ms and a.id < b.id end)
  return list
end

local function awaits_next_instance(self)
  local node, state, pid = core.child_holder(self.hub, self.id, 1)
  if node ~= core.node_self() or state == "asleep" then return false end
  return state ~= "running" or core.once_instance(pid) == nil
end

-- The last instances of the suspended children that are between two processes.
local function restarting()
  local list = {}
  for address, self in next, failure.restarting do
    if awaits_next_instance(self) then
      table.insert(list, self)
    elseif not self:is_alive() then
      failure.restarting[address] = nil
    end
  end
  return list
end

---@class phub.once.task  a task of an actor, or an item of its map
---@field owner string  the actor's child id
---@field name string  of the function
---@field index? integer  of an item
---@field id? string  the task's own child id
---@field node? string
---@field state? "running"|"waiting"|"suspended"  "waiting": in a sleep or a map, or for a permit or a retry
---@field is_cancelled? true
---@field ignores_cancel? true

local function describe_task(self)
  local task = self.host.describe_task(self.state)
  if not task then return nil end
  task.id, task.node, task.is_cancelled = self.id, core.node_self(), self.is_cancelled and true
  task.state = suspension_of(self) and "suspended" or self.run and self.run.is_idle and "waiting" or "running"
  task.ignores_cancel = self.run and cancels.is_ignored(self.run) or nil
  return task
end

---@param fn fun(self: phub.once.instance)
local function each_busy(fn)
  for self in next, instances.running do
    if self:is_alive() then fn(self) end
  end
  for _, self in ipairs(restarting()) do fn(self) end
  for self in next, failure.suspended do
    if self.phase == "suspended" and self:is_alive() then fn(self) end
  end
end

--- The tasks and items that are running or suspended on this node, in no order.
---@param owner? string  only those of this actor
---@return phub.once.task[]
function control.tasks(owner)
  local list = {}
  local function add(self)
    local task = describe_task(self)
    if task and task.owner == (owner or task.owner) then list[#list + 1] = task end
  end
  each_busy(add)
  return list
end

--- Tells the tasks on this node that their owner is erased, if it no longer lists them: after a cancel or a loss.
---@param owner string
function control.erase_unlisted_tasks(owner)
  each_busy(function(self)
    local task = self.host.describe_task(self.state)
    if task and task.owner == owner then core.spawn(function() cancels.cancel_if_unlisted(self, task, "erased") end) end
  end)
end

--- Cancels the tasks on this node that their owners have forgotten in a loss, and so could never cancel.
---@param hub string
function control.cancel_unlisted_tasks(hub)
  each_busy(function(self)
    local task = self.hub == hub and self.host.describe_task(self.state)
    if task then core.spawn(function() cancels.cancel_if_unlisted(self, task) end) end
  end)
end

---@param pid phub.pid  of this node
---@return phub.once.status?
function control.status(pid)
  local self = core.once_instance(pid)
  if not self then return nil end
  local run = self.run
  local casts, item = {}, run and run.waits_for
  local unsealed, sealed = core.once_count_keys(pid)
  local keys = unsealed + sealed
  for i, failed in ipairs(outbox.failures(self)) do casts[i] = failing_cast(self, failed) end
  return {
    suspended = suspension_of(self), failing_casts = casts[1] and casts, ended = self.ended and true or nil,
    waits_for = item and { hub = item.message.hub, child = values.id_of(item.message.to) },
    outbox = self.outbox.count > 0 and self.outbox.count or nil,
    queues = self.outbox.count > 0 and backlog.longest(self) or nil,
    receipts = count(self.receipts), keys = keys > 0 and keys or nil,
    running = run and
      { message = message_text(self, run.message, values.show), ms = math.floor(core.now() - run.began_at) },
    step = running_step(run), limit = awaited_limit(run), retries_in = time_until_retry(run),
    obstacle = run and run.obstacle, run = timeline.of(self),
  }
end

---@param pid phub.pid  of this node
---@return boolean
function control.has_lost_field(pid)
  local self = core.once_instance(pid)
  return self ~= nil and self.has_lost_field == true
end

---@class phub.once.stuck
---@field hub string
---@field id string
---@field suspended boolean
---@field cause? phub.cause  of the suspension
---@field attempts? integer
---@field run? string  the id of the suspended callback
---@field owner? string  of a task
---@field unrestored? string[]  see outbox.unrestored_targets
---@field failing_casts integer
---@field cast_causes phub.cause[]  of each of them
---@field backlog? phub.once.backlog

local function cause_of_cast(self, item)
  local name = timeline.method_name(self, values.id_of(item.message.to), item.message.body)
  return causes.new("cast", name or "handle_cast", item.failure)
end

---@return phub.once.stuck?
local function describe_stuck(self)
  local cause, casts = timeline.cause(self), outbox.failures(self)
  local unrestored = outbox.unrestored_targets(self)
  local long_outbox = backlog.is_long(self) and backlog.describe(self) or nil
  if not (cause or casts[1] or unrestored[1] or long_outbox) then return nil end
  local task, cast_causes = self.host.describe_task(self.state), {}
  for i, item in ipairs(casts) do cast_causes[i] = cause_of_cast(self, item) end
  return {
    hub = self.hub, id = self.id, owner = task and task.owner, unrestored = unrestored[1] and unrestored,
    suspended = cause ~= nil, cause = cause, attempts = cause and self.journal.head.attempts,
    run = cause and run_ids.of_callback(self),
    failing_casts = #casts, cast_causes = cast_causes, backlog = long_outbox,
  }
end

--- The children on this node that need an operator, sorted.
---@return phub.once.stuck[]
function control.stuck()
  local list, seen = {}, {}
  for _, self in ipairs(restarting()) do
    seen[self] = true
    list[#list + 1] = describe_stuck(self)
  end
  for _, set in ipairs { failure.suspended, outbox.failing, backlog.watched } do
    for self in next, set do
      local child = self:is_alive() and describe_stuck(self)
      if not child then
        set[self] = nil
      elseif not seen[self] then
        seen[self] = true
        list[#list + 1] = child
      end
    end
  end
  table.sort(list, function(a, b) return a.hub < b.hub or a.hub == b.hub and a.id < b.id end)
  return list
end

-- The next instance discards the journal, because only that one has the state from before the callback. The callback may
-- go on during the checkpoint, but with the mark in its journal it can neither add an entry nor commit. A message that is
-- too large for a journal has no receipt and is no timer, so the end of the process discards it.
local function abandon_callback(self, suspension, id)
  local kind = suspension.attempts > 0 and "suspended" or "running"
  local head = self.journal and self.journal.head
  local lines = table.concat(journal_lines(self, head and head.message or self.run.message), "\n")
  local problem = kind == "suspended" and head.error or suspension.error
  local warning = ("abandons its %s callback: %s\n%s"):format(kind, problem, lines)
  local function is_meant() return run_ids.is_of_callback(self, id) end
  return cancels.abandon(self, warning, is_meant) and { suspended = suspension } or nil
end

local function abandon_cast(self, item)
  local cast = failing_cast(self, item)
  local message = entries.text(item.message.body, self.host.describe_message)
  self:log("warn", ("abandons a cast to %s of hub %s with %s: %s"):format(cast.child, cast.hub, message, cast.error))
  outbox.interrupt(self, item, function() return outbox.answered {} end)
  return self:checkpoint() and { failing_casts = { cast } } or nil
end

-- Describes the running callback once it has run for long enough. A call is not given up, because its target may be
-- running it. So a callback that makes many calls is caught between two of them. A child that has lost exactly_once
-- does give up a call: the same deploy may have removed the target's module.
local function await_stall(self)
  local run = self.run
  if not run then return nil end
  core.sleep(math.max(0, run.began_at + STALLED_MS - core.now()))
  local deadline = core.now() + STALLED_MS
  while run.phase == "calling" and core.now() < deadline do core.sleep(POLL_MS) end
  local keeps_call = run.phase == "calling" and not self.has_lost_field
  local is_stalled = self:is_alive() and self.run == run and not keeps_call and run.phase ~= "returned"
  if not is_stalled or self.ended then return nil end
  local problem = run.phase == "stepping" and "its step does not return" or "it does not return"
  return new_suspension(self, run.message, problem, 0)
end

local function nothing_to_abandon(self)
  local call = self.run and self.run.waits_for and self.run.waits_for.message
  if not call then
    return core.error("not_found", ("child %s has neither a suspended callback nor a failing cast"):format(self.id))
  end
  return core.error("not_found", ("child %s waits for the reply of child %s of hub %s: see phub why for that child")
    :format(self.id, values.id_of(call.to), call.hub))
end

---@param id string
---@return phub.once.item?
local function find_failing_cast(self, id)
  for _, item in ipairs(outbox.failures(self)) do
    if run_ids.of_cast(item) == id then return item end
  end
end

local function run_is_gone(self)
  return core.error("not_found", ("child %s no longer has that run or cast, so nothing was discarded"):format(self.id))
end

---@param id? string  see run_ids.lua. Default: the suspended callback, the oldest failing cast or the running callback
local function abandon(self, id)
  if self.journal and self.journal.unreadable and not self.journal.foreign then
    return nil, core.error("newer_state", ("child %s cannot be abandoned: %s"):format(self.id, self.journal.unreadable))
  end
  local oldest = not suspension_of(self) and outbox.failures(self)[1]
  id = id or oldest and run_ids.of_cast(oldest) or run_ids.of_callback(self)
  if not id then return nil, nothing_to_abandon(self) end
  local item = find_failing_cast(self, id)
  local done
  if item then
    done = abandon_cast(self, item)
  else
    if not run_ids.is_of_callback(self, id) then return nil, run_is_gone(self) end
    local suspension = suspension_of(self) or await_stall(self) or suspension_of(self)
    if not run_ids.is_of_callback(self, id) then return nil, run_is_gone(self) end
    if not suspension then return nil, nothing_to_abandon(self) end
    done = abandon_callback(self, suspension, id)
  end
  if done then return done end
  return nil, core.error("exit", "the instance has ended meanwhile: see with phub why whether the child is still stuck")
end

local function abandon_cause(self, key)
  local cause = timeline.cause(self)
  if cause and cause.key == key then return abandon(self) end
  return nil, core.error("not_found", ("child %s is no longer suspended with that cause"):format(self.id))
end

local QUESTIONS = { probe = deadlock.probe, revoke = deadlock.revoke, needs = reminders.needs,
  abandon = function(self) return abandon(self) end, abandon_run = abandon, abandon_cause = abandon_cause,
  cancel = cancels.accept, is_empty = cancels.is_empty }

--- Answers a question about a child on this node.
---@param question "probe"|"revoke"|"needs"|"abandon"|"abandon_run"|"abandon_cause"|"cancel"|"is_empty"|"is_unneeded"  the last one is about a child on any node
---@param hub string
---@param id string
---@param call string  a message id, the key of a cause, the id of a run, or the cause of a cancel
---@param hints? phub.once.probe_hints
---@return any
---@return phub.error?  `again`: the child does not run here at this moment
function control.answer(question, hub, id, call, hints)
  if question == "is_unneeded" then return reminders.is_unneeded(hub, id, call) end
  local pid = control.pid_of(hub, id)
  local self = pid and core.once_instance(pid)
  if not self then return nil, core.error("again", ("child %s does not run on %s"):format(id, core.node_self())) end
  return QUESTIONS[question](self, call, hints)
end

return control
