-- Durable sleeps in journals before version 4.
--
-- A sleep leaves notes on the latest call or step, or on the message: the number and the due time of the last sleep, and
-- the number of the one that was interrupted. The numbers run through the whole callback, so journal.next_entry
-- corrects the run's count at each call or step.
local core = require "phub.core"
local divergence = require "phub.app.once.replay.divergence"
local idle = require "phub.app.once.effects.sleeps.idle"
local journal = require "phub.app.once.replay.journal"
local notes = require "phub.app.once.replay.notes"

local noted = {}

local NO_SLEEP = { number = 0 }
local CLOCK_SKEW_MS = 1000

--- Makes a sleep, which the run has counted.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
---@return boolean  a cancel has interrupted the sleep, now or in an earlier attempt
function noted.sleep(self, run, ms)
  local number = run.sleeps
  local last = notes.get(run, "sleep") or NO_SLEEP
  if notes.get(run, "interrupted") == number then return true end
  if last.number > number then return false end
  if run.rehearses or journal.next_required(self, run) then
    if last.number < number then idle.skip(self, run, ms) end
    return false
  end
  if last.number == number then
    journal.catch_up(self, run)
    local left = math.max(last.due - core.wall(), 0)
    if left > ms + CLOCK_SKEW_MS then
      divergence.warn_of_shift(self, run, "its sleep has become shorter, and counts from now")
    end
    ms = math.min(ms, left)
  else
    journal.write_before_sleep(self, run)
    notes.set(self, run, "sleep", { number = number, due = core.wall() + (ms + 0.0) })
  end
  if not idle.sleep(self, run, ms, last.number == number) then return false end
  notes.set(self, run, "interrupted", number)
  return true
end

return noted
