-- Runs one callback, and passes the run on to commit.lua or failure.lua.
--
-- A feature marks the run that uses it (base/run.lua). Only a marked run is checked against the journal, and asked for
-- its casts, records and end.
local cancels = require "phub.app.once.delivery.cancels"
local bursts = require "phub.app.once.delivery.bursts"
local commit = require "phub.app.once.commit"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local ending = require "phub.app.once.ending"
local entry_points = require "phub.internal.entry_points"
local failure = require "phub.app.once.failure"
local holds = require "phub.app.once.holds"
local inbox = require "phub.app.once.delivery.inbox"
local journal = require "phub.app.once.replay.journal"
local plain_callbacks = require "phub.app.once.base.plain_callbacks"
local rehearsal = require "phub.app.once.replay.rehearsal"
local retries = require "phub.app.once.replay.retries"
local rules = require "phub.app.once.replay.rules"
local runs = require "phub.app.once.base.run"
local taps = require "phub.internal.taps"
local timers = require "phub.app.once.effects.timers"
local values = require "phub.app.once.base.values"

local callback = {}

-- Returns what plain_callbacks.call does.
local function call_module(self, run, value)
  if self.host.takes_runs then return self.module[run.message.callback](self.state, value, run) end
  return plain_callbacks.call(self, run.message, value)
end

-- For a state that no callback of this process has saved. A restored state may pack to other bytes than the saved one,
-- which is no change that the callback has made.
local function prepare_first(self, run)
  if self.ended then ending.revive(self) end
  run.was_empty = ending.is_empty(self)
  if self.saved_by ~= "callback" and run.message.sender then run.restored = self:pack_state() end
end

local function take_stop(run, stopping)
  run.is_stopping = true
  run.reason = stopping[1] == nil and "normal" or stopping[1]
  values.pack(run.reason, "the reason of gen_server.stopping")
  run.ends = not core.once_restarts(run.reason)
end

local function take_results(self, run, reply, state, stopping)
  if stopping then take_stop(run, stopping) end
  if state ~= nil then self.state = state end
  if reply ~= core.noreply then
    local outcome, err = values.reply(reply)
    if err and self.exactly_once then error(err, 0) end -- its caller's error has to mean no effect
    run.outcome = run.outcome or outcome
  elseif run.message.callback ~= "handle_call" then
    run.outcome = values.DONE
  end
end

-- True if the child was empty, and its next message finds the same state as it would have without this call. Such a
-- call needs a receipt, but is no effect for its caller.
local function only_creates(self, run)
  local is_call_of_child = run.message.sender and run.message.callback == "handle_call"
  if not (run.was_empty and is_call_of_child) or commit.affects_others(self, run) then return false end
  if run.ends then return true end
  return not (run.has_acted or run.records) and self.host.is_default(self.state)
end

-- Instance:pack_state for a marked run, whose state may end or have records.
local function pack_marked(self, run)
  local packed, has_changed = ending.NO_STATE, false
  if not (run.ends and self.exactly_once) then packed, has_changed = self:pack_state() end
  if run.restored then has_changed = packed ~= run.restored end
  if #run.timers > 0 and core.once_timers_differ() then run.has_acted = true end
  if not run.is_stopping and ending.is_empty(self) then
    run.ends = true
    run.reason = "normal"
    packed = ending.NO_STATE
  end
  if not run.ends then run.records = self.host.changed_records(self.state) end
  if run.outcome and only_creates(self, run) then run.outcome.unchanged = true end
  return packed, has_changed or run.records ~= nil
end

