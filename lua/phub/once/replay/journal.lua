-- The journal of a callback: its message, and its calls, casts, steps, starts and stops in their order.
--
-- The journal begins with the first entry that is no cast, and is removed by the commit. Until then the saved state is
-- the one from before the callback. A replay runs the callback on that state, and gets the recorded outcomes.
--
-- A replay may differ from the journal only where nothing has left the callback: it may change, add or drop a cast that
-- was not sent, and it may add a reading of the time or of a random number. So each attempt builds a list of its own,
-- from recorded and new entries, and `journal.write` puts that list in place of the entries that it has consumed.
local core = require "phub.core"
local entries = require "phub.once.replay.entries"
local instances = require "phub.once.base.instance"
local rehearsal = require "phub.once.replay.rehearsal"
local values = require "phub.once.base.values"

local journal = {}

---@class phub.once.input  the message that a callback handles
---@field callback "handle_call"|"handle_cast"|"handle_info"
---@field body? string  packed; nil if it is too large for a journal
---@field from? phub.ref|phub.once.from  a table if the message gets a receipt
---@field sender? { hub: string, id: string }
---@field digest? integer  of a message with a key
---@field lifetime? integer  of that key, in ms
---@field timer? string
---@field origin? phub.once.origin
---@field span? phub.trace.span  which a replay continues

---@class phub.once.head
---@field message phub.once.input
---@field version? 2|3  the rules that the callback runs by: see journal.version. Absent if 0.2.0 has begun the journal
---@field error? string  why the callback is suspended
---@field attempts? integer
---@field failed_after? integer  of a task: how many entries and sleeps it had made at that error
---@field retries_call? true  the next attempt makes the last call, start or stop again
---@field abandoned? true  the next instance discards the journal
---@field refusal? phub.error  that the callback of a timer has raised, and for which it is discarded

---@class phub.once.journal
---@field head phub.once.head
---@field entries phub.once.entry[]  as in their records

local NONE = {}
local DIVERGED = "the replay differs from the journal: entry %d %s. If the code has changed, " ..
  "restore the code that wrote the journal. If the callback uses time, random numbers or outside services " ..
  "without gen_server.step, no replay can repeat this entry: give the callback up with phub abandon"
local VARYING = ". Make a request that depends on a cache inside a step, and give one that may vary the option step"

---@param self phub.once.instance
---@param records table<string, table>
function journal.load(self, records)
  local head, list = records[instances.JOURNAL][""], {}
  if not head then return end
  for number, entry in next, records[instances.ENTRY] do list[tonumber(number)] = entry end
  self.journal = { head = head, entries = list }
end

local function recorded(self) return self.journal and self.journal.entries or NONE end

--- The version of the rules for a run that begins now. A callback follows them from its first line, before it has a journal.
--- With 2, starts and stops are entries. With 3, `next`, `table.sort` and JSON behave as in 0.4.0.
---@param self phub.once.instance
---@return integer?
function journal.version(self)
  if self.journal then return self.journal.head.version end
  return self.exactly_once and 3 or 2
end

--- True if the journal has, or would have, entries for starts and stops.
---@param self phub.once.instance
---@return boolean
function journal.records_requests(self) return not self.journal or self.journal.head.version ~= nil end

--- Creates the journal of a run, unless it has one.
---@param self phub.once.instance
---@param run phub.once.run
function journal.begin(self, run)
  if self.journal then return end
  if not run.message.body then
    error(core.error("too_large", "the message of this callback is too large to be saved"), 0)
  end
  self.journal = { head = { message = run.message, version = run.version }, entries = {} }
  self:or_crash(self.put, self, instances.JOURNAL, self.journal.head)
end

---@param self phub.once.instance
---@param number integer
---@param entry? phub.once.entry
local function put_entry(self, number, entry)
  self:put(instances.ENTRY .. number, entry)
  self.journal.entries[number] = entry
end
journal.put_entry = put_entry

local function truncate(self, length)
  for number = #self.journal.entries, length + 1, -1 do put_entry(self, number, nil) end
end

--- Removes the journal, atomically with the next save.
---@param self phub.once.instance
function journal.remove(self)
  if not self.journal then return end
  self:put(instances.JOURNAL, nil)
  truncate(self, 0)
  self.journal = nil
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
  run.written, run.consumed = length, length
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

--- Changes the last entry for this attempt only. The change is recorded if the callback goes on to another entry.
---@param run phub.once.run
---@param field "outcome"|"refusal"
---@param value table
function journal.amend_last(run, field, value)
  local number = #run.entries
  local amended = core.copy(run.entries[number])
  amended[field], run.entries[number], run.written = value, amended, number - 1
end

-- ---- After a failure

local function any(list, is_wanted, first)
  for number = first or 1, #list do
    if is_wanted(list[number]) then return true end
  end
  return false
end

--- True if the callback has done something that a rollback would not undo.
---@param self phub.once.instance
---@return boolean
function journal.has_effect(self) return any(recorded(self), entries.is_effect) end

