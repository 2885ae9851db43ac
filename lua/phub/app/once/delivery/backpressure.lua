-- Keeps outboxes bounded without failing accepted work. "Full outboxes" in doc/dev/once_protocol.md states the rule.
--
-- New work is refused at its cast. Accepted work always commits, and then the next message from its source may wait.
local backlog = require "phub.app.once.delivery.backlog"
local core = require "phub.core"
local deadlock = require "phub.app.once.delivery.deadlock"
local journal = require "phub.app.once.replay.journal"
local values = require "phub.app.once.base.values"

local backpressure = {}

---@class phub.once.pause  of the sources that have added to one overfull queue, or to the full outbox
---@field queue? phub.once.queue
---@field sources table<string, true>
---@field timer_methods table<string, true>  of the timers among them
---@field later_timers table<string, true>  the names of the timers that those have set, directly or through others
---@field senders table<string, true>  the addresses of the children whose message has been turned back
---@field is_lifted? true  the queue waits for one of those children

local POLL_MS, CHECK_MS = 100, 1000
local PAUSE_MS = 60000 -- the queue may depend on a paused source in a way that phub cannot see
local LIFTED_MS = 10000 -- after which the cycle has to be found again
local TIMER_MS = 1000 -- between the attempts of a paused timer
local WHOLE_OUTBOX = "" -- no queue has this name
local FULL = "the outbox is full with %d casts of %d bytes%s: see with phub why what they wait for"
local EVERY = { every = true }

--- The answer to an `execute` that has to be sent again.
backpressure.PAUSED = { is_paused = true, failure = "the target's outbox is full" }

--- True for the origin of a step's call, which has a key instead of a sender, but belongs to accepted work.
---@param origin? phub.once.origin
---@return boolean
function backpressure.is_from_step(origin)
  return origin ~= nil and (origin.kind == "actor" or origin.kind == "task")
end

---@param message phub.once.input
---@return boolean
local function is_from_outside(message)
  return not (message.sender or message.timer or backpressure.is_from_step(message.origin))
end
backpressure.is_from_outside = is_from_outside

---@param queue? phub.once.queue  nil: the whole outbox
---@return phub.error
local function busy(self, queue)
  local amount = queue or self.outbox
  local target = queue and " to " .. values.id_of(queue[queue.first].message.to) or ""
  local err = core.error("busy", FULL:format(amount.count, amount.bytes, target))
  err.limit = "outbox"
  return err
end

-- ---- New work

--- The error that this cast or send has to raise. Only a caller can try again, so other messages get further.
---@param self phub.once.instance
---@param run phub.once.run
---@param message phub.once.message
---@return phub.error?
function backpressure.refusal(self, run, message)
  if not backlog.is_long(self) or not is_from_outside(run.message) then return nil end
  local queue = run.message.from and self.queues[values.address(message.hub, values.id_of(message.to))]
  if not (queue and backlog.is_queue_full(queue)) then queue = nil end
  if not (queue or backlog.is_outbox_full(self)) or journal.has_effect(self) then return nil end
  run.outbox_refusal = busy(self, queue)
  return run.outbox_refusal
end

-- ---- Sources

-- A plain server's message often begins with the name of its operation.
local function operation_of(self, body)
  local value = body and core.once_unpack(body)
  local name = self.host.method_of(value) or type(value) == "table" and value[1] or value
  return type(name) == "string" and name or ""
end

local function outside_source(self, body) return "outside " .. operation_of(self, body) end

local function child_source(self, sender, body)
  return "child " .. values.address(sender.hub, sender.id) .. "\0" .. operation_of(self, body)
end

local function timer_source(name) return "timer " .. name end

-- A plain server often numbers the timers of one operation.
local function method_of_timer(self, name) return self.host.method_of { "timer", name } or (name:gsub("%d+", "")) end

-- What brings the next run of this kind about.
---@param message phub.once.input
---@return string?
local function source_of(self, message)
  if message.sender then return child_source(self, message.sender, message.body) end
  if message.from and is_from_outside(message) then return outside_source(self, message.body) end
  return message.timer and timer_source(message.timer)
end

-- ---- Pauses

---@param pause phub.once.pause
---@return boolean
local function is_needed(self, pause)
  if pause.queue then return backlog.is_queue_full(pause.queue) end
  return backlog.is_outbox_full(self)
