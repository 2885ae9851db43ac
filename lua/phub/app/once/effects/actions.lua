-- The casts, calls and steps of a callback. Each gets its outcome from the journal, or is recorded and carried out.
local admissions = require "phub.app.once.effects.admission"
local callable = require "phub.internal.callable"
local casts = require "phub.app.once.effects.casts"
local caught = require "phub.app.once.replay.caught"
local changes = require "phub.app.once.replay.changes"
local core = require "phub.core"
local deadlock = require "phub.app.once.delivery.deadlock"
local dry = require "phub.app.once.base.dry"
local entries = require "phub.app.once.replay.entries"
local journal = require "phub.app.once.replay.journal"
local notes = require "phub.app.once.replay.notes"
local outbox = require "phub.app.once.delivery.outbox"
local patches = require "phub.app.once.replay.patches"
local rehearsal = require "phub.app.once.replay.rehearsal"
local retries = require "phub.app.once.replay.retries"
local shutdown = require "phub.app.once.base.shutdown"
local snapshots = require "phub.app.once.replay.snapshots"
local stable_ids = require "phub.app.once.replay.stable_ids"
local values = require "phub.app.once.base.values"
local wrapped = require "phub.internal.wrapped"

local actions = {}

local CHECK_MS = 1000 -- between the checks for a deadlock

--- Commits the run's entries, so that what happens next acts only on results that a replay gets as well.
---@param self phub.once.instance
---@param run phub.once.run
function actions.commit_journal(self, run)
  if self.journal then journal.write(self, run) end
  if not self:checkpoint() then error("the instance has ended", 0) end
end

local function note_time(run, entry)
  if run.rules.recorded_times then entry.at = core.wall() end
end

-- ---- Casts and calls

-- A refusal is saved only if the callback catches it and goes on.
local function entry_for(self, run, message, refusal)
  local id = values.new_id()
  local entry, number = journal.next_entry(self, run, { kind = message.kind, id = id, hub = message.hub,
    child = values.id_of(message.to), body = message.body, refusal = refusal })
  if entry.refusal then error(core.copy(entry.refusal), 0) end
  local is_new = entry.id == id
  if is_new then stable_ids.name_message(self, run, entry) end
  message.id, message.origin = entry.id, message.origin or run.origin
  if message.kind == "call" then
    message.is_unsent = is_new
    message.awaits_restore = entry.awaits_restore
  end
  return entry, number
end

---@param self phub.once.instance
---@param run phub.once.run
---@param message phub.once.message  without an id
---@param refusal? phub.error  is raised, unless the journal has the cast
function actions.cast(self, run, message, refusal)
  local entry, number = entry_for(self, run, message, refusal)
  if not entry.sent or entry.is_early then casts.queue(run, message, number) end
end

--- True if a message to this child would overtake a cast, unless it went through the outbox.
---@param self phub.once.instance
---@param run phub.once.run
---@param address string
---@return boolean
function actions.has_casts_to(self, run, address)
  return self.queues[address] ~= nil or run.cast_targets ~= nil and run.cast_targets[address] ~= nil
end

--- A send behind casts. It leaves only with the commit, so it needs no entry.
---@param run phub.once.run
---@param message phub.once.message  without an id
function actions.send(run, message)
  message.id = values.new_id()
  casts.queue(run, message)
end

local function send(self, run, entry, message)
  if run.cast_targets then
    casts.send_to(self, run, values.address(entry.hub, entry.child))
    casts.send_early(self, run)
  end
  return outbox.add_call(self, message)
end

-- The courier has found the target ruined, which a replay has to know.
local function record_ruin(self, run, number)
  local entry = run.entries[number]
  if entry.awaits_restore then return end
  entry.awaits_restore = true
  journal.update(self, run, number)
  self:checkpoint()
end

-- on_check runs once a second.
local function await(self, run, number, item, on_check)
  run:enter("calling", item)
  local result = item.done:await(CHECK_MS)
  while not result do
    if item.message.awaits_restore then record_ruin(self, run, number) end
    if on_check then on_check() end
    if not item.is_being_checked then self:spawn(function() deadlock.check(self, item) end) end
    result = item.done:await(CHECK_MS)
  end
  run:resume "executing"
  return result
end

local function conclude(self, run, number, result)
  local entry = run.entries[number]
  entry.outcome = assert(result.outcome)
  note_time(run, entry)
  journal.update(self, run, number)
  self:release(result, entry.id)
  return entry.outcome
end

local NOT_EXACTLY_ONCE = "child %s is not exactly_once, so a replay would repeat this call: call it inside " ..
  "gen_server.step, or give it exactly_once = true"
local LACKS_FIELD = "child %s runs without it. Restart the children with the new spec, as restart_child does, and " ..
  "then deploy their callers"

--- The error for a call to a child without exactly_once.
---@param target string|phub.hub_child_spec
---@return phub.error
function actions.wrong_target(target)
  if type(target) == "table" and target.exactly_once then
    return (select(2, core.refuse("invalid_child_spec", "exactly_once", LACKS_FIELD:format(target.id))))
  end
  return core.error("invalid_argument", NOT_EXACTLY_ONCE:format(values.id_of(target)))
