-- Cancels: messages that reach a child while its callback runs. The outbox sends one until the target has saved it.
--
-- A busy child cannot read its mailbox, so the target's node accepts the cancel. A cancel has a queue of its own, because
-- a repeated `prepare` of the message that has started the target may be waiting in that mailbox.
local ask = require "phub.peer.ask"
local core = require "phub.app.core"
local entries = require "phub.app.once.replay.entries"
local instances = require "phub.app.once.base.instance"
local journal = require "phub.app.once.replay.journal"
local release = require "phub.internal.release"
local values = require "phub.app.once.base.values"

local cancels = {}

local ASK_MS = 5000
local CLEANUP_MS = 300000 -- for a task whose owner is erased
local ITEM_DELAY_MS = 10000 -- the map should get its cancel first, or it would start the next item
local POLL_MS = 1000
local FENCED_CALLS = 3 -- a task that cleans up may well meet the fence twice
local NO_BODY = values.pack(nil, "message")
local ERASED = "erased"
local ERASING_BODY = values.pack(ERASED, "message")

--- The error that a cancelled callback gets.
---@return phub.error
function cancels.error() return core.error("cancelled", "the task was cancelled") end

-- ---- The sender

--- A cancel for the outbox.
---@param hub string
---@param id string
---@param erases? boolean  the owner is erased, so the target must not stay suspended with its data
---@return phub.once.message
function cancels.new(hub, id, erases)
  return { kind = "cancel", id = values.new_id(), hub = hub, to = id, body = erases and ERASING_BODY or NO_BODY }
end

--- The same from a child that may have been cancelled itself.
---@param self phub.once.instance
---@param id string
---@return phub.once.message
function cancels.passed_on(self, id) return cancels.new(self.hub, id, self.is_cancelled == ERASED) end

---@param hub string
---@param id string
---@param cause? "erased"
---@param has_begun boolean  otherwise a missing target may still come
---@return boolean
local function deliver(hub, id, cause, has_begun)
  local pid = core.get_pid(hub, id)
  if not pid then
    local runs, err = core.child_await(hub, id, ASK_MS)
    if not runs then return has_begun and err.code == "no_child" end
    pid = core.get_pid(hub, id)
  end
  local question = { "once", "cancel", hub, id, cause }
  local answer = pid and ask.some({ pid.node }, question, ASK_MS)[pid.node]
  return answer == "saved" or answer == "empty" and has_begun
end

--- One attempt. True if the target has saved the cancel or has ended, and no cast of the sender can start it again.
---@param self phub.once.instance
---@param message phub.once.message
---@return boolean
function cancels.transmit(self, message)
  local hub, id = message.hub, values.id_of(message.to)
  local queue = self.queues[values.address(hub, id)]
  local may_start_again = queue ~= nil and (queue.count or 0) > 0
  local is_delivered = self:checkpoint() and deliver(hub, id, (core.once_unpack(message.body)), queue == nil)
  return is_delivered and not may_start_again
end

--- The targets of the cancels that are still in the outbox.
---@param self phub.once.instance
---@return string[]
function cancels.unsent(self)
  local ids = {}
  for _, queue in next, self.queues do
    local item = queue[queue.first]
    if item and item.message.kind == "cancel" then table.insert(ids, values.id_of(item.message.to)) end
  end
  table.sort(ids)
  return ids
end

--- True if it is certain that no such child has a state.
---@param hub string
---@param id string
---@return boolean
function cancels.is_gone(hub, id)
  local runs, err = core.child_await(hub, id, ASK_MS)
  if not runs then return err.code == "no_child" end
  if release.expects_members_before(hub, release.V0_11) then return false end -- 0.10.0 does not know is_empty
  local pid = core.get_pid(hub, id)
  return pid ~= nil and ask.some({ pid.node }, { "once", "is_empty", hub, id }, ASK_MS)[pid.node] == true
end

--- Cancels a task or item that its owner cannot cancel. Waits until the task has saved that.
--- In an erasure, an item first waits for its map's cancel. The erasure is repeated if the node crashes meanwhile.
--- Other cancels are not repeated, so they do not wait.
---@param self phub.once.instance  of the task, which may move meanwhile
---@param task phub.once.task
---@param cause? "erased"
function cancels.cancel_if_unlisted(self, task, cause)
  if cause and task.index and not self.is_cancelled then core.sleep(ITEM_DELAY_MS) end
  while core.is_alive(self.hub) and not self.ended do
    local is_unlisted = self.is_cancelled or self.host.is_orphan(self.state)
    if is_unlisted == false then return end
    if is_unlisted and deliver(self.hub, self.id, cause, true) then return end
    core.sleep(POLL_MS)
  end
end