end

---@param pause phub.once.pause
local function watch(self, name, pause)
  local ends_at, checks_at = core.now() + PAUSE_MS, 0
  while self:is_alive() and is_needed(self, pause) and core.now() < ends_at do
    if next(pause.senders) and core.now() >= checks_at then
      checks_at = core.now() + CHECK_MS
      if deadlock.is_queue_in_cycle(self, pause.queue) then
        pause.is_lifted = true
        pause.senders = {}
        ends_at = core.now() + LIFTED_MS
      end
    end
    core.sleep(POLL_MS)
  end
  self.pauses[name] = nil
  if not next(self.pauses) then self.pauses = nil end
end

---@param queue? phub.once.queue
---@param run phub.once.run
---@param source? string  of that run
local function pause_source(self, queue, run, source)
  local name = queue and queue.name or WHOLE_OUTBOX
  self.pauses = self.pauses or {}
  local pause = self.pauses[name]
  if not pause then
    pause = { sources = {}, timer_methods = {}, later_timers = {}, senders = {} }
    self.pauses[name] = pause
    self:spawn(function() watch(self, name, pause) end)
  end
  pause.queue = queue
  if source then pause.sources[source] = true end
  if not run.message.timer then return end
  pause.timer_methods[method_of_timer(self, run.message.timer)] = true
  for _, timer in ipairs(run.timer_names) do pause.later_timers[timer] = true end
end

--- The run of a timer has set another one. A chain of timers is followed until it returns to a method that has cast.
---@param self phub.once.instance
---@param run phub.once.run
---@param name string
function backpressure.note_timer(self, run, name)
  run:add("timer_names", name)
  if not self.pauses then return end
  for _, pause in next, self.pauses do
    if pause.later_timers[run.message.timer] then pause.later_timers[name] = true end
  end
end

--- For a run whose casts are about to enter the outbox. One burst pauses nothing. Does not wait.
---@param self phub.once.instance
---@param run phub.once.run
function backpressure.note_casts(self, run)
  if not backlog.is_long(self) then return end
  local source
  for address in next, run.cast_targets or {} do
    local queue = self.queues[address]
    if queue and backlog.is_queue_overfull(queue) then
      source = source or source_of(self, run.message)
      pause_source(self, queue, run, source)
    end
  end
  local is_outside_call = run.message.from and is_from_outside(run.message)
  if is_outside_call and backlog.is_outbox_full(self) then
    pause_source(self, nil, run, source_of(self, run.message))
  end
end

---@param pause phub.once.pause
---@return boolean
local function is_in_force(self, pause) return not pause.is_lifted and is_needed(self, pause) end

---@return phub.once.pause?
local function find_pause(self, source)
  for _, pause in next, self.pauses do
    if pause.sources[source] and is_in_force(self, pause) then return pause end
  end
end

---@param name string
---@return boolean
local function is_timer_paused(self, name)
  for _, pause in next, self.pauses do
    local continues_chain = pause.later_timers[name] and pause.timer_methods[method_of_timer(self, name)]
    if continues_chain and is_in_force(self, pause) then return true end
  end
  return find_pause(self, timer_source(name)) ~= nil
end

-- ---- Before a callback, if the instance has pauses

--- True if this message has to stay with its sender.
---@param self phub.once.instance
---@param sender { hub: string, id: string }
---@param body string
---@return boolean
function backpressure.turns_back(self, sender, body)
  local pause = find_pause(self, child_source(self, sender, body))
  if pause then pause.senders[values.address(sender.hub, sender.id)] = true end
  return pause ~= nil
end

--- The error for a call from outside whose method has been casting after an effect, too late for a refusal.
---@param self phub.once.instance
---@param body? string
---@return phub.error?
function backpressure.early_refusal(self, body)
  local pause = find_pause(self, outside_source(self, body))
  return pause and busy(self, pause.queue)
end

--- Sets a paused timer that has fired again, and returns true. The caller has to save.
---@param self phub.once.instance
---@param name string
---@param note? string
---@return boolean
function backpressure.postpones(self, name, note)
  if not is_timer_paused(self, name) then return false end
  local interval = core.server_running_timer(name)
  local _, err = core.server_noted_timer(name, interval or TIMER_MS, interval and EVERY, note, false, TIMER_MS)
  if err then error(err, 0) end
  return true
end

return backpressure
