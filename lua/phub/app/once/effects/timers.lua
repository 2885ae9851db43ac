-- The timers of a callback. A replay derives their due times from the journal, and not from the clock.
--
-- A replay passes its recorded calls, steps and sleeps at once, so it lags behind the clock by a known time. A timer that it
-- sets is due that much earlier, and may be overdue. The lag ends with the first outcome that the journal lacks.
local backpressure = require "phub.app.once.delivery.backpressure"
local core = require "phub.app.core"
local notes = require "phub.app.once.replay.notes"
local rehearsal = require "phub.app.once.replay.rehearsal"
local stable_ids = require "phub.app.once.replay.stable_ids"

local timers = {}

local CLOCK_SKEW_MS = 1000

---@param self phub.once.instance
---@return integer ms
local function lag_of(self)
  local replayed_at = self.journal and self.journal.replayed_at
  return replayed_at and math.max(replayed_at - notes.time(), 0) or 0
end

--- The wall time from which the delay of a timer counts, if the calling code sets it now.
---@return integer
function timers.time()
  local self = notes.is_journalled() and core.once_instance(core.self())
  return core.wall() - (self and lag_of(self) or 0)
end

--- Returns a fact that the running callback has derived from its timers. A rehearsal sees the timers that the first run
--- has left, so it gets that run's fact instead.
---@generic T
---@param fact T
---@return T
function timers.recall(fact)
  local self = rehearsal.is_enabled() and core.once_instance(core.self())
  local run = self and self.run
  if not run then return fact end
  run.timer_facts = run.timer_facts or {}
  local number = #run.timer_facts + 1
  if run.rehearses then fact = (run.rehearses.timer_facts or {})[number] end
  run.timer_facts[number] = fact or false
  return fact
end

-- A caller that gives `first` has measured it by the clock.
local function backdate(self, name, ms, options, note, keeps_due, first)
  if type(ms) == "number" and not first then first = ms - lag_of(self) end
  return name, ms, options, note, keeps_due, first
end

-- The time that was left when the first attempt cancelled the timer. The note is by name, so a deploy that adds a cancel
-- gives no timer the time of another.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number  what is left now
---@param name string
---@return number
local function recall_time_left(self, run, ms, name)
  if self.host.hides_time_left or not run.rules.recalled_cancels then return ms end
  local counts = run.cancel_counts or {}
  local count = (counts[name] or 0) + 1
  counts[name] = count
  run.cancel_counts = counts
  local times = notes.get(run, "time_left") or {}
  times[name] = times[name] or {}
  if not times[name][count] then
    times[name][count] = ms
    notes.set_lazily(self, run, "time_left", times)
  end
  return times[name][count]
end

--- process.cancel_timer, with the result of the first attempt. These timers have no names, so the note is by position.
---@param self phub.once.instance
---@param run phub.once.run
---@param cancel fun(timer: phub.ref): number|false
---@param timer phub.ref
---@return number|false
function timers.cancel_message(self, run, cancel, timer)
  if not run.rules.recalled_cancels then return cancel(timer) end
  local count = (run.message_cancels or 0) + 1
  run.message_cancels = count
  local results = notes.get(run, "cancels") or {}
  if results[count] == nil then
    results[count] = cancel(timer)
    notes.set_lazily(self, run, "cancels", results)
  elseif results[count] or run.rehearses then
    -- After `false` the timer stays: the callback expects its message, which may have been lost with the last process.
    cancel(timer)
  end
  return results[count]
end

--- Sets or cancels a timer. Only a lack of memory makes that fail. The callback must not commit without the change, so
--- the instance then crashes.
---@param self phub.once.instance
---@param run phub.once.run
---@param change fun(name: string, ...): number|boolean|nil, phub.error?
---@param ... any  its arguments
---@return number|boolean|nil
function timers.change(self, run, change, ...)
  local result, err
  if self.journal and self.journal.replayed_at then
    result, err = change(backdate(self, ...))
  else
    result, err = change(...)
  end
  if err then self:or_crash(error, err, 0) end
  if type(result) == "number" then result = recall_time_left(self, run, result, (...)) end
  run:add("timers", result)
  local _, ms = ...
  if not self.salt and type(ms) == "number" and ms > 0 then stable_ids.add_salt(self) end
  if run.message.timer then backpressure.note_timer(self, run, (...)) end
  return result
end

-- When the journal's timer has fired; nil if a migration has cancelled or replaced it since.
---@param self phub.once.instance
---@param message phub.once.input
---@return integer?
local function firing_time(self, message)
  local _, note, due, length = core.server_running_timer(message.timer)
  if not due then return nil end
  local began = message.notes and message.notes[0]
  if message.due then return due == message.due and (began or due) or nil end
  -- 0.8.0 has not recorded the due time, and 0.4.0 not the beginning. The note of a cron schedule has its due time.
  local has_same_note = note ~= nil and note == core.once_unpack(message.body)[3]
  -- A later due time proves nothing: on a node whose clock is behind, a restored timer fires before that time.
  local is_set_later = due - length > (began or core.wall()) + CLOCK_SKEW_MS
  local is_replaced = self.module.migrate_state and is_set_later and not has_same_note
  if not is_replaced then return began or due end
end

--- Precedes a replay. The timer that has begun the journal is still saved as due, and must not fire again.
---@param self phub.once.instance
function timers.begin_replay(self)
  local message = self.journal.head.message
  self.journal.replayed_at = core.wall()
  if not message.timer then return end
  local fired_at = firing_time(self, message)
  self.host.timer_replayed(self.state, core.once_unpack(message.body), fired_at)
  if fired_at then core.once_skip_timer(message.timer, fired_at) end
end

return timers