--- True if this child runs here, and is no task that has missed the erasure of one of these owners. Cancels one that has.
---@param hub string
---@param id string
---@param owners table<string, true>
---@return boolean
function cancels.check_erasure(hub, id, owners)
  local pid = core.get_pid(hub, id)
  local self = pid and pid.node == core.node_self() and core.once_instance(pid)
  if not self or self.phase == "starting" then return false end
  local task = self.host.describe_task(self.state)
  if not (task and owners[task.owner]) then return true end
  if self.is_cancelled == ERASED then return self:checkpoint() end
  if self.host.is_orphan(self.state) == false then return true end
  core.spawn(function() cancels.cancel_if_unlisted(self, task, ERASED) end)
  return false
end

-- ---- The target

--- True in a task that knows that its owner is erased.
---@return boolean
function cancels.is_owner_erased() return core.once_instance(core.self()).is_cancelled == ERASED end

--- True for a suspended callback that nobody needs any more, and that can be discarded without a loss or is erased.
---@param self phub.once.instance
---@return boolean
function cancels.ends_suspension(self)
  local is_suspended = self.journal ~= nil and self.journal.head.error ~= nil
  if not (self.is_cancelled and is_suspended) or self.journal.unreadable then return false end
  if self.is_cancelled == ERASED then return true end
  for _, entry in ipairs(self.journal.entries) do
    if entries.is_effect_for_cancel(entry) then return false end
  end
  return true
end

--- The owner has refused a call of the running task, because that task is cancelled.
function cancels.count_fenced_call()
  local self = core.once_instance(core.self())
  local run = self.run
  run.fenced_calls = (run.fenced_calls or 0) + 1
  if run.fenced_calls ~= FENCED_CALLS or run.rehearses then return end
  self:log("warn", "was cancelled, but keeps calling its owner: let the error `cancelled` end the task, " ..
    "or end it with phub abandon")
end

---@param self phub.once.instance
---@return boolean
function cancels.is_empty(self)
  return self.phase ~= "starting" and (self.ended ~= nil or self.host.is_empty(self.state))
end

--- True for a task that keeps running into the fence.
---@param run phub.once.run
---@return boolean
function cancels.is_ignored(run) return (run.fenced_calls or 0) >= FENCED_CALLS end

-- The callback may end at any moment, so the check and the mark are one step.
local function mark_abandoned(self, is_meant)
  if is_meant and not is_meant() then return false end
  if self.run and self.run.message.body then journal.begin(self, self.run) end
  if self.journal then
    self.journal.head.abandoned = true
    self:put(instances.JOURNAL, self.journal.head)
  end
  return true
end

--- Has the next instance discard the running or suspended callback. False if the instance has ended first.
---@param self phub.once.instance
---@param warning string
---@param is_meant? fun(): boolean  false: another callback has taken its place, and stays
---@return boolean
function cancels.abandon(self, warning, is_meant)
  if not core.undisturbed(mark_abandoned, self, is_meant) then return false end
  self:log("warn", warning)
  if self.journal and not self:checkpoint() then return false end
  core.once_roll_back(self.pid, true)
  core.once_crash(self.pid)
  return true
end

--- If the owner is erased, abandons a task that does not end in time. A call that it waits for may still run.
---@param self phub.once.instance
function cancels.limit_cleanup(self)
  if self.is_cancelled ~= ERASED then return end
  local deadline = core.now() + CLEANUP_MS
  self:spawn(function()
    while self:is_alive() and not self.ended do
      local run = self.run
      local can_abandon = run and run.is_task and run.phase ~= "returned"
      if can_abandon and core.now() >= deadline then
        return cancels.abandon(self, "abandons its task, which has not ended after the erasure of its owner")
      end
      core.sleep(POLL_MS)
    end
  end)
end

local function mark(self, cause)
  local before = self.is_cancelled
  self.is_cancelled = cause or self.is_cancelled or true
  self:put(instances.CANCELLED, self.is_cancelled)
  if before ~= ERASED then cancels.limit_cleanup(self) end
  if not before and self.run and self.run.interruption then self.run.interruption:trigger(cancels.error()) end
  if not self:checkpoint() then return false end
  if self.phase == "suspended" and cancels.ends_suspension(self) then -- the next instance discards the journal
    core.once_roll_back(self.pid, true)
    core.once_crash(self.pid)
  end
  return true
end

--- Saves a cancel. A host whose callbacks never wait can ask for its `cancel_message` as a call instead.
---@param self phub.once.instance
---@param cause? "erased"
---@return "saved"|"empty"|false  false: the sender has to try again
function cancels.accept(self, cause)
  if self.phase == "starting" then return false end
  if cancels.is_empty(self) then return self:checkpoint() and "empty" end
  local message = self.host.cancel_message
  if message and cause and not mark(self, cause) then return false end
  if message then return core.server_call(self.pid, message, ASK_MS) ~= nil and "saved" end
  return mark(self, cause) and "saved"
end

return cancels
