-- The journal of a callback: its message, and its calls, casts, steps, starts and stops in their order.
--
-- The journal begins with the first entry that is no cast, and is removed by the commit. Until then the saved state is
-- the one from before the callback. A replay runs the callback on that state, and gets the recorded outcomes.
--
-- A replay may differ from the journal only where nothing has left the callback: it may change, add or drop a cast that
-- was not sent, and it may add a step that only reads the time or a random number. So each attempt builds a list
-- from recorded and new entries, and `journal.write` puts that list in place of the entries that it has consumed.
local core = require "phub.app.core"
local divergence = require "phub.app.once.replay.divergence"
local draws = require "phub.app.once.replay.draws"
local due_times = require "phub.app.once.replay.due_times"
local entries = require "phub.app.once.replay.entries"
local formats = require "phub.app.once.replay.formats"
local instances = require "phub.app.once.base.instance"
local reads = require "phub.app.once.replay.reads"
local rehearsal = require "phub.app.once.replay.rehearsal"
local retries = require "phub.app.once.replay.retries"
local rules = require "phub.app.once.replay.rules"
local sleep_log = require "phub.app.once.replay.sleep_log"
local unordered_loops = require "phub.app.once.replay.unordered_loops"
local values = require "phub.app.once.base.values"

local journal = {}

---@class phub.once.input  the message that a callback handles
---@field callback "handle_call"|"handle_cast"|"handle_info"
---@field body? string  packed; nil if it is too large for a journal
---@field from? phub.ref|phub.once.from  a table if the message gets a receipt
---@field sender? { hub: string, id: string }
---@field digest? integer  of a message with a key
---@field lifetime? integer  of that key, in ms
---@field owner? integer  of that key, since 0.10.0
---@field wants_ack? true  see phub.once.message
---@field timer? string
---@field due? integer  since 0.9.0: the wall time with which that timer was saved when it fired
---@field origin? phub.once.origin
---@field span? phub.trace.span  which a replay continues
---@field notes? table  see notes.lua

---@class phub.once.head
---@field message phub.once.input
---@field version? 2|3|4|5  see rules.lua. Absent if 0.2.0 has begun the journal
---@field error? string  why the callback is suspended
---@field place? string  the program's line of the last error, since 0.5.0
---@field attempts? integer
---@field failed_after? integer  of a task: how many entries and sleeps it had made at that error
---@field failed_reads? integer  how many of those were SQL reads or finds, since 0.7.0
---@field has_diverged? true  that error is a divergence
---@field contrast? phub.once.contrast  of that divergence, since 0.10.0
---@field retries_call? true  the next attempt makes the last call, start or stop again
---@field retries_group? { first: integer, last_id: string }  since 0.7.0: the same for the failed ones of these calls
---@field rereads_at? integer  since 0.7.0: the next attempt forgets the trailing reads, if the journal still has this length
---@field abandoned? true  the next instance discards the journal
---@field refusal? phub.error  that the callback of a timer has raised, and for which it is discarded

---@class phub.once.journal
---@field head phub.once.head
---@field entries phub.once.entry[]  as in their records
---@field sleeps? phub.once.sleep[]  since version 4
---@field replayed_at? integer  in a replay: the wall time of its beginning, or of its latest recorded call, step or sleep
---@field unreadable? string  why this release cannot replay it. It then has no entries
---@field foreign? table<string, any>  the records of those entries, by name, if the callback can be abandoned

local NONE = {}

---@param self phub.once.instance
---@param records table<string, table>
function journal.load(self, records)
  local head = records[instances.JOURNAL][""]
  if not head then return end
  self.journal = formats.unreadable_journal(records)
  if self.journal then return end
  local list, sleeps = {}, {}
  for name, record in next, records[instances.ENTRY] do
    local is_sleep = name:sub(1, 1) == sleep_log.PREFIX
    if is_sleep then sleeps[tonumber(name:sub(2))] = record else list[tonumber(name)] = record end
  end
  self.journal = { head = head, entries = list, sleeps = sleeps[1] and sleeps }
end

local function recorded(self) return self.journal and self.journal.entries or NONE end

