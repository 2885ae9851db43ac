-- The waiting of a durable sleep, for all versions of the journal.
local casts = require "phub.app.once.effects.casts"
local core = require "phub.app.core"
local divergence = require "phub.app.once.replay.divergence"
local dry = require "phub.app.once.base.dry"
local journal = require "phub.app.once.replay.journal"
local retries = require "phub.app.once.replay.retries"

local idle = {}

local COMMIT_MS = 100 -- of sleeping, before a sleep is worth a commit of its own
local UNPACED_MS = 1000 -- as for timers
local MAX_SKIPPED = 1000

--- True if a cancel will interrupt the run's next sleep.
---@param run phub.once.run
---@return boolean
function idle.is_interrupted(run) return run.interruption ~= nil and run.interruption.error ~= nil end

--- Waits in a sleep that has been recorded.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
---@param is_resumed? boolean  an earlier attempt has begun the sleep
---@return boolean  a cancel has interrupted the sleep
function idle.sleep(self, run, ms, is_resumed)
  divergence.log_skip(self, run)
  if idle.is_interrupted(run) then return true end
  if dry.examiner and ms > 0 then dry.stop(self, "sleep", ms) end
  if ms > 0 then
    retries.check_recovery(self, run, true)
    casts.send_early(self, run)
  end
  local deadline = core.now() + ms
  run.unsaved_sleep = (run.unsaved_sleep or 0) + ms
  local commits = run.unsaved_sleep >= COMMIT_MS and run.message.body ~= nil
  if commits then
    run.unsaved_sleep = nil
    if not self.journal then
      journal.begin(self, run)
      journal.write_before_sleep(self, run)
    end
    if not self:checkpoint() then error("the instance has ended", 0) end
  end
  local _ <close> = commits and run.is_task and run:begin_idle(self.pid) or nil
  local left = math.max(deadline - core.now(), 0)
  if run.interruption then run.interruption:sleep(left) else core.sleep(left) end
  local is_paced = run.is_task and (is_resumed or ms > UNPACED_MS) -- nobody waits behind a task
  if is_paced and not idle.is_interrupted(run) then core.once_pace() end
  return idle.is_interrupted(run)
end

--- Skips a sleep that the journal lacks, at a place that an earlier attempt has passed. Very many in a row are a loop
--- that waits for something. Those do sleep, because the loop would spin.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
---@return boolean  false for such a loop
function idle.skip(self, run, ms)
  if ms > 0 then divergence.note_skip(run) end
  if run.skipped_after ~= #run.entries then
    run.skipped_after = #run.entries
    run.skipped = 0
  end
  run.skipped = run.skipped + 1
  if run.skipped <= MAX_SKIPPED then return true end
  if run.skipped == MAX_SKIPPED + 1 then
    divergence.warn_of_shift(self, run, "it waits in a loop that it had passed")
  end
  core.sleep(ms)
  return false
end

return idle
