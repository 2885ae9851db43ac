-- What happens when a replay differs from its journal, and what the messages advise.
local core = require "phub.core"
local dry = require "phub.app.once.base.dry"
local entries = require "phub.app.once.replay.entries"
local program = require "phub.internal.program"
local values = require "phub.app.once.base.values"

local divergence = {}

---@class phub.once.contrast  two entries that differ, in words
---@field logged string  without their values
---@field revealed string

--- Sleeps that are shorter, and smaller changes of a sleep, never make a replay diverge. Programs pace themselves and
--- poll with such sleeps, which may vary even though the code has not changed.
divergence.BRIEF_MS = 60000

local DIFFERS = "the replay differs from the journal: %s. "
local CONTINUES = "continues, although its sleeps differ from the journal: "
local RESTORE = "If the code has changed, restore the code that wrote the journal"
local USE_MARKER = ', or keep it for the runs that have begun: if actor.changed "name" then NEW else OLD end'
local KEEP_MARKER = "The run has taken the new branch of actor.changed, and continues with code that has " ..
  "this marker. A rollback has to keep the marker and its branch"
local UNREPEATABLE = ". If the callback uses time, random numbers or outside services " ..
  "without gen_server.step, no replay can repeat this entry: give the callback up with phub abandon"
local VARYING = ". Make a request that depends on a cache inside a step, and give one that may vary the option step"

-- The error stays, also if the callback catches it.
---@param run phub.once.run
---@param difference string
---@param advice string
---@param detail phub.once.dry_divergence
local function raise(run, difference, advice, detail)
  run:enter("diverged", DIFFERS:format(difference) .. advice)
  if dry.examiner then dry.stop(core.once_instance(core.self()), "divergence", detail) end
  error(run.divergence, 0)
end

--- Raises, because the run has made `new`, or nothing, in place of the journal's next entry.
---@param self phub.once.instance
---@param run phub.once.run
---@param new phub.once.entry?
function divergence.at_entry(self, run, new)
  local number = run.consumed + 1
  local old = self.journal.entries[number]
  local contrast = entries.contrast(old, new, self.host)
  local difference = ("entry %d %s"):format(number, contrast)
  local revealed = entries.contrast(old, new, self.host, values.show)
  if revealed ~= contrast then run.contrast = { logged = contrast, revealed = revealed } end
  local detail = { recorded = old, current = new }
  if old.marker then raise(run, difference, KEEP_MARKER, detail) end
  local advice = RESTORE
  if self.host.has_durable_sleeps then advice = advice .. USE_MARKER end -- only actors have markers
  advice = advice .. UNREPEATABLE
  if old.request or new and new.request then advice = advice .. VARYING end
  raise(run, difference, advice, detail)
end

--- The error of a suspension with the values that have differed, for whoever has the cookie.
---@param head phub.once.head
---@return string
function divergence.reveal(head)
  local text, contrast = assert(head.error), head.contrast
  if not contrast then return text end
  local first, last = text:find(contrast.logged, 1, true)
  return first and text:sub(1, first - 1) .. contrast.revealed .. text:sub(last + 1) or text
end

--- Raises, because the run may be about to repeat an unnamed transaction, whose outcome another one has taken.
---@param run phub.once.run
---@param old phub.once.entry
---@param new phub.once.entry
function divergence.at_renamed(run, old, new)
  local difference = ("the run's unnamed transaction has changed, so %s could repeat it"):format(new.name)
  raise(run, difference, RESTORE .. USE_MARKER, { recorded = old, current = new })
end

---@param text string
---@return string
local function with_place(text)
  local place = program.place()
  return place and ("%s, at %s"):format(text, place) or text
end

--- Raises, because the run has drawn other random numbers before this entry, which the journal has next.
---@param self phub.once.instance
---@param run phub.once.run
---@param old phub.once.entry
function divergence.at_draws(self, run, old)
  local difference = ("the run has drawn other random numbers before entry %d, %s")
    :format(run.consumed + 1, entries.describe(old, self.host))
  raise(run, with_place(difference), RESTORE .. USE_MARKER, { recorded = old, has_other_draws = true })
end

--- Raises, because the run's sleeps differ from the recorded ones.
---@param run phub.once.run
---@param difference string
function divergence.at_sleep(run, difference) raise(run, with_place(difference), RESTORE .. USE_MARKER, {}) end

--- Logs a difference of the sleeps in spite of which the run continues.
---@param self phub.once.instance
---@param run phub.once.run
---@param difference string
function divergence.warn_of_shift(self, run, difference)
  if run.rehearses then return end
  self:log("warn", CONTINUES .. with_place(difference))
end

--- Remembers that the code asks for more sleep than the run has made. The replay may still diverge.
---@param run phub.once.run
function divergence.note_skip(run)
  if run.rehearses or run.unlogged_skip then return end
  run.unlogged_skip = with_place "it skips time at a place that it has passed"
end

--- Logs the first such place, for a replay that has reached the end of its journal.
---@param self phub.once.instance
---@param run phub.once.run
function divergence.log_skip(self, run)
  if not run.unlogged_skip then return end
  self:log("info", CONTINUES .. run.unlogged_skip)
  run.unlogged_skip = nil
end

return divergence
