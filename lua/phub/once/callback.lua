-- Runs one callback, and commits it together with its receipt, casts and replies.
--
-- A callback that fails is rolled back by a restart of its process, which is the path that a crash takes as well.
local cancels = require "phub.once.delivery.cancels"
local core = require "phub.core"
local ending = require "phub.once.ending"
local entries = require "phub.once.replay.entries"
local errors = require "phub.internal.error"
local inbox = require "phub.once.delivery.inbox"
local instances = require "phub.once.base.instance"
local journal = require "phub.once.replay.journal"
local keys = require "phub.once.delivery.keys"
local outbox = require "phub.once.delivery.outbox"
local records = require "phub.once.base.records"
local rehearsal = require "phub.once.replay.rehearsal"
local runs = require "phub.once.base.run"
local values = require "phub.once.base.values"

local callback = {}

--- The instances on this node whose journal has an error.
---@type table<phub.once.instance, true>
callback.suspended = setmetatable({}, { __mode = "k" })

local FIRST_PAUSE_MS, MOST_PAUSE_MS = 1000, 30000
local DONE = { reply = values.pack(true, "reply") } -- the outcome of a cast
local ROLLED_BACK = "the callback has failed, and has had no effect"
local SUSPENDED = "the callback has failed after an effect: it is suspended, and may complete later"

-- ---- Running

-- The callback may keep and change its `from`, which the commit still needs.
local function copy_of(from)
  if type(from) ~= "table" then return from end
  return { hub = from.hub, child = from.child, call = from.call, key = from.key, exactly_once = from.exactly_once }
end

local function call_module(self, message, value)
  local fn = self.module[message.callback]
  if fn and message.callback == "handle_call" then return fn(self.state, value, copy_of(message.from)) end
  if fn then return core.noreply, (fn(self.state, value)) end
  if message.callback ~= "handle_info" then error("the module has no function " .. message.callback, 0) end
  return core.noreply
end

-- A restored state may pack to other bytes than the saved one, which is no change that the callback has made.
local function restored_state(self, run)
  if self.saved_by == "callback" or not run.message.sender then return nil end
  return (self:pack_state())
end

local function affects_others(self, run)
  local has_sends = run.casts[1] or run.held[1] or run.after_commit
  return run.has_spawned or has_sends or run.replies[1] or journal.has_effect(self)
end

-- True if the callback has changed nothing, so that a repetition of its message may simply run again.
local function is_read(self, run, result)
  if result.changed or result.stopping or run.has_acted or affects_others(self, run) then return false end
  return run.outcome ~= nil or run.message.callback ~= "handle_call"
end

-- True if the child was empty, and its next message finds the same state as it would have without this callback. Such a
-- call needs a receipt, but is no effect for its caller.
local function only_creates(self, run, result)
  local is_default = run.was_empty and run.message.sender and self.module.is_default
  if not is_default or affects_others(self, run) then return false end
  return result.ends or not (run.has_acted or result.records) and is_default(self.state)
end