-- Does everything that can fail, so that the commit cannot. Returns the packed state, and whether anything has changed.
local function attempt(self, run, value)
  if self.ended or self.saved_by ~= "callback" then prepare_first(self, run) end
  local before = rehearsal.is_on and self.host.is_rehearsed and self:pack_state()
  core.once_begin_order(run.rules.stable_values, run.rules.json_labels)
  core.once_intercept(true)
  local reply, state, stopping = call_module(self, run, value)
  core.once_intercept(false)
  if self.journal then run:mark() end
  if run.is_marked then
    journal.check_complete(self, run)
    if run.casts[1] then run.burst = bursts.pack(self, run) end
  end
  run:enter "returned"
  take_results(self, run, reply, state, stopping)
  if not run.is_marked then return self:pack_state() end
  local packed, has_changed = pack_marked(self, run)
  if before then rehearsal.perform(self, run, before, packed, call_module) end
  self.host.set_saved_state(self.state, packed)
  return packed, has_changed
end

entry_points[attempt] = function(self, _, value) return self.host.name_run(self.state, value) end

local function as_reason(err) return { "error", values.portable(err), core.traceback(2) } end

-- That is no verdict on the message, so it counts as a crash. Lua calls no message handler for its own such errors.
local function lacks_memory(reason)
  if type(reason) ~= "table" then return true end
  return reason[2] == "not enough memory" or type(reason[2]) == "table" and reason[2].code == "no_memory"
end

--- Runs the callback for a message. Returns the result of gen_server.stopping if the process has to exit.
---@param self phub.once.instance
---@param message phub.once.input
---@param value any  the message's body
---@param caller? phub.ref  who waits for the answer to an envelope
---@param by_id? boolean  the message was sent to the child's id, so the next instance will not get it again by itself
---@return table?
function callback.run(self, message, value, caller, by_id)
  local run = runs.new(message, caller, by_id, rules.for_run(self))
  self:enter("running", run)
  local tapped = taps.begin and taps.begin(message, value)
  local ok, result, has_changed = xpcall(attempt, as_reason, self, run, value)
  if tapped then tapped:ran(run, not ok and result) end
  if dry.examiner and ok then dry.stop(self, "commit") end
  if ok then return commit.perform(self, run, result, has_changed) end
  core.once_intercept(false)
  if lacks_memory(result) then error(type(result) == "table" and result[2] or result, 0) end
  result[3] = run.traceback or result[3]
  return failure.handle(self, run, result)
end

--- For lua/src/app/handler.c, which has ended the running callback because a linked process has exited.
---@param reason any  of that exit
---@return nil state
---@return table stopping
function callback.interrupted(reason)
  local self = core.once_instance(core.self())
  local run = self and self.run
  if not run then return nil, core.stopping(reason) end
  run.was_empty = false
  return nil, failure.handle(self, run, reason) --[[@as table]]
end

local function discard(self, message, cause)
  if type(message.from) == "table" then
    local err = core.error("abandoned", "the callback was abandoned, and may have had some effects")
    inbox.conclude(self, message, { error = err, had_effect = true })
  end
  if message.timer then self.host.timer_discarded(self.state, core.once_unpack(message.body), cause) end
  journal.remove(self)
  self:save((self:pack_state()))
end

local function complete(self, head)
  if head.abandoned then return discard(self, head.message, head.refusal) end
  if cancels.ends_suspension(self) then return discard(self, head.message, cancels.error()) end
  failure.suspended[self] = head.error and true or nil
  if head.error then require "phub.app.once.suspensions".publish(failure.suspended) end
  retries.forget_failure(self)
  return callback.run(self, head.message, core.once_unpack(head.message.body))
end

--- Runs the callback of the journal again, or discards it if it was abandoned.
---@param self phub.once.instance
---@return table?
function callback.replay(self)
  local head = self.journal.head
  local obstacle = self.journal.unreadable or self.host.obstacle(self.state, head.message.origin)
  if obstacle and not head.abandoned then return holds.suspend(self, obstacle) end
  failure.restarting[values.address(self.hub, self.id)] = nil
  timers.begin_replay(self)
  local exit = complete(self, head)
  if not exit then core.once_order_timers() end
  return exit
end

return callback
