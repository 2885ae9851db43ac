-- The long waits of a task, and their interruption by a cancel.
--
-- A run is interrupted at most once. Each way of interrupting it is recorded, and removes `run.interruption` both in the
-- first attempt and in a replay.
local cancels = require "phub.app.once.delivery.cancels"
local core = require "phub.core"
local idle = require "phub.app.once.effects.sleeps.idle"
local interruptions = require "phub.internal.interruption"
local journal = require "phub.app.once.replay.journal"
local outbox = require "phub.app.once.delivery.outbox"
local rehearsal = require "phub.app.once.replay.rehearsal"
local sleeps = require "phub.app.once.effects.sleeps"

local waits = {}

-- All functions work on the calling callback.
local function current()
  local self = core.once_instance(core.self())
  return self, self.run
end

local function commit(self)
  if not self:checkpoint() then error("the instance has ended", 0) end
end

local function note_traceback(err)
  select(2, current()).traceback = core.traceback(2)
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
function waits.is_retracing() return journal.is_retracing(current()) end

--- Raises unless the callback has done all that its journal says.
function waits.check_complete()
  local self, run = current()
  if not run.rehearses then journal.check_complete(self, run) end
end

--- The message of the call to this child that the journal has next, if there is one.
---@param id string
---@return any
function waits.recorded_call(id)
  local self, run = current()
  local entry
  if run.rehearses then entry = rehearsal.next_entry(run) else entry = journal.next_required(self, run) end
  local is_wanted = entry and entry.kind == "call" and entry.child == id
  return entry and is_wanted and core.once_unpack(entry.body) or nil
end

--- The error of the callback's last entry, if that is a call to this child whose method has raised and was rolled back.
--- Calls that were made at once all count as the last.
---@param id string
---@return phub.error?
function waits.last_rollback(id)
  local self, run = current()
  local number = #run.entries
  while number > 0 and run.entries[number].marker do number = number - 1 end
  local last = run.entries[number]
  for _, entry in ipairs(run:group_ending_with(last) or { last }) do
    local is_call = entry.kind == "call" and entry.hub == self.hub and entry.child == id
    local err = is_call and entry.outcome and entry.outcome.error
    if err and err.rolled_back then return err end
  end
end

--- The callback has learnt of its cancel from the outcome of a call, which counts as its interruption.
function waits.note_cancel() select(2, current()).interruption = nil end

--- True if a cancel interrupts the callback at this place, which is recorded like a sleep of no time.
---@return boolean
function waits.is_cancelled_here()
  local self, run = current()
  core.check_wait()
  run:check_outside_on_line "a map"
  if run.divergence then error(run.divergence, 0) end
  run.sleeps = (run.sleeps or 0) + 1
  return sleeps.make_durable(self, run, 0)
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
  local function pass_on() outbox.add_cast(self, cancels.passed_on(self, id)) end
  local _ <close> = run:begin_idle(self.pid)
  local _ <close> = run.interruption and run.interruption:watch(pass_on)
  if idle.is_interrupted(run) then pass_on() end
  return call()
end

--- For a callback that is being discarded: cancels the child for which it has waited in waits.delegate, if there is one.
---@param prefix string  of the ids of such children
function waits.cancel_delegate(prefix)
  local self = current()
  local last = self.journal.entries[#self.journal.entries]
  local is_open = last and last.kind == "call" and not last.outcome and last.child:sub(1, #prefix) == prefix
  if is_open then outbox.add_cast(self, cancels.passed_on(self, last.child)) end
end

--- Cancels a child of the same hub with the commit of the calling callback.
---@param id string
function waits.cancel(id)
  local self, run = current()
  run:add("casts", { message = cancels.passed_on(self, id) })
end

return waits