-- Everything that can fail, so that the commit cannot.
local function attempt(self, run, value)
  local message = run.message
  if self.ended then ending.revive(self) end
  run.was_empty = ending.is_empty(self)
  local restored = restored_state(self, run)
  local set_saved_state = self.module.set_saved_state
  local before = set_saved_state and rehearsal.is_enabled() and self:pack_state()
  if self.module.run_began then self.module.run_began(self.state, run, value, self.id) end
  core.once_begin_order(run.version ~= 3)
  core.once_intercept(true)
  local reply, state = call_module(self, message, value)
  core.once_intercept(false)
  journal.check_complete(self, run)
  run:enter "returned"
  local result = { packed = ending.NO_STATE, changed = false }
  if values.is_stopping(reply) then
    result.stopping, state = reply, nil
    if reply[3] then reply = reply[2] else reply = core.noreply end
  elseif values.is_stopping(state) then
    result.stopping, state = state, nil
  end
  if state ~= nil then self.state = core.check_new_state(self.state, state) end
  if reply ~= core.noreply then
    local outcome, err = values.reply(reply)
    if err and self.exactly_once then error(err, 0) end -- its caller's error has to mean no effect
    run.outcome = run.outcome or outcome
  end
  if result.stopping then
    result.reason = result.stopping[1] == nil and "normal" or result.stopping[1]
    values.pack(result.reason, "the reason of gen_server.stopping")
    result.ends = not core.once_restarts(result.reason)
  end
  if not (result.ends and self.exactly_once) then result.packed, result.changed = self:pack_state() end
  if restored then result.changed = result.packed ~= restored end
  if not result.stopping and ending.is_empty(self) then
    result.ends, result.reason, result.packed = true, "normal", ending.NO_STATE
  end
  if not result.ends then result.records = records.take(self) end
  if result.records then result.changed = true end
  if only_creates(self, run, result) and run.outcome then run.outcome.unchanged = true end
  if before then rehearsal.perform(self, run, before, result.packed, call_module) end
  -- The next callback has to begin as its replay would: with tables that nothing else shares, and that have no past.
  if set_saved_state then set_saved_state(self.state, core.once_unpack(result.packed)) end
  return result
end

local function as_reason(err) return { "error", values.portable(err), debug.traceback(nil, 2) } end

-- ---- Committing

local function keep_receipt(self, message, outcome)
  local from = message.from
  local receipt = { outcome = outcome, sender = message.sender, digest = message.digest,
    expires = from.key and keys.expiry(self, message.lifetime) }
  inbox.keep(self, from, receipt)
  return receipt
end

-- The outcome of the run's own message; nil if the reply comes later.
local function outcome_of(run, result)
  if run.message.callback ~= "handle_call" then return DONE end
  return run.outcome or result.stopping and values.unanswered(result.reason)
end

local function reply_to(self, from, outcome)
  if type(from) == "table" then
    inbox.resolve(self, from, outcome)
  elseif outcome.error then
    core.once_refuse(from, outcome.error)
  else
    core.server_reply(from, core.once_unpack(outcome.reply))
  end
end

local function record_outcomes(self, run, result)
  local message, caller = run.message, run.caller
  local has_not_run = type(message.from) == "table" and self.module.has_not_run and self.module.has_not_run(self.state)
  if has_not_run or message.sender and is_read(self, run, result) then
    local outcome = { reply = outcome_of(run, result).reply, unchanged = true }
    return caller and core.server_reply(caller, { outcome = outcome })
  end
  if type(message.from) == "table" then
    local receipt = keep_receipt(self, message, outcome_of(run, result))
    if caller then inbox.answer(self, receipt, caller) end
  elseif run.outcome then
    reply_to(self, message.from, run.outcome)
  end
  for i = 1, #run.replies do reply_to(self, run.replies[i].from, run.replies[i].outcome) end
end

local function send_held(self, send)
  local ok, raised, err = pcall(send)
  if not ok or err then self:log("warn", "could not send a message after its commit: " .. tostring(err or raised)) end
end

-- Nothing waits between the first change of a record and the save. Otherwise a courier's checkpoint could commit the
-- receipt, the casts or the removal of the journal together with the state from before the callback.
local function commit(self, run, result)
  if result.ends and not self.exactly_once then core.once_announce_end() end
  record_outcomes(self, run, result)
  for i = 1, #run.casts do outbox.add_cast(self, run.casts[i].message) end
  if self.journal and self.journal.head.error then self:log("info", "has completed its suspended callback") end
  journal.remove(self)
  if result.records then records.put(self, result.records) end
  local state = self.state
  local terminate = result.ends and self.exactly_once and ending.begin(self, { reason = result.reason })
  self:save(result.packed)
  if self.module.run_saved then self.module.run_saved(state) end
  self.saved_by = "callback"
  for i = 1, #run.held do send_held(self, run.held[i]) end
  if not terminate then
    if result.changed then ending.report_change(self) end
    if run.after_commit then send_held(self, run.after_commit) end
    return result.stopping and core.stopping(result.reason)
  end
  terminate()
  -- A caller without a receipt would hear of the exit only when the process has nothing left to do.
  local unanswered = type(run.message.from) == "userdata" and outcome_of(run, result).error
  if unanswered and ending.is_needed(self) and self:checkpoint() then core.once_refuse(run.message.from, unanswered) end