-- Later code may read the time at which the callback began. See notes.time.
local function note_beginning(run)
  local notes = run.message.notes or {}
  notes[0] = notes[0] or core.wall() - math.floor(core.now() - run.began_at)
  run.message.notes = notes
end

--- The wall time that the head of the run's journal has, or will have, as its beginning. It is the same in each replay.
---@param run phub.once.run
---@return integer?  nil without the rule recorded_times
function journal.beginning(run)
  if not run.rules.recorded_times then return nil end
  note_beginning(run)
  return run.message.notes[0]
end

--- Creates the journal of a run, unless it has one.
---@param self phub.once.instance
---@param run phub.once.run
function journal.begin(self, run)
  if self.journal then return end
  if not run.message.body then
    error(core.error("too_large", "the message of this callback is too large to be saved"), 0)
  end
  if run.rules.recorded_times then note_beginning(run) end
  if run.message.timer then run.message.due = core.once_saved_due(self.pid, run.message.timer) end
  self.journal = { head = rules.new_head(run), entries = {} }
  self:or_crash(self.put, self, instances.JOURNAL, self.journal.head)
end

local put_entry, truncate = entries.put, entries.truncate
journal.put_entry = put_entry

--- Removes the journal, atomically with the next save.
---@param self phub.once.instance
function journal.remove(self)
  if not self.journal then return end
  self:put(instances.JOURNAL, nil)
  truncate(self, 0)
  sleep_log.truncate(self, 0)
  for name in next, self.journal.foreign or NONE do self:put(instances.ENTRY .. name, nil) end
  self.journal = nil
end

-- See notes.set_lazily.
local function write_notes(self, run)
  for number in next, run.unwritten_notes do
    if number == 0 then
      self:put(instances.JOURNAL, self.journal.head)
    else
      put_entry(self, number, run.entries[number])
    end
  end
  run.unwritten_notes = nil
end

