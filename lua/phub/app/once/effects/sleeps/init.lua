-- process.sleep in a callback, in its first run and in a replay.
--
--   logged.lua   decides how long a durable sleep lasts, and records it
--   noted.lua    the same for journals before version 4
--   idle.lua     waits
local cancels = require "phub.app.once.delivery.cancels"
local core = require "phub.core"
local draws = require "phub.app.once.replay.draws"
local journal = require "phub.app.once.replay.journal"
local logged = require "phub.app.once.effects.sleeps.logged"
local noted = require "phub.app.once.effects.sleeps.noted"
local reads = require "phub.app.once.replay.reads"
local retries = require "phub.app.once.replay.retries"

local sleeps = {}

local DIVERGED_PAUSE_MS = 100

--- Makes a durable sleep, which the run has counted. A replay waits only for the rest of the time.
--- The journal adds sleeps up, so they must not overlap: future.resume does not return meanwhile.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
---@return boolean  a cancel has interrupted the sleep, now or in an earlier attempt
function sleeps.make_durable(self, run, ms)
  local form = run.rules.logged_sleeps and logged or noted
  core.hold_callers(true)
  local is_interrupted = form.sleep(self, run, ms)
  core.hold_callers(false)
  journal.note_progress(self)
  if is_interrupted then run.interruption = nil end
  return is_interrupted
end

--- For the callback's own code, outside a step.
---@param self phub.once.instance
---@param run phub.once.run
---@param sleep fun(ms: number)  the one that no journal knows
---@param ms number  not negative
function sleeps.make(self, run, sleep, ms)
  run:check_outside_on_line "a sleep"
  run.sleeps = (run.sleeps or 0) + 1
  local phase = self.host.has_durable_sleeps and run.phase
  if phase == "executing" then
    core.check_wait()
    retries.check_recovery(self, run, false)
    draws.note_sleep(run)
    if sleeps.make_durable(self, run, ms) then error(cancels.error(), 0) end
  elseif phase == "diverged" then
    sleep(DIVERGED_PAUSE_MS) -- a loop around pcall would spin
    error(run.divergence, 0)
  else
    reads.keep(self, run)
    return sleep(run.rehearses and 0 or ms)
  end
end

return sleeps
