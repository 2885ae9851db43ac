-- A run: one attempt at a callback, from its first line until it has returned or failed.
--
--   executing   the callback's own code runs, or waits for something that the journal does not record
--   calling     the callback waits for the outcome of a call
--   preparing   the callback waits until a step may begin, above all for the commit of its entry
--   stepping    the function of a step runs
--   receiving   inside the step of a streamed request, its function on_line gets a line
--   rereading   on_line gets a line from the journal
--   diverged    the replay differs from the journal, the outcome of an SQL transaction is lost, or ambiguous code is
--               refused. The run cannot return, even if the callback catches the error
--   returned    the callback has returned, and has done all that the journal says
--   failed      the callback has raised an error or was interrupted, or its result cannot be saved
--
-- Most runs only change the state and reply. A feature keeps what it needs in further fields of the run, and setting any
-- of them *marks* the run. So no feature can forget its mark, and an unmarked run commits without asking any.
local core = require "phub.app.core"
require "phub.future"

local runs = {}

---@alias phub.once.run_phase
---| "executing"
---| "calling"
---| "preparing"
---| "stepping"
---| "receiving"
---| "rereading"
---| "diverged"
---| "returned"
---| "failed"

---@class phub.once.queued_cast
---@field message phub.once.message
---@field number? integer  of its entry; a send has none
---@field is_sent? true  it has moved to the outbox before the commit

---@class phub.once.run
---@field phase phub.once.run_phase  changed only by `enter`
---@field is_marked boolean
---@field waits_for? phub.once.item  the call, exactly while the phase is "calling"
---@field divergence? string  how the replay differs, from the phase "diverged" on
---@field message phub.once.input
---@field caller? phub.ref  who waits for the answer to an envelope
---@field by_id? boolean  the message was sent to the child's id, so the next instance will not get it again by itself
---@field origin? phub.once.origin  of its calls and casts
---@field rules phub.once.rules  see replay/rules.lua
---@field began_at number  process.now() at the start of this attempt
---@field step_at? number  process.now() at the start of its latest step
---@field entries phub.once.entry[]  those that this attempt has made
---@field written integer  how many of them are known to equal their records
---@field consumed integer  how many entries of the journal this attempt has passed
---@field owes_write? true  it has an unwritten entry or outcome that a sleep has to save
---@field failed_step? phub.once.entry  whose failure is not written
---@field required_at? integer  where journal.next_required has stopped its search
---@field last_wait? integer  the result of entries.last_wait
---@field searched? integer  how many entries that result covers
---@field actions? integer  its calls, steps, starts and stops
---@field group? phub.once.entry[]  the latest calls that it has made at once
---@field open_calls? table<integer, phub.once.item>  while it waits for those
---@field markers? table<string, boolean>  the answers of actor.changed
---@field waits integer  its calls, and its steps other than readings
---@field outcome phub.once.outcome|false  the first reply to the run's own message
---@field replies { from: phub.ref|phub.once.from, outcome: phub.once.outcome }[]  to earlier calls
---@field casts phub.once.queued_cast[]
---@field burst? phub.once.burst  its casts, if they are very many
---@field flushed_casts? integer  how many of them actor.wait has passed
---@field early_casts? integer  the same for the other waits of a task
---@field wait_problem? string  why the wait that is under way cannot read its child
---@field held function[]  other sends, for after the commit
---@field measures? phub.meter.batch  for after the commit. Unlike a send, it is no effect
---@field after_commit? function  a send that follows the host's run_saved, unless the state ends
---@field after_failure? function  a send that follows the save of a suspension, or of the removal of the journal
---@field timers (number|boolean)[]  the results of its changes of timers
---@field timer_names string[]  of those timers, if the run's own message is a timer
---@field cancel_counts? table<string, integer>  by name: how often it has cancelled a timer that was set
---@field message_cancels? integer  how often it has called process.cancel_timer
---@field unwritten_notes? table<integer, true>  the entries, and 0 for the message, whose notes journal.write has to save
---@field timer_facts? any[]  while rehearsals are on: see timers.recall
---@field unordered_loops? phub.once.unordered_loops
---@field outbox_refusal? phub.error  that one of its casts has raised
---@field numbering? { counts: table<string, integer>, recorded: table<string, true> }  see stable_ids.lua
---@field answers? table<string, integer>  how often each request inside a step has been answered
---@field last_messages? table<string, phub.once.entry>  by target: the last recorded entry that a cast must not pass
---@field cast_targets? table<string, phub.once.queued_cast[]>  by values.address: the casts that a call has to send first
---@field starts? table<string, phub.future.object>  its starts, likewise
---@field sleeps? integer  its calls of process.sleep
---@field recent_sleeps? integer  its durable sleeps since the latest action
---@field generator? integer  the position of math.random
---@field drawing? phub.once.drawing
---@field noted_sleeps? integer  without logged_sleeps: the journal's sleeps before the latest call or step
---@field sleep_log? phub.once.sleep_log  with logged_sleeps
---@field skipped? integer  sleeps that the journal lacks, since the entry `skipped_after`
---@field skipped_after? integer
---@field contrast? phub.once.contrast  of a divergence
---@field unlogged_skip? string  see divergence.note_skip
---@field time? integer  what notes.time has returned last
---@field timed_at? integer  `waits` plus `sleeps` at that moment
---@field has_acted? boolean  it has made a spawn, signal, start or stop, or has returned with a changed timer
---@field was_empty? boolean  by the host's is_empty, before the callback
---@field restored? string  the packed state before the callback, if an earlier process has saved it
---@field skips_receipt? true  the message has not reached the program's code, and gets no receipt and no key
---@field is_stopping? true  the callback has returned gen_server.stopping
---@field ends? boolean  the state ends with the commit
---@field reason? any  of that stop or end
---@field erasure? phub.once.erasure  if that end is one
---@field records? phub.once.records  the host's changes
---@field reads? integer  how many of its entries are SQL reads or finds
---@field last_read? integer  the number of the latest one
---@field has_spawned? true  or has signalled a process, which a rehearsal could not mute
---@field set_in_step? string  while rehearsals are on: a variable that the function of a step has set
---@field interruption? phub.interruption  by a cancel, until it has happened
---@field fenced_calls? integer  of a cancelled task to its owner
---@field delay? phub.once.delay  before an attempt at its request or step
---@field obstacle? string  why its SQL transaction is being repeated
---@field unnamed_site? integer  the place of its SQL transactions without a name
---@field edited_transaction? phub.once.entry  an unnamed one that has committed, and whose function has changed
---@field timer_changes? table<string, string>  while rehearsals are on: the last change of each timer
---@field is_task? true  a cancel may interrupt it, and its sleeps delay no stop
---@field is_idle? true  it is in a wait that delays no stop
---@field unsaved_sleep? number  ms for which it has slept since a sleep was last committed
---@field traceback? string  of an error that a task has raised
---@field rehearses? phub.once.run  of a rehearsal: the run that it repeats
---@field difference? phub.once.difference  of a rehearsal that has diverged
local Run = {}
Run.__index = Run

