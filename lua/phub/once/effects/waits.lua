-- Long waits of a callback: sleeps that outlast a restart, and their interruption by a cancel.
--
-- A sleep is no entry of the journal, since journals of 0.3.0 have none. It leaves notes on the latest call or step, or on
-- the message: the number and the due time of the last sleep, and the number of the one that was interrupted.
--
-- A run is interrupted at most once. Each way of interrupting it is recorded, and removes `run.interruption` both in the
-- first attempt and in a replay.
local cancels = require "phub.once.delivery.cancels"
local core = require "phub.core"
local dry = require "phub.once.base.dry"
local interruptions = require "phub.internal.interruption"
local journal = require "phub.once.replay.journal"
local notes = require "phub.once.replay.notes"
local outbox = require "phub.once.delivery.outbox"

local waits = {}

local COMMIT_MS = 100 -- of sleeping, before a note is worth a commit of its own

local function current()
  local self = core.once_instance(core.self())
  return self, self.run
end

local function commit(self)
  if not self:checkpoint() then error("the instance has ended", 0) end
end

-- ---- Waits that delay no stop

local Idle = { __close = function(idle)
  idle.run.is_idle = nil
  core.once_set_activity(idle.pid, "callback")
end }

-- Until the result is closed, the hub stops or moves the child at once. The results of its steps must be committed.
local function become_idle(self, run)
  run.is_idle = true
  core.once_set_activity(self.pid, "suspended")
  return setmetatable({ pid = self.pid, run = run }, Idle)
end

-- ---- Sleeps

local function sleep_live(self, run, ms)
  if dry.examiner and ms > 0 then dry.stop(self, "sleep", ms) end
  local deadline, interruption = core.now() + ms, run.interruption
  run.unsaved_sleep = (run.unsaved_sleep or 0) + ms
  local commits = run.unsaved_sleep >= COMMIT_MS and run.message.body ~= nil
  if commits then
    run.unsaved_sleep = nil
    journal.begin(self, run)
    commit(self)
  end
  local _ <close> = commits and run.is_task and become_idle(self, run) or nil
  local left = math.max(deadline - core.now(), 0)
  if interruption then interruption:sleep(left) else core.sleep(left) end
end

local function is_interrupted(run) return run.interruption ~= nil and run.interruption.error ~= nil end

-- Returns true if a cancel has interrupted the sleep, now or in an earlier attempt.
local function sleep(self, run, ms)
  local number, last = run.sleeps, notes.get(run, "sleep") or { number = 0 }
  if notes.get(run, "interrupted") == number then return true end
  if run.rehearses or last.number > number then return false end
  if journal.is_replaying(self, run) then
    if last.number < number then core.sleep(ms) end
    return false
  end
  if last.number == number then
    ms = math.max(math.min(ms, last.due - core.wall()), 0)
  else
    notes.set(self, run, "sleep", { number = number, due = core.wall() + (ms + 0.0) })
  end
  if not is_interrupted(run) then sleep_live(self, run, ms) end
  if not is_interrupted(run) then return false end
  notes.set(self, run, "interrupted", number)
  return true
end

--- process.sleep, which the run has counted. A replay waits only for the rest of the time.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
function waits.sleep(self, run, ms)
  core.check_wait()
  journal.check_recovery(self, run)
  if not sleep(self, run, ms) then return end
  run.interruption = nil
  error(cancels.error(), 0)
end

-- ---- For tasks. These functions work on the calling callback.

local function note_traceback(err)
  select(2, current()).traceback = debug.traceback(nil, 2)
  return err
end

--- Calls fn as pcall does, and lets a cancel interrupt it.
---@param fn function
---@param ... any
---@return boolean, any ...
function waits.run_task(fn, ...)
  local self, run = current()
  run.is_task, run.interruption = true, interruptions.new()
  if self.is_cancelled then run.interruption:trigger(cancels.error()) end
  return xpcall(fn, note_traceback, ...)
end

--- True while the callback repeats what an earlier attempt has certainly done, because a later entry or sleep is recorded.
---@return boolean
function waits.is_retracing()
  local self, run = current()
  if run.rehearses or run.phase == "rereading" or journal.is_replaying(self, run) then return true end
  local last = notes.get(run, "sleep")
  return last ~= nil and last.number > (run.sleeps or 0)
end

--- The callback has learnt of its cancel from the outcome of a call, which counts as its interruption.
function waits.note_cancel() select(2, current()).interruption = nil end

--- True if a cancel interrupts the callback at this place, which is recorded like a sleep of no time.
---@return boolean
function waits.is_cancelled_here()
  local self, run = current()
  core.check_wait()
  run:check_outside_on_line "a map"
  run.sleeps = (run.sleeps or 0) + 1
  if not sleep(self, run, 0) then return false end
  run.interruption = nil
  return true
end

--- Returns call(), which waits for another child for as long as that takes. A cancel is passed on to that child.
---@param id string  of the child, in the same hub
---@param call fun(): any, phub.error?
---@return any
---@return phub.error?
function waits.delegate(id, call)
  local self, run = current()
  if run.rehearses then return call() end
  if self.dirty_at then commit(self) end
  local function pass_on() outbox.add_cast(self, cancels.new(self.hub, id)) end
  local _ <close> = become_idle(self, run)
  local _ <close> = run.interruption and run.interruption:watch(pass_on)
  if is_interrupted(run) then pass_on() end
  return call()
end

--- For a callback that is being discarded: cancels the child for which it has waited in waits.delegate, if there is one.
---@param prefix string  of the ids of such children
function waits.cancel_delegate(prefix)
  local self = current()
  local last = self.journal.entries[#self.journal.entries]
  local is_open = last and last.kind == "call" and not last.outcome and last.child:sub(1, #prefix) == prefix
  if is_open then outbox.add_cast(self, cancels.new(self.hub, last.child)) end
end

--- Cancels a child of the same hub with the commit of the calling callback.
---@param id string
function waits.cancel(id)
  local self, run = current()
  run:add("casts", { message = cancels.new(self.hub, id) })
end

return waits
