-- Handles a run that has failed. Without an effect only its message fails, and otherwise the child is suspended.
--
-- The callback is rolled back by a restart of its process, which is the path that a crash takes as well.
local backoff = require "phub.internal.backoff"
local batches = require "phub.app.once.delivery.batches"
local causes = require "phub.internal.causes"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local ending = require "phub.app.once.ending"
local entries = require "phub.app.once.replay.entries"
local errors = require "phub.internal.error"
local inbox = require "phub.app.once.delivery.inbox"
local instances = require "phub.app.once.base.instance"
local journal = require "phub.app.once.replay.journal"
local keys = require "phub.app.once.delivery.keys"
local refusal_log = require "phub.internal.refusal_log"
local retries = require "phub.app.once.replay.retries"
local values = require "phub.app.once.base.values"

local failure = {}

--- The instances on this node whose journal has an error.
---@type table<phub.once.instance, true>
failure.suspended = setmetatable({}, { __mode = "k" })

--- Suspended instances whose process has exited for the next attempt, by address, until that attempt begins.
---@type table<string, phub.once.instance>
failure.restarting = {}

local PAUSES = backoff(1000, 30000)
-- For which a key keeps an error without an effect, or the refusal of a full child. A delayed copy of the request must
-- not run after its caller has learnt that it has failed, but a repetition after a fix has to.
local ERROR_LIFETIME_MS = 60000
local ROLLED_BACK = "the callback has failed, and has had no effect"
local SUSPENDED = "the callback has failed after an effect: it is suspended, and may complete later"

local function traceback_of(reason)
  local has_traceback = type(reason) == "table" and reason[1] == "error" and type(reason[3]) == "string"
  return has_traceback and "\n" .. causes.trim(reason[3]) or ""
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
  if self.clock then keys.note_suspension(self, head.error == nil) end
  retries.mark_retry(self, run)
  retries.mark_failure(self, run)
  head.error, head.attempts = text, (head.attempts or 0) + 1
  head.place = causes.place_of(reason)
  self:put(instances.JOURNAL, head)
  failure.suspended[self] = true
  require "phub.app.once.suspensions".publish(failure.suspended)
  local is_saved = self:checkpoint()
  if is_saved and run.after_failure then self:send_held(run.after_failure) end
  if is_saved and type(run.message.from) == "userdata" and head.attempts == 1 then
    core.once_refuse(run.message.from, exit_error(SUSPENDED, reason, "suspended"))
  end
  self:enter "suspended"
  core.sleep(PAUSES:nth(head.attempts))
  if head.abandoned then self:checkpoint() end -- an earlier exit would leave `phub abandon` in doubt
  failure.restarting[values.address(self.hub, self.id)] = self
  return roll_back(self, reason, true)
end

-- The error with the code `refused` that the callback has raised; nil for any other failure.
local function refusal_of(self, reason)
  local raised = self.exactly_once and type(reason) == "table" and reason[2] ---@type any
  if raised then raised = self.host.refusal_of(self.state, raised) or raised end
  return errors.is(raised) and raised.code == "refused" and raised or nil
end

local function log_failure(self, message, reason, refusal)
  if refusal and message.callback == "handle_call" then return end
  local text, is_own = message.callback, false
  if message.body then text, is_own = entries.text(message.body, self.host.describe_message) end
  local what = is_own and text or message.callback
  if refusal then
    local method = message.body and self.host.method_of(core.once_unpack(message.body)) or message.callback
    return refusal_log.add(self.hub, self.id, method, what, tostring(refusal))
  end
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
  local is_final = refusal and not self.host.lacks_room(refusal)
  journal.remove(self)
  if message.sender then
    local for_cast = is_final and { outcome = values.DONE } or { failure = core.text(reason) }
    local answer = message.callback == "handle_cast" and for_cast or { outcome = { error = err } }
    if caller then core.server_reply(caller, answer) end
    if self.running_batch then batches.finish(self, self.running_batch, answer) end
  elseif type(message.from) == "table" and err == run.outbox_refusal then -- the key stays free for a repetition
    if caller then core.server_reply(caller, { outcome = { error = err } }) end
  elseif type(message.from) == "table" then
    local is_temporary = self.exactly_once and not is_final and message.lifetime
    if is_temporary then message.lifetime = math.min(message.lifetime, ERROR_LIFETIME_MS) end
    inbox.conclude(self, message, { error = err }, caller)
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
  if run.after_failure then self:send_held(run.after_failure) end
  -- A restart with a backoff would keep out the calls that could make room.
  local awaits_room = run.message.timer and refusal and self.host.lacks_room(refusal)
  local is_at_once = self.exactly_once and run.by_id ~= false or awaits_room
  if not run.was_empty then return roll_back(self, reason, is_at_once) end
  local terminate = ending.begin(self, { reason = "normal" })
  self:save(ending.NO_STATE)
  terminate()
end

--- Returns the result of gen_server.stopping if the process has to exit.
---@param self phub.once.instance
---@param run phub.once.run
---@param reason any
---@return table?
function failure.handle(self, run, reason)
  run:enter "failed"
  self:enter "finishing"
  self.failed_origin = run.origin
  local refusal = refusal_of(self, reason)
  local is_abandoned = self.journal and self.journal.head.abandoned
  local suspends = is_abandoned or journal.has_effect(self, refusal ~= nil) or run.message.timer and not refusal
  if not suspends then refusal = run.outbox_refusal or refusal end -- in whatever form the callback has passed it on
  if dry.examiner then dry.stop(self, "failure", { reason = reason, refusal = refusal, suspends = suspends }) end
  self.host.run_failed(self.state, reason, refusal, suspends)
  if suspends then return suspend(self, run, reason) end
  local exit = fail(self, run, reason, refusal)
  self.failed_origin = nil
  return exit
end

return failure
