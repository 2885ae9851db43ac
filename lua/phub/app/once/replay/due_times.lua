-- Keeps a replay from acting before the sleep is due that its journal ends with.
--
-- New code may lack that sleep, or may have an action in front of it. Nobody can tell which, so the run diverges.
local core = require "phub.core"
local divergence = require "phub.app.once.replay.divergence"
local dry = require "phub.app.once.base.dry"
local entries = require "phub.app.once.replay.entries"
local sleep_log = require "phub.app.once.replay.sleep_log"

local due_times = {}

local BRIEF_MS = divergence.BRIEF_MS
local CUT_SHORT = "the run was in a sleep, which now is shorter, is left out, or comes after a new call or step"
local SLEEPS_LESS = "it has slept longer than the code now asks for"

---@param self phub.once.instance
---@param ms number
local function wait(self, ms)
  if ms <= 0 then return end
  if dry.examiner then dry.stop(self, "sleep", ms) end
  core.sleep(ms)
end

-- The latest sleep after a call, a step or the message, in a journal before version 4.
---@param record phub.once.entry|phub.once.input
---@return { number: integer, due: number }?
local function noted_sleep(record)
  local notes = record.notes
  local note = notes and notes.sleep
  return notes and note and notes.interrupted ~= note.number and note or nil
end

-- A note has no length, and does not show whether its sleep has ended. So the clock decides.
---@param self phub.once.instance
---@param run phub.once.run
local function keep_noted(self, run)
  local note = noted_sleep(run.entries[entries.last_wait(run)] or run.message)
  if not note or note.number <= (run.sleeps or 0) then return end
  local left = note.due - core.wall()
  if left >= BRIEF_MS then divergence.at_sleep(run, CUT_SHORT) end
  divergence.warn_of_shift(self, run, SLEEPS_LESS)
  run.sleeps = note.number
  wait(self, left)
end

---@param self phub.once.instance
---@param run phub.once.run
local function keep_logged(self, run)
  local log = sleep_log.of(self, run)
  local lacks_long_sleep = log:is_midway()
  while log:peek() do
    if log:advance().ms >= BRIEF_MS then lacks_long_sleep = true end
  end
  if log.excess >= 0 then return end
  local number = log.number
  local last = log.list[number]
  if lacks_long_sleep and not last.at then divergence.at_sleep(run, CUT_SHORT) end
  divergence.warn_of_shift(self, run, SLEEPS_LESS)
  log.excess = 0
  if last.at then return end
  wait(self, sleep_log.time_left(last))
  last.at = core.wall()
  log:update(number)
end

--- True if the journal has a sleep that lies between this place and the next action.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function due_times.is_sleep_ahead(self, run)
  if self.journal.sleeps then return sleep_log.of(self, run):has_more() end
  local notes = (run.entries[entries.last_wait(run)] or run.message).notes
  return notes ~= nil and notes.sleep ~= nil and notes.sleep.number > (run.sleeps or 0)
end

--- For a run with a journal that is about to return, or to make an action that the journal lacks. May wait briefly.
---@param self phub.once.instance
---@param run phub.once.run
function due_times.keep(self, run)
  if self.journal.sleeps then
    keep_logged(self, run)
  elseif not run.rules.logged_sleeps then
    keep_noted(self, run)
  end
end

--- For a spawn or a signal, which a replay repeats. Raises if the run has skipped a sleep that is not over.
---@param self phub.once.instance
---@param run phub.once.run
function due_times.check_not_early(self, run)
  if not run.sleep_log or run.phase ~= "executing" then return end
  local log = sleep_log.of(self, run)
  if log:is_midway() and not log.list[log.number].at then divergence.at_sleep(run, CUT_SHORT) end
end

--- The entry of the wait that a stored journal ends with.
---@param journal phub.once.journal
---@return phub.once.entry?
function due_times.open_wait(journal)
  local last = journal.entries[#journal.entries]
  return last and last.wait and not last.outcome and last or nil
end

--- The wall time at which the sleep or wait is due that a stored journal ends with; nil if it ends otherwise.
---@param journal phub.once.journal
---@return number?
function due_times.of(journal)
  local waiting = due_times.open_wait(journal)
  if waiting then return waiting.wait.due end
  if journal.sleeps then
    local last = journal.sleeps[#journal.sleeps]
    return last and not last.at and last.due or nil
  end
  local number = #journal.entries
  while number > 0 and not entries.is_wait(journal.entries[number]) do number = number - 1 end
  local note = noted_sleep(journal.entries[number] or journal.head.message)
  return note and note.due
end

return due_times
