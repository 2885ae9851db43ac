-- Durable sleeps in journals of version 4. replay/sleep_log.lua has their records.
--
-- Sleeps before the run's latest action are over, and the current one ends at the later of its two times. A replay
-- diverges if its code moves a due time by divergence.BRIEF_MS or more. Unchanged code never diverges over a length,
-- which may come from a setting or from a clock outside the journal.
local call_sites = require "phub.app.once.replay.call_sites"
local core = require "phub.core"
local divergence = require "phub.app.once.replay.divergence"
local idle = require "phub.app.once.effects.sleeps.idle"
local journal = require "phub.app.once.replay.journal"
local notes = require "phub.app.once.replay.notes"
local sleep_log = require "phub.app.once.replay.sleep_log"

local logged = {}

local BRIEF_MS = divergence.BRIEF_MS
local ENDS_LATER = "its sleep ends %d ms later"
local FOREVER_MS = 1 << 50 -- so that lengths and their sums are integers

-- Code without the marker must not continue a run that has taken the new branch.
---@param self phub.once.instance
---@param run phub.once.run
local function check_no_marker_ahead(self, run)
  local ahead = journal.next_required(self, run)
  if ahead and ahead.marker then journal.check_complete(self, run) end
end

-- Waits in the sleep that the run has taken last, and records the end.
---@param self phub.once.instance
---@param run phub.once.run
---@param log phub.once.sleep_log
---@param ms number
---@param is_resumed? boolean
local function await(self, run, log, ms, is_resumed)
  local number = log.number
  local record = log.list[number]
  record.is_interrupted = idle.sleep(self, run, ms, is_resumed) or nil
  record.at = core.wall()
  log:update(number)
end

-- Continues the sleep in which the last attempt has ended. A longer sleep may also be the next one, after a removal.
---@param self phub.once.instance
---@param run phub.once.run
---@param log phub.once.sleep_log
---@param record phub.once.sleep
local function resume(self, run, log, record)
  check_no_marker_ahead(self, run)
  if log.excess > 0 and not idle.is_interrupted(run) then
    if log.excess >= BRIEF_MS then
      divergence.at_sleep(run, "the run was in a sleep, which now is longer, or has other sleeps around it")
    end
    divergence.warn_of_shift(self, run, ENDS_LATER:format(log.excess))
    log:extend(log.number, log.excess)
    log.excess = 0
  end
  if not journal.next_required(self, run) then journal.catch_up(self, run) end
  await(self, run, log, sleep_log.time_left(record), true)
end

-- Returns true if the recorded sleep is interrupted. A cancel also reaches a sleep whose length has changed.
---@param self phub.once.instance
---@param run phub.once.run
---@param log phub.once.sleep_log
---@param record phub.once.sleep
---@param length integer
---@return boolean
local function replay(self, run, log, record, length)
  local is_cancelled = record.is_interrupted or not record.at and idle.is_interrupted(run)
  local takes_cancel = is_cancelled and length >= BRIEF_MS
  if log:is_midway() and not takes_cancel then
    log:set_time(record.due + log.excess)
    return false
  end
  if not record.at and not run.rehearses then resume(self, run, log, record) end
  log:set_time((record.at or record.due) + log.repeats * record.ms)
  if record.is_interrupted then log.excess = 0 end -- either version of the code would have woken then
  return record.is_interrupted == true
end

-- True if unchanged code polls for longer than it had before a recorded action.
---@param self phub.once.instance
---@param run phub.once.run
---@param length integer
---@param site? integer
---@return boolean
local function is_polling(self, run, length, site)
  local action = journal.next_required(self, run)
  if not action or action.code ~= self.host.code_digest() then return false end
  local taken = run.sleep_log.list[run.sleep_log.number]
  return length < BRIEF_MS or site ~= nil and taken ~= nil and taken.site == site
end

-- The sleep may have been moved here from a later place. The run would then make it nowhere.
---@param self phub.once.instance
---@param run phub.once.run
---@param log phub.once.sleep_log
---@param length integer
---@param site? integer
local function skip(self, run, log, length, site)
  local is_long = log.excess >= BRIEF_MS and log.longest >= BRIEF_MS
  if is_long and not run.rehearses and not is_polling(self, run, length, site) then
    check_no_marker_ahead(self, run)
    divergence.at_sleep(run, "a sleep is new or longer at a place that the run has passed")
  end
  if idle.skip(self, run, length) then return end
  log:set_time(notes.time() + math.max(length, 1))
  log.excess = math.min(log.excess, 0) -- the loop waits for a condition, so its rounds do not count
end

-- Returns the length that counts. If the same code has recorded the sleep and that is not over, it is the longer one:
-- in a loop over a list of delays that has changed, the record may be that of another round.
---@param self phub.once.instance
---@param run phub.once.run
---@param log phub.once.sleep_log
---@param length integer
---@param site? integer
---@return integer
local function reconcile(self, run, log, length, site)
  local record, number = log:peek_at(site)
  if not record then return length end
  local added = length - record.ms
  if record.at or run.rehearses then
    if added > 0 then divergence.note_skip(run) end
  elseif added > 0 then
    check_no_marker_ahead(self, run)
    divergence.warn_of_shift(self, run, ENDS_LATER:format(added))
    log:extend(number, added)
  elseif added < 0 then
    divergence.warn_of_shift(self, run, "its sleep has become shorter, and keeps its due time")
  end
  return record.ms
end

--- Makes a sleep.
---@param self phub.once.instance
---@param run phub.once.run
---@param ms number
---@return boolean  a cancel has interrupted the sleep, now or in an earlier attempt
function logged.sleep(self, run, ms)
  local log = sleep_log.of(self, run)
  local site = call_sites.current()
  if ms >= BRIEF_MS then
    log:pass_rounds_before(site)
  elseif log:is_extra_round(site) then
    skip(self, run, log, math.floor(ms))
    return false
  end
  local length = reconcile(self, run, log, math.floor(math.min(ms, FOREVER_MS)), site)
  local recorded = log:take(length)
  if recorded and replay(self, run, log, recorded, length) then return true end
  if recorded and (log.excess <= 0 or length == 0) then return false end
  if run.rehearses or log:has_more() or journal.next_required(self, run) then
    skip(self, run, log, length, site)
    return false
  end
  local is_rest = recorded and log.excess < length
  local has_skipped_in_gap = log.excess > length
  if is_rest or has_skipped_in_gap then
    length = log.excess
    ms = length
    site = nil
  end
  journal.write_before_sleep(self, run)
  local record = log:append(length, site)
  await(self, run, log, ms)
  log:set_time(record.at)
  return record.is_interrupted == true
end

return logged