local function write(self, run)
  local list, length = self.journal.entries, #run.entries
  local rest = run.consumed ~= length and table.move(list, run.consumed + 1, #list, 1, {})
  for number = run.written + 1, length do
    if list[number] ~= run.entries[number] then put_entry(self, number, run.entries[number]) end
  end
  if rest then
    for i, entry in ipairs(rest) do put_entry(self, length + i, entry) end
    truncate(self, length + #rest)
  end
  if run.unwritten_notes then write_notes(self, run) end
  run.written, run.consumed = length, length
  run.owes_write = nil
  run.failed_step = nil
  if rest then run.required_at = nil end
  if run.sleep_log then run.sleep_log:attach() end
end

--- Records the run's entries so far, atomically with the next save.
---@param self phub.once.instance
---@param run phub.once.run
function journal.write(self, run)
  journal.begin(self, run)
  self:or_crash(write, self, run)
end

--- Records a change of an entry that was written.
---@param self phub.once.instance
---@param run phub.once.run
---@param number integer
function journal.update(self, run, number) self:or_crash(put_entry, self, number, run.entries[number]) end

--- Changes the last entry for this attempt only. The change is recorded if the callback goes on to another entry,
--- or sleeps.
---@param run phub.once.run
---@param field "outcome"|"refusal"
---@param value table
function journal.amend_last(run, field, value)
  local number = #run.entries
  local amended = core.copy(run.entries[number])
  amended[field], run.entries[number], run.written = value, amended, number - 1
  run.owes_write = true
  if amended.kind == "step" then run.failed_step = amended end
end

local function any(list, is_wanted, first)
  for number = first or 1, #list do
    if is_wanted(list[number]) then return true end
  end
  return false
end

--- True if the callback has done something that a rollback would not undo.
---@param self phub.once.instance
---@param has_refused? boolean  the callback has raised a refusal
---@return boolean
function journal.has_effect(self, has_refused)
  return any(recorded(self), has_refused and entries.is_effect_for_refusal or entries.is_effect)
end

-- ---- Replay

local OVERLAPS = "a callback of an exactly_once child makes its calls and steps one after the other, and cannot %s " ..
  "while one is under way: let the coroutine finish first"

---@param new phub.once.entry?  nil: the callback returns
---@return string
local function overlap_text(new)
  if not new then return OVERLAPS:format "return" end
  if new.marker then return OVERLAPS:format "make the first call of actor.changed" end
  return OVERLAPS:format("make a " .. new.kind) .. (new.kind == "call" and ", or use casts for both" or "")
end

local function check_may_go_on(self, run, new)
  if run.phase == "diverged" then error(run.divergence, 0) end
  if self.journal and self.journal.head.abandoned then error("the callback was abandoned", 0) end
  if run.phase ~= "executing" then
    run:check_outside_on_line "a call, cast, step or request"
    error(core.error("invalid_argument", overlap_text(new)), 0)
  end
end

-- A settled marker stays in the journal, since the run may come back to code that asks for it.
local function pass_marker(run, marker)
  run:add("entries", marker)
  run.consumed = run.consumed + 1
  run.markers = run.markers or {}
  run.markers[marker.marker] = true
end

-- True if the new entry takes the place of the next one, which is void. A call to a child that the journal calls later
-- has to match that entry instead, or a call that has succeeded would run again.
local function replaces_void(list, run, new)
  if not new or new.kind ~= "call" then return false end
  for number = run.consumed + 2, #list do
    local entry = list[number]
    if entry.child == new.child and not entries.is_optional(entry) then return false end
  end
  return true
end

-- Passes the entries that a replay may leave out, up to one that stands for `new`. Returns the next entry.
local function skip_optional(list, run, new)
  while true do
    local old = list[run.consumed + 1]
    if not entries.is_optional(old) or new and old.marker and entries.match(old, new) then return old end
    if old.is_void then
      run.owes_write = true
      if replaces_void(list, run, new) then return old end
    end
    if old.marker then pass_marker(run, old) else run.consumed = run.consumed + 1 end
  end
end

local function target_of(entry) return values.address(entry.hub, entry.child) end

-- True if a message to the cast's target has left later in the journal, and so has overtaken the cast.
local function is_overtaken(list, run, cast)
  if not run.last_messages then
    run.last_messages = {}
    for number = run.consumed + 1, #list do
      local entry = list[number]
      if entry.child and not entry.refusal and not entries.is_unsent_cast(entry) then
        run.last_messages[target_of(entry)] = entry
      end
    end
  end
  return run.last_messages[target_of(cast)] ~= nil
end

-- A reading in front of an unnamed step may have replaced that step, whose result would then go to the next one. It is
-- accepted there only for the sake of an unsent cast, which may hold its value.
local function may_add_reading(list, run)
  return list[run.consumed + 1].name ~= "" or any(list, entries.is_unsent_cast, run.consumed + 1)
end

-- The recorded entry that stands for the new one, or nil if the new one is added.
local function find(self, run, new)
  local list = recorded(self)
  local old = list[run.consumed + 1]
  while old and old.is_settled and not entries.match(old, new) do
    pass_marker(run, old)
    old = list[run.consumed + 1]
  end
  if not old or entries.match(old, new) then return old end
  if new.is_reading and not new.marker and may_add_reading(list, run) then return nil end
  if new.kind == "cast" and not is_overtaken(list, run, new) then
    if entries.is_unsent_cast(old) then run.consumed = run.consumed + 1 end
    return nil
  end
  old = skip_optional(list, run, new)
  if not old or entries.match(old, new) then return old end
  if not (old.is_void or reads.may_replace(list, old, new)) then divergence.at_entry(self, run, new) end
  new.group = old.group
  run.consumed = run.consumed + 1
  return nil
end

-- A rehearsal has to repeat every entry of the first run, since the code has not changed.
local function repeat_entry(self, run, new)
  local old = rehearsal.next_entry(run)
  if not (old and entries.match(old, new)) then rehearsal.stop(run, rehearsal.entry_difference(self, run, new)) end
  if entries.is_action(new) then draws.conclude(self, run, new, old) end
  return old
end

local function consume(run, old)
  run.consumed = run.consumed + 1
  if old.child and run.last_messages and run.last_messages[target_of(old)] == old then
    run.last_messages[target_of(old)] = nil
  end
end

-- Noted sleeps are numbered through the whole run. A deploy that adds or removes one must not shift later ones.
local function correct_sleep_count(run)
  local notes = (run.entries[entries.last_wait(run)] or run.message).notes
  run.noted_sleeps = notes and notes.sleep and notes.sleep.number or run.noted_sleeps
  if run.sleeps == run.noted_sleeps then return end
  run.sleeps = run.noted_sleeps
  run.timed_at = nil
end

local function add(self, run, entry)
  local has_noted_sleeps = not run.rules.logged_sleeps and self.host.has_durable_sleeps
  if has_noted_sleeps and entries.is_wait(entry) then correct_sleep_count(run) end
  if entries.is_action(entry) then run.actions = (run.actions or 0) + 1 end
  run:add("entries", entry)
  return entry, #run.entries
end

--- Adds the journal's next entry to the run, or else the new one. Raises if the replay differs from the journal.
---@param self phub.once.instance
---@param run phub.once.run
---@param new phub.once.entry
---@return phub.once.entry
---@return integer  its number
function journal.next_entry(self, run, new)
  check_may_go_on(self, run, new)
  if run.unordered_loops then unordered_loops.check(run.unordered_loops, new) end
  if run.rehearses then return add(self, run, repeat_entry(self, run, new)) end
  local old = find(self, run, new)
  local heir = old and run.drawing and draws.pass_on(self, run, old)
  local has_other_draws = not heir and entries.is_action(new) and not draws.conclude(self, run, new, old)
  if has_other_draws then divergence.at_draws(self, run, assert(old)) end
  if old then
    consume(run, old)
    if entries.is_wait(old) then journal.note_progress(self) end
  elseif not entries.is_unsent_cast(new) then
    if self.journal and entries.is_action(new) then journal.wait_until_due(self, run) end
    run.owes_write = true
  end
  local entry, number = add(self, run, heir or old or new)
  if entry.is_query and reads.is_read(entry) then
    run.reads = (run.reads or 0) + 1
    run.last_read = number
  end
  if run.is_task then retries.check_recovery(self, run, entries.is_wait(entry) and not entry.outcome) end
  return entry, number
end

--- The run passes a call, step or sleep, with which its time advances. See effects/timers.lua.
---@param self phub.once.instance
function journal.note_progress(self)
  if self.journal and self.journal.replayed_at then self.journal.replayed_at = core.wall() end
end

--- True while the run has recorded entries ahead of it.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function journal.is_replaying(self, run) return run.consumed < #recorded(self) end

--- True while the callback repeats what an earlier attempt has certainly done, because a later entry or sleep is recorded.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function journal.is_retracing(self, run)
  if run.rehearses or run.phase == "rereading" or journal.is_replaying(self, run) then return true end
  return self.journal ~= nil and due_times.is_sleep_ahead(self, run)
end

--- The first entry ahead of a replay that it must not leave out.
---@param self phub.once.instance
---@param run phub.once.run  no rehearsal
---@return phub.once.entry?
function journal.next_required(self, run)
  local list = recorded(self)
  local number = math.max(run.required_at or 0, run.consumed + 1)
  while entries.is_optional(list[number]) do number = number + 1 end
  run.required_at = number
  return list[number]
end

--- The run has reached the sleep that the journal ends with, so it has left out the optional entries ahead.
---@param self phub.once.instance
---@param run phub.once.run
function journal.catch_up(self, run) skip_optional(recorded(self), run) end

--- Records what a replay needs to come back to a new sleep, such as markers and the failure of a step.
---@param self phub.once.instance
---@param run phub.once.run
function journal.write_before_sleep(self, run)
  if not self.journal then return end
  journal.catch_up(self, run)
  if run.sleep_log then run.sleep_log:attach() end
  if run.failed_step then run.failed_step.is_provisional = true end
  if run.owes_write then journal.write(self, run) end
end

--- For a run at the end of its journal that is about to act or to return.
---@param self phub.once.instance
---@param run phub.once.run
function journal.wait_until_due(self, run)
  due_times.keep(self, run)
  divergence.log_skip(self, run)
end

--- Raises unless the callback has done all that the journal says.
---@param self phub.once.instance
---@param run phub.once.run
function journal.check_complete(self, run)
  check_may_go_on(self, run)
  if not self.journal then return end
  if skip_optional(self.journal.entries, run) then divergence.at_entry(self, run, nil) end
  journal.wait_until_due(self, run)
end

return journal