end

---@param self phub.once.instance
---@param run phub.once.run
---@param message phub.once.message  without an id
---@param refusal? phub.error  is raised, unless the journal has the call
---@return phub.once.outcome
function actions.call(self, run, message, refusal)
  core.check_wait()
  local entry, number = entry_for(self, run, message, refusal)
  run.waits = run.waits + 1
  if entry.outcome then return entry.outcome end
  if dry.examiner then dry.stop(self, "action") end
  journal.write(self, run)
  local result = await(self, run, number, self:or_crash(send, self, run, entry, message))
  if result.tag == "plain" then
    journal.amend_last(run, "refusal", actions.wrong_target(message.to))
    error(actions.wrong_target(message.to), 0)
  end
  return conclude(self, run, number, result)
end

-- The run waits for one call at a time, in their order. During a long wait the later calls are checked for cycles too,
-- and their outcomes are recorded, so that operators see them and their targets can drop the receipts.
---@param items table<integer, phub.once.item>  the open calls, by the numbers of their entries
local function await_all(self, run, first, last, items)
  local function settle(number, result)
    local target = items[number].message.to
    items[number] = nil
    if result.tag == "plain" then
      result = outbox.answered { error = actions.wrong_target(target), unchanged = true }
    end
    conclude(self, run, number, result)
  end
  local is_checking = false
  local function check_later_calls()
    for number = first, last do
      if items[number] and items[number] ~= run.waits_for then deadlock.check_later(self, items[number]) end
    end
    is_checking = false
  end
  local function record_later_calls()
    if not is_checking then
      is_checking = true
      self:spawn(check_later_calls)
    end
    for number = first, last do
      local item = items[number] ~= run.waits_for and items[number]
      if item and item.message.awaits_restore then record_ruin(self, run, number) end
      if item and item.done.state then settle(number, item.done:await()) end
    end
  end
  run.open_calls = items
  for number = first, last do
    if items[number] then settle(number, await(self, run, number, items[number], record_later_calls)) end
  end
  run.open_calls = nil
  note_time(run, run.entries[last]) -- the run's time continues from its last entry
  journal.update(self, run, last)
end