local function last_waited(list)
  local number = #list
  while entries.is_unsent_cast(list[number]) do number = number - 1 end
  return number
end

local function progress(run) return #run.entries + (run.sleeps or 0) end

--- Notes where a task has failed, for journal.check_recovery.
---@param self phub.once.instance
---@param run phub.once.run
function journal.mark_failure(self, run) self.journal.head.failed_after = run.is_task and progress(run) or nil end

--- Ends the suspension of a task whose replay has passed the place of its error. A method stays suspended until its
--- commit, but a task may go on for days.
---@param self phub.once.instance
---@param run phub.once.run
function journal.check_recovery(self, run)
  local head = self.journal and self.journal.head
  if not (head and head.failed_after and progress(run) > head.failed_after) then return end
  head.error, head.attempts, head.failed_after = nil, nil, nil
  self:or_crash(self.put, self, instances.JOURNAL, head)
  self:log("info", "has passed the error that had suspended it")
end

--- Has the next attempt make the journal's last call, start or stop again, if that has failed without effect. The
--- callback has raised an error after it, and would get the same failure for ever.
---@param self phub.once.instance
---@param run phub.once.run
function journal.mark_retry(self, run)
  local list = self.journal.entries
  local number = last_waited(list)
  local has_failed = number > 0 and entries.has_failed(list[number])
  self.journal.head.retries_call = has_failed and not run.divergence and run.consumed >= number or nil
end

--- Removes that failure. A stop stays bound to its start.
---@param self phub.once.instance
function journal.forget_failure(self)
  local head, list = self.journal.head, self.journal.entries
  if not head.retries_call then return end
  local number = last_waited(list)
  local entry = list[number]
  truncate(self, number - 1)
  if entries.is_request(entry) then
    if not entry.result or entry.result.failed then entry.outcome, entry.result = nil, nil end
    entry.timeouts = nil
    put_entry(self, number, entry)
  end
  head.retries_call = nil
  self:put(instances.JOURNAL, head)
end

-- ---- Replay

-- The error stays, also if the callback catches it.
local function diverge(self, run, new)
  local number = run.consumed + 1
  local old = recorded(self)[number]
  local advice = (old.request or new and new.request) and VARYING or ""
  run:enter("diverged", DIVERGED:format(number, entries.contrast(old, new, self.host)) .. advice)
  error(run.divergence, 0)
end

local function check_may_go_on(self, run)
  if run.phase == "diverged" then error(run.divergence, 0) end
  if self.journal and self.journal.head.abandoned then error("the callback was abandoned", 0) end
  if run.phase ~= "executing" then
    run:check_outside_on_line "a call, cast, step or request"
    error(core.error("invalid_argument", "a callback of an exactly_once child makes its calls and steps one after " ..
      "the other: let the coroutine finish first, or use casts"), 0)
  end
end

local function skip_unsent_casts(list, run)
  while entries.is_unsent_cast(list[run.consumed + 1]) do run.consumed = run.consumed + 1 end
  return list[run.consumed + 1]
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
  if not old or entries.match(old, new) then return old end
  if new.is_reading and may_add_reading(list, run) then return nil end
  if new.kind == "cast" and not is_overtaken(list, run, new) then
    if entries.is_unsent_cast(old) then run.consumed = run.consumed + 1 end
    return nil
  end
  old = skip_unsent_casts(list, run)
  if old and not entries.match(old, new) then diverge(self, run, new) end
  return old
end

-- A rehearsal has to repeat every entry of the first run, since the code has not changed.
local function repeat_entry(self, run, new)
  local old = run.rehearses.entries[#run.entries + 1]
  if not (old and entries.match(old, new)) then rehearsal.stop(run, rehearsal.entry_difference(self, run, new)) end
  run:add("entries", old)
  return old, #run.entries
end

--- Adds the journal's next entry to the run, or else the new one. Raises if the replay differs from the journal.
---@param self phub.once.instance
---@param run phub.once.run
---@param new phub.once.entry
---@return phub.once.entry
---@return integer  its number
function journal.next_entry(self, run, new)
  check_may_go_on(self, run)
  if run.rehearses then return repeat_entry(self, run, new) end
  local old, number = find(self, run, new), #run.entries + 1
  if old then run.consumed = run.consumed + 1 end
  if old and old.child and run.last_messages and run.last_messages[target_of(old)] == old then
    run.last_messages[target_of(old)] = nil
  end
  run:add("entries", old or new)
  if run.is_task then journal.check_recovery(self, run) end
  return old or new, number
end

--- True while the run has recorded entries ahead of it.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function journal.is_replaying(self, run) return run.consumed < #recorded(self) end

--- Raises unless the callback has done all that the journal says.
---@param self phub.once.instance
---@param run phub.once.run
function journal.check_complete(self, run)
  check_may_go_on(self, run)
  if self.journal and skip_unsent_casts(self.journal.entries, run) then diverge(self, run, nil) end
end

return journal
