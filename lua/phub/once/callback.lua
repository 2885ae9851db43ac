-- Runs one callback, and commits it together with its receipt, casts and replies.
--
-- A callback that fails is rolled back by a restart of the instance, which is the path that a crash takes as well.
local core = require "phub.core"
local ending = require "phub.once.ending"
local inbox = require "phub.once.inbox"
local instances = require "phub.once.instance"
local journal = require "phub.once.journal"
local keys = require "phub.once.keys"
local outbox = require "phub.once.outbox"
local values = require "phub.once.values"

local callback = {}

--- The instances on this node whose journal has an error.
---@type table<phub.once.instance, true>
callback.suspended = setmetatable({}, { __mode = "k" })

local FIRST_PAUSE_MS, MOST_PAUSE_MS = 1000, 30000
local DONE = { reply = values.pack(true, "reply") } -- the outcome of a cast

-- ---- Running

local function call_module(self, message, value)
  local fn = self.module[message.callback]
  if fn and message.callback == "handle_call" then return fn(self.state, value, (core.copy(message.from))) end
  if fn then return core.noreply, (fn(self.state, value)) end
  if message.callback ~= "handle_info" then error("the module has no function " .. message.callback, 0) end
  return core.noreply
end

-- Everything that can fail, so that the commit cannot.
local function attempt(self, run, value)
  local message = run.message
  if self.ended then ending.revive(self) end
  core.once_intercept(true)
  local reply, state = call_module(self, message, value)
  core.once_intercept(false)
  journal.check_complete(self, run)
  local result = {}
  if values.is_stopping(reply) then
    result.stopping, state = reply, nil
    if reply[3] then reply = reply[2] else reply = core.noreply end
  elseif values.is_stopping(state) then
    result.stopping, state = state, nil
  end
  if state ~= nil then self.state = state end
  if reply ~= core.noreply then
    local outcome, err = values.reply(reply)
    if err and self.exactly_once then error(err, 0) end -- its caller's error has to mean no effect
    run.replies[#run.replies + 1] = { from = message.from, outcome = outcome }
  end
  if result.stopping then
    result.reason = result.stopping[1] == nil and "normal" or result.stopping[1]
    values.pack(result.reason, "the reason of gen_server.stopping")
    result.ends = not core.once_restarts(result.reason)
  end
  if result.ends and self.exactly_once then
    result.packed = ending.NO_STATE
  else
    result.packed, result.changed = self:pack_state()
  end
  return result
end

local function as_reason(err) return { "error", values.portable(err), debug.traceback(nil, 2) } end

-- ---- Committing

local function keep_receipt(self, message, outcome)
  local from = message.from
  local receipt =
    { outcome = outcome, sender = message.sender, digest = message.digest, expires = from.key and keys.expiry(self) }
  inbox.keep(self, from, receipt)
  return receipt
end

-- A repetition of such a message may simply run again.
local function is_read(self, run, result)
  if self.journal or result.changed or result.stopping or run.casts[1] or run.held[1] then return false end
  if run.message.callback == "handle_cast" then return not run.replies[1] end
  return #run.replies == 1 and run.replies[1].from == run.message.from
end

local function is_same_call(a, b)
  if type(a) ~= "table" or type(b) ~= "table" then return a == b end
  return a.call == b.call and a.key == b.key
end

-- The outcome of the run's own message; nil if the reply comes later.
local function outcome_of(run, result)
  if run.message.callback ~= "handle_call" then return DONE end
  for _, reply in ipairs(run.replies) do
    if is_same_call(reply.from, run.message.from) then return reply.outcome end
  end
  return result.stopping and values.unanswered(result.reason)
end

local function record_outcomes(self, run, result, caller)
  local message = run.message
  if message.sender and is_read(self, run, result) then
    return core.server_reply(caller, { outcome = outcome_of(run, result) })
  end
  local receipt = type(message.from) == "table" and keep_receipt(self, message, outcome_of(run, result))
  if receipt and caller then inbox.answer(self, receipt, caller) end
  for _, reply in ipairs(run.replies) do
    if type(reply.from) == "table" then
      inbox.resolve(self, reply.from, reply.outcome)
    elseif reply.outcome.error then
      core.once_refuse(reply.from, reply.outcome.error)
    else
      core.server_reply(reply.from, core.once_unpack(reply.outcome.reply))
    end
  end
end

local function send_held(self, run)
  for _, send in ipairs(run.held) do
    local ok, raised, err = pcall(send)
    if not ok or err then self:log("warn", "could not send a message after its commit: " .. tostring(err or raised)) end
  end
end

local function commit(self, run, result, caller)
  if result.ends and not self.exactly_once then core.once_announce_end() end
  record_outcomes(self, run, result, caller)
  for _, cast in ipairs(run.casts) do outbox.add_cast(self, cast.message) end
  if self.journal and self.journal.head.error then self:log("info", "has completed its suspended callback") end
  journal.remove(self)
  local terminate = result.ends and self.exactly_once and ending.begin(self, { reason = result.reason })
  self:save(result.packed)
  send_held(self, run)
  if not terminate then return result.stopping and core.stopping(result.reason) end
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

local function roll_back(self, reason, at_once)
  core.once_roll_back(self.pid, at_once)
  return core.stopping(reason)
end

local function suspend(self, run, reason)
  journal.begin(self, run)
  local head, text = self.journal.head, core.text(reason)
  if head.error ~= text then
    self:log("error", ("is suspended, and will run its callback again: %s\n%s"):format(text, reason[3]))
  end
  journal.mark_retry(self, run)
  head.error, head.attempts = text, (head.attempts or 0) + 1
  self:put(instances.JOURNAL, head)
  callback.suspended[self] = true
  self:checkpoint()
  core.once_set_busy(false)
  core.sleep(math.min(FIRST_PAUSE_MS << math.min(head.attempts - 1, 10), MOST_PAUSE_MS))
  return roll_back(self, reason, true)
end

-- Nothing has left the callback, so only its message fails. The sender of a cast will send it again.
local function fail(self, run, reason, caller, by_id)
  local message = run.message
  self:log("error", ("has failed in %s: %s\n%s"):format(message.callback, core.text(reason), reason[3]))
  local text = "the callback has failed" .. (self.exactly_once and ", and has had no effect" or "")
  local outcome = values.failure("exit", text, reason)
  if message.sender then
    local retry = message.callback == "handle_cast" and { failure = core.text(reason) }
    core.server_reply(caller, retry or { outcome = outcome })
  elseif type(message.from) == "table" then
    inbox.answer(self, keep_receipt(self, message, outcome), caller)
  end
  if caller then self:flush() end
  return roll_back(self, reason, self.exactly_once and by_id)
end

--- Runs the callback for a message. Returns the result of gen_server.stopping if the process has to exit.
---@param self phub.once.instance
---@param message phub.once.input
---@param value any  the message's body
---@param caller? phub.ref  who waits for the answer to an envelope
---@param by_id? boolean  the message was sent to the child's id, so the next instance will not get it again by itself
---@return table?
function callback.run(self, message, value, caller, by_id)
  local run = journal.new_run(self, message)
  self.run = run
  core.once_set_busy(self.exactly_once)
  local ok, result = xpcall(attempt, as_reason, self, run, value)
  core.once_intercept(false)
  self.run = nil
  if not ok and lacks_memory(result) then error(type(result) == "table" and result[2] or result, 0) end
  if not ok and (self.journal or message.timer) then return suspend(self, run, result) end
  local exit
  if ok then exit = commit(self, run, result, caller) else exit = fail(self, run, result, caller, by_id) end
  if not exit then core.once_set_busy(false) end
  return exit
end

local function discard(self, message)
  if type(message.from) == "table" then
    local err = core.error("abandoned", "the callback was abandoned, and may have had some effects")
    keep_receipt(self, message, { error = err, had_effect = true })
  end
  journal.remove(self)
  self:save((self:pack_state()))
end

--- Runs the callback of the journal again, or discards it if it was abandoned.
---@param self phub.once.instance
---@return table?
function callback.replay(self)
  local head = self.journal.head
  if head.message.timer then core.once_skip_timer(head.message.timer) end
  if head.abandoned then return discard(self, head.message) end
  callback.suspended[self] = head.error and true or nil
  journal.forget_failed_call(self)
  return callback.run(self, head.message, core.once_unpack(head.message.body))
end

return callback