--- Calls to different children, which all leave before the first is awaited. None leaves if the replay differs.
---@param self phub.once.instance
---@param run phub.once.run
---@param messages phub.once.message[]  without ids
---@param refusal? phub.error  is raised, unless the journal has the calls
---@return phub.once.entry[]  with their outcomes
function actions.call_all(self, run, messages, refusal)
  local group, numbers, is_open = {}, {}, false
  for i, message in ipairs(messages) do
    group[i], numbers[i] = entry_for(self, run, message, i == 1 and refusal or nil)
    is_open = is_open or not group[i].outcome
  end
  run.waits = run.waits + #group
  run.group = group
  if not is_open then return group end
  if dry.examiner then dry.stop(self, "action") end
  retries.mark_group(self, group, numbers)
  journal.write(self, run)
  local items = {}
  for i, entry in ipairs(group) do
    if not entry.outcome then items[numbers[i]] = self:or_crash(send, self, run, entry, messages[i]) end
  end
  await_all(self, run, numbers[1], numbers[#numbers], items)
  return group
end

-- ---- Steps

-- The second result is true if fn has raised an error, or has returned nil and an error.
local function run_step(run, fn, ...)
  run:resume "stepping"
  local results = table.pack(pcall(fn, ...))
  run:resume "executing"
  if not results[1] then return { error = values.portable(results[2]) }, true end
  local packed, err = core.once_pack({ n = results.n - 1, table.unpack(results, 2, results.n) }, "the step's results")
  return { reply = packed, error = err }, not packed or results[2] == nil and results[3] ~= nil
end

-- A reading of the time that a replay adds gets the time at which the run has passed this place.
local function read_in_the_past(fn)
  local name = wrapped.name_of(fn)
  if name ~= "os.time" and name ~= "os.date" then return fn end
  local seconds = notes.time() // 1000
  return function() return name == "os.time" and seconds or fn(nil, seconds) end
end

-- Nothing leaves the node, so only the journal's beginning has to be committed. A replay that adds a reading leaves
-- the journal as it is, in case the replay differs later.
local function take_reading(self, run, entry, fn)
  local is_first = not self.journal
  local is_added = journal.is_retracing(self, run)
  if is_added and run.rules.recorded_times then fn = read_in_the_past(fn) end
  entry.outcome = run_step(run, fn)
  if not is_added then journal.write(self, run) end
  if is_first then actions.commit_journal(self, run) end
  return entry.outcome
end

---@return fun(outcome: phub.once.outcome): phub.error?  for after the step
local function watch(self, run, fn)
  if not run.rules.step_patches then return changes.watch(self) end
  local snapshot = snapshots.take(self, fn)
  return function(outcome)
    local err = patches.record(self, snapshot, outcome)
    snapshots.release(self, snapshot)
    return err
  end
end

-- Runs a function of the program, which may change the state, unlike those of readings, queries and requests.
local function run_own_step(self, run, fn, key)
  local note_changes = watch(self, run, fn)
  local note_variables = rehearsal.is_enabled() and rehearsal.watch_variables(self, run, fn)
  local outcome, has_failed = run_step(run, fn, key)
  local err = note_changes(outcome)
  caught.record(outcome)
  if note_variables then note_variables() end
  if err then return { error = err }, true end
  return outcome, has_failed
end

-- An interruption is an outcome and no failure, so a replay does not run the function either.
local function run_admitted_step(self, run, fn, key, admission)
  local _ <close> = admission
  admission:admit(false)
  local cause = admission:take_interruption()
  if not cause then return run_own_step(self, run, fn, key) end
  run:resume "executing"
  return { error = cause, is_interrupted = true }, false
end

--- Commits the entry of a step, and returns it once the step may begin.
---@param self phub.once.instance
---@param run phub.once.run
---@param number integer
---@return phub.once.entry
function actions.begin_step(self, run, number)
  if dry.examiner then dry.stop(self, "action") end
  local entry = run.entries[number]
  journal.begin(self, run)
  if run.is_task then casts.send_early(self, run) end
  run:enter "preparing"
  actions.commit_journal(self, run)
  shutdown.begin_step(run, entry)
  return entry
end

---@param self phub.once.instance
---@param run phub.once.run
---@param number integer
---@param outcome phub.once.outcome?  nil if it is unknown
---@param has_failed? boolean  a replay may take the step again
function actions.end_step(self, run, number, outcome, has_failed)
  local entry = run.entries[number]
  note_time(run, entry)
  if outcome and has_failed then
    journal.amend_last(run, "outcome", outcome)
  elseif outcome then
    entry.outcome = outcome
    journal.update(self, run, number)
  end
  shutdown.end_step(self, run, entry)
end

--- Returns the results of a step, or raises its error.
---@param outcome phub.once.outcome
---@return any ...
function actions.results_of(outcome)
  if outcome.error ~= nil then error(core.copy(outcome.error), 0) end
  local results = core.once_unpack(outcome.reply)
  return table.unpack(results, 1, results.n)
end

-- `new` is the entry that this attempt has offered to the journal.
local function take_step(self, run, number, fn, new, options)
  local entry = actions.begin_step(self, run, number)
  if entry.is_read_only and not new.is_read_only then -- a deploy has removed the option
    entry.is_read_only = nil
    journal.update(self, run, number)
    actions.commit_journal(self, run)
  end
  local outcome, has_failed
  if new.is_reading then
    outcome, has_failed = run_step(run, fn)
  elseif entry.request or entry.is_query then
    outcome, has_failed = run_step(run, fn, entry.id)
  elseif options or entry.is_unsent then
    local admission = admissions.new(self, run, options or {}, entry == new)
    outcome, has_failed = run_admitted_step(self, run, fn, entry.id, admission)
  else
    outcome, has_failed = run_own_step(self, run, fn, entry.id)
  end
  actions.end_step(self, run, number, outcome, has_failed)
  return outcome
end
actions.take_step = take_step

-- What the function of a recorded step has done beside returning its results.
local function repeat_step(self, fn, outcome)
  if outcome.patch then patches.apply(self, fn, outcome.patch) end
  changes.assign(self, outcome)
  caught.replay(outcome)
end

local queries = setmetatable({}, { __mode = "k" }) ---@type table<function, true>

--- Declares that a step with this function only reads, and so is no effect.
---@param fn function
function actions.declare_query(fn) queries[fn] = true end

--- A failure of fn is recorded only if the callback goes on to another entry, a spawn or a signal. Otherwise a replay
--- calls fn again, with the same key. A sleep records the failure until the callback raises: see retries.lua.
---@param self phub.once.instance
---@param run phub.once.run
---@param name? string
---@param fn fun(key: string): ...
---@param request? phub.once.identity  if fn makes a request to an outside service
---@param options? phub.once.step_options
---@return any ...
function actions.step(self, run, name, fn, request, options)
  fn = callable.to_function(fn)
  core.check_wait()
  local reading = wrapped.name_of(fn)
  local new = { kind = "step", id = values.new_id(), name = name or reading or "", is_reading = reading and true }
  new.is_query, new.request = queries[fn], request
  if options then
    new.is_read_only = options.read_only or nil
    admissions.prepare(run, new, options)
  end
  local entry, number = journal.next_entry(self, run, new)
  if not reading then run.waits = run.waits + 1 end
  if entry == new and entries.is_effect(new) then stable_ids.name_step(self, run, entry) end
  if entry.outcome then repeat_step(self, fn, entry.outcome) end
  local outcome = entry.outcome or entry.is_reading and take_reading(self, run, entry, fn) or
    take_step(self, run, number, fn, new, options)
  if outcome.is_interrupted then run.interruption = nil end -- a run is interrupted once
  return actions.results_of(outcome)
end

return actions