local TRANSITIONS = {
  executing = { calling = true, preparing = true, stepping = true, rereading = true, diverged = true, returned = true,
    failed = true },
  calling = { executing = true, failed = true },
  preparing = { stepping = true, executing = true, failed = true },
  stepping = { executing = true, receiving = true, failed = true },
  receiving = { stepping = true, failed = true },
  rereading = { executing = true, failed = true },
  diverged = { failed = true },
  returned = { failed = true },
  failed = {},
}

-- Whatever runs during a step is a part of it, which a replay skips. So future.resume must not return meanwhile.
local IN_STEP = { preparing = true, stepping = true, receiving = true }

-- Most runs make no entry, cast or send, so all lists begin as this one.
local NONE = setmetatable({}, { __newindex = function() error("the lists of a run grow only with Run:add") end })
Run.entries, Run.replies, Run.casts, Run.held, Run.timers = NONE, NONE, NONE, NONE, NONE
Run.timer_names = NONE
Run.written, Run.consumed, Run.waits = 0, 0, 0

local Unmarked = { __index = Run }

function Unmarked.__newindex(run, field, value)
  run:mark()
  run[field] = value
end

---@param message phub.once.input
---@param caller? phub.ref
---@param by_id? boolean
---@param rules phub.once.rules
---@return phub.once.run
function runs.new(message, caller, by_id, rules)
  return setmetatable({ phase = "executing", is_marked = false, message = message, caller = caller, by_id = by_id,
    rules = rules, began_at = core.now(), outcome = false }, Unmarked)
end