end

-- ---- Failing

-- That is no verdict on the message, so it counts as a crash. Lua calls no message handler for its own such errors.
local function lacks_memory(reason)
  if type(reason) ~= "table" then return true end
  return reason[2] == "not enough memory" or type(reason[2]) == "table" and reason[2].code == "no_memory"
end

local function traceback_of(reason)
  return type(reason) == "table" and reason[1] == "error" and type(reason[3]) == "string" and "\n" .. reason[3] or ""
end

local function roll_back(self, reason, at_once)
  if self.exactly_once and not self.journal then self:park() end
  core.once_roll_back(self.pid, at_once)
  return core.stopping(reason)
end

local function exit_error(text, reason, field)
  local err = values.failure("exit", text, reason).error
  err[field] = true
  return err
end

local function suspend(self, run, reason)
  journal.begin(self, run)
  local head, text = self.journal.head, core.text(reason)
  if head.error ~= text then
    self:log("error", ("is suspended, and will run its callback again: %s%s"):format(text, traceback_of(reason)))
  end
  journal.mark_retry(self, run)
  journal.mark_failure(self, run)
  head.error, head.attempts = text, (head.attempts or 0) + 1
  self:put(instances.JOURNAL, head)
  callback.suspended[self] = true
  require "phub.once.suspensions".publish(callback.suspended)
  local is_saved = self:checkpoint()
  if is_saved and run.after_failure then send_held(self, run.after_failure) end
  if is_saved and type(run.message.from) == "userdata" and head.attempts == 1 then
    core.once_refuse(run.message.from, exit_error(SUSPENDED, reason, "suspended"))
  end
  self:enter "suspended"
  core.sleep(math.min(FIRST_PAUSE_MS << math.min(head.attempts - 1, 10), MOST_PAUSE_MS))
  return roll_back(self, reason, true)
end

-- The error with the code `refused` that the callback has raised; nil for any other failure.
local function refusal_of(self, reason)
  local raised = self.exactly_once and type(reason) == "table" and reason[2] ---@type any
  if raised and self.module.refusal_of then raised = self.module.refusal_of(self.state, raised) or raised end
  return errors.is(raised) and raised.code == "refused" and raised or nil
end

local function log_failure(self, message, reason, refusal)
  if refusal and message.callback == "handle_call" then return end
  local text, is_own = message.callback, false
  if message.body then text, is_own = entries.text(message.body, self.module.describe_message) end
  local what = is_own and text or message.callback
  if refusal then return self:log("warn", ("has refused %s: %s"):format(what, tostring(refusal))) end
  self:log("error", ("has failed in %s: %s%s"):format(what, core.text(reason), traceback_of(reason)))
end

-- The state from before the callback is gone, so the next instance has to save that the timer has fired.
local function drop_timer(self, run, refusal)
  journal.begin(self, run)
  self.journal.head.abandoned, self.journal.head.refusal = true, refusal and values.portable(refusal)
  self:put(instances.JOURNAL, self.journal.head)
  self:flush()
end

-- Nobody may learn of the failure while a journal could still bring the callback back: after a crash the replay might
-- succeed, although the caller was told that the callback has had no effect. So the answer waits for the commit that
-- removes the journal.
local function report_failure(self, run, reason, refusal)
  local message, caller, had_journal = run.message, run.caller, self.journal ~= nil
  local err = refusal or self.exactly_once and exit_error(ROLLED_BACK, reason, "rolled_back") or
    values.failure("exit", "the callback has failed", reason).error
  journal.remove(self)
  if message.sender then
    local for_cast = refusal and { outcome = DONE } or { failure = core.text(reason) }
    local answer = message.callback == "handle_cast" and for_cast or { outcome = { error = err } }
    if caller then core.server_reply(caller, answer) end
  elseif type(message.from) == "table" then
    local receipt = keep_receipt(self, message, { error = err })
    if caller then inbox.answer(self, receipt, caller) end
  elseif message.from and self.exactly_once and (not had_journal or self:checkpoint()) then
    core.once_refuse(message.from, err)
  end
  if caller or had_journal then self:flush() end