--- Performs a transition.
---@param phase phub.once.run_phase
---@param cause? any  for "calling" the item of the call, and for "diverged" the error
function Run:enter(phase, cause)
  if not TRANSITIONS[self.phase][phase] then error(("a run cannot go from %s to %s"):format(self.phase, phase)) end
  if self.is_marked then assert(self.written <= #self.entries, "a run has written an entry that it has not made") end
  if self.phase == "calling" then self.waits_for = nil end
  if self.phase ~= "receiving" and phase == "stepping" then self.step_at = core.now() end
  if IN_STEP[phase] ~= IN_STEP[self.phase] then core.hold_callers(IN_STEP[phase]) end
  self.phase = phase
  if phase == "calling" then
    self.waits_for = assert(cause)
  elseif phase == "diverged" then
    self.divergence = assert(cause)
  end
end

--- A transition after a wait. If that wait was in a coroutine, the callback may have failed meanwhile. The coroutine
--- then must not go on, and waits for the end of its process, which is about to be rolled back.
---@param phase phub.once.run_phase
function Run:resume(phase)
  if self.phase == "failed" then core.future_new():await() end
  self:enter(phase)
end

---@return boolean
function Run:is_in_on_line() return self.phase == "receiving" or self.phase == "rereading" end

--- Raises inside on_line. The request's entry is open then, and a crash would repeat the request with other lines.
---@param what string  the action
function Run:check_outside_on_line(what)
  if not self:is_in_on_line() then return end
  error(core.error("invalid_argument",
    ("in a method, on_line cannot wait, or make %s: collect the lines, and act after the request"):format(what)), 0)
end

--- The calls that the run has made at once, if this entry is the last of them.
---@param entry? phub.once.entry
---@return phub.once.entry[]?
function Run:group_ending_with(entry)
  local group = self.group
  if group and group[#group] == entry then return group end
end

--- Appends to one of the run's lists.
---@param name "entries"|"replies"|"casts"|"held"|"timers"|"timer_names"
---@param item any
function Run:add(name, item)
  local list = self[name]
  if list == NONE then self[name] = { item } else list[#list + 1] = item end
end

local function is_same_call(a, b)
  if type(a) ~= "table" or type(b) ~= "table" then return a == b end
  return a.call == b.call and a.key == b.key
end

--- Keeps a reply for the commit. As with any call, the first reply counts.
---@param from phub.ref|phub.once.from
---@param outcome phub.once.outcome
function Run:reply(from, outcome)
  if not is_same_call(from, self.message.from) then return self:add("replies", { from = from, outcome = outcome }) end
  self.outcome = self.outcome or outcome
end

-- ---- For the host

--- Has the commit ask the host for `changed_records` and `is_empty`.
function Run:mark()
  self.is_marked = true
  setmetatable(self, Run)
end

--- The message has changed nothing, and a repetition may run again.
function Run:skip_receipt() self.skips_receipt = true end

local Idle = { __close = function(state)
  state.run.is_idle = nil
  core.once_set_activity(state.pid, "callback")
end }

--- Until the result is closed, the hub stops or moves the child at once. The results of its steps must be committed.
---@param pid phub.pid  of the child
---@return table
function Run:begin_idle(pid)
  self.is_idle = true
  core.once_set_activity(pid, "suspended")
  return setmetatable({ pid = pid, run = self }, Idle)
end

--- Sets the send that follows the commit, unless the state ends.
---@param send function
function Run:on_commit(send) self.after_commit = send end

--- Sets the send that follows the save of a failure.
---@param send function
function Run:on_failure(send) self.after_failure = send end

--- Sets the span that is saved with the journal, and that a replay continues.
---@param span phub.trace.span
function Run:set_span(span) self.message.span = span end

--- Has the run's further messages continue this trace.
---@param trace? phub.trace.context
function Run:set_trace(trace) self.origin = trace and { trace = trace } end

--- Gives the run's further messages this sender.
---@param kind string
---@param name string
function Run:set_sender(kind, name)
  self.origin = { kind = kind, name = name, trace = self.origin and self.origin.trace }
end

local Attachment = { __close = function(state) state.run.origin = state.former end }

--- Has the messages of a task carry its answers of actor.changed, until the result is closed.
---@param answers table
---@return table
function Run:attach_answers(answers)
  local former = assert(self.origin)
  self.origin = { kind = former.kind, name = former.name, trace = former.trace, answers = answers }
  return setmetatable({ run = self, former = former }, Attachment)
end

return runs