end

-- The callback has had no effect, so only its message fails. The sender of a cast will send it again.
local function fail(self, run, reason, refusal)
  log_failure(self, run.message, reason, refusal)
  if run.message.timer and not run.was_empty then
    drop_timer(self, run, refusal)
  else
    report_failure(self, run, reason, refusal)
  end
  if run.after_failure then send_held(self, run.after_failure) end
  if not run.was_empty then return roll_back(self, reason, self.exactly_once and run.by_id ~= false) end
  local terminate = ending.begin(self, { reason = "normal" })
  self:save(ending.NO_STATE)
  terminate()
end

local function handle_failure(self, run, reason)
  run:enter "failed"
  self:enter "finishing"
  local refusal = refusal_of(self, reason)
  local is_abandoned = self.journal and self.journal.head.abandoned
  local suspends = is_abandoned or journal.has_effect(self) or run.message.timer and not refusal
  if self.module.run_failed then self.module.run_failed(self.state, reason, refusal, suspends) end
  if suspends then return suspend(self, run, reason) end
  return fail(self, run, reason, refusal)
end

--- Runs the callback for a message. Returns the result of gen_server.stopping if the process has to exit.
---@param self phub.once.instance
---@param message phub.once.input
---@param value any  the message's body
---@param caller? phub.ref  who waits for the answer to an envelope
---@param by_id? boolean  the message was sent to the child's id, so the next instance will not get it again by itself
---@return table?
function callback.run(self, message, value, caller, by_id)
  local run = runs.new(message, caller, by_id)
  run.version = journal.version(self)
  self:enter("running", run)
  local ok, result = xpcall(attempt, as_reason, self, run, value)
  if ok then
    self:enter "finishing"
    return commit(self, run, result)
  end
  core.once_intercept(false)
  if lacks_memory(result) then error(type(result) == "table" and result[2] or result, 0) end
  result[3] = run.traceback or result[3]
  return handle_failure(self, run, result)
end

--- For lua/src/process/once.c, which has ended the running callback because a linked process has exited.
---@param reason any  of that exit
---@return nil state
---@return table stopping
function callback.interrupted(reason)
  local self = core.once_instance(core.self())
  local run = self and self.run
  if not run then return nil, core.stopping(reason) end
  run.was_empty = false
  return nil, handle_failure(self, run, reason) --[[@as table]]
end

local function discard(self, message, cause)
  if type(message.from) == "table" then
    local err = core.error("abandoned", "the callback was abandoned, and may have had some effects")
    keep_receipt(self, message, { error = err, had_effect = true })
  end
  local timer_discarded = message.timer and self.module.timer_discarded
  if timer_discarded then timer_discarded(self.state, core.once_unpack(message.body), cause) end
  journal.remove(self)
  self:save((self:pack_state()))
end

-- The saved timer is still due, unless a migration has cancelled or replaced it since it fired.
local function skip_timer(self, message)
  local check_timer = self.module.check_timer
  if check_timer and not check_timer(self.state, core.once_unpack(message.body)) then return end
  core.once_skip_timer(message.timer)
end

--- Runs the callback of the journal again, or discards it if it was abandoned.
---@param self phub.once.instance
---@return table?
function callback.replay(self)
  local head = self.journal.head
  if head.message.timer then skip_timer(self, head.message) end
  if head.abandoned then return discard(self, head.message, head.refusal) end
  if cancels.ends_suspension(self) then return discard(self, head.message, cancels.error()) end
  callback.suspended[self] = head.error and true or nil
  if head.error then require "phub.once.suspensions".publish(callback.suspended) end
  journal.forget_failure(self)
  return callback.run(self, head.message, core.once_unpack(head.message.body))
end

return callback
