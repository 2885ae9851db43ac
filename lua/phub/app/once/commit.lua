-- Commits a run that has returned: its state, its receipt and its reply, and what the features of a marked run have left.
--
-- Nothing waits between the first change of a record and the save. Otherwise a courier's checkpoint could commit the
-- receipt, the casts or the removal of the journal together with the state from before the callback.
local backpressure = require "phub.app.once.delivery.backpressure"
local bursts = require "phub.app.once.delivery.bursts"
local core = require "phub.app.core"
local ending = require "phub.app.once.ending"
local erasure = require "phub.app.once.erasure"
local inbox = require "phub.app.once.delivery.inbox"
local journal = require "phub.app.once.replay.journal"
local keys = require "phub.app.once.delivery.keys"
local outbox = require "phub.app.once.delivery.outbox"
local records = require "phub.app.once.base.records"
local refusal = require "phub.internal.refusal"
local values = require "phub.app.once.base.values"

local commit = {}

local SLOW_READ_MS = 10000 -- well below the time for which a courier waits

--- True if the run has done something that another process can see.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function commit.affects_others(self, run)
  local has_sends = run.casts[1] or run.held[1] or run.after_commit
  if has_sends or run.has_spawned or run.replies[1] then return true end
  return journal.has_effect(self)
end

-- True if the callback has changed nothing, so that a repetition of its message may simply run again.
local function is_read(self, run, has_changed)
  if has_changed or not run.outcome then return false end
  if not run.is_marked then return true end
  return not (run.is_stopping or run.has_acted or commit.affects_others(self, run))
end

local function reply_to(self, from, outcome)
  if type(from) == "table" then
    inbox.resolve(self, from, outcome)
  elseif outcome.error then
    core.server_reply(from, refusal.of(outcome.error))
  else
    core.server_reply(from, core.once_unpack(outcome.reply))
  end
end

-- nil if the reply comes later.
local function outcome_of(run) return run.outcome or run.is_stopping and values.unanswered(run.reason) end

-- A slow read gets a receipt. Its sender may have given up this attempt, and would give up every repetition too.
-- So does a cast in a batch, whose repetition would come after the next cast.
local function answer_unchanged(self, run)
  local outcome = { reply = run.outcome.reply, unchanged = true }
  if not outcome.reply then
    outcome.error = run.outcome.error
    outcome.had_effect = run.outcome.had_effect
  end
  local is_slow = not run.skips_receipt and core.now() - run.began_at >= SLOW_READ_MS
  if is_slow or self.running_batch then
    inbox.conclude(self, run.message, outcome, run.caller)
  elseif run.caller then
    core.server_reply(run.caller, { outcome = outcome })
  end
end

local function answer(self, run, has_changed)
  local message, caller = run.message, run.caller
  if type(message.from) ~= "table" then
    if message.from and run.outcome then reply_to(self, message.from, run.outcome) end
  elseif run.skips_receipt or message.sender and is_read(self, run, has_changed) then
    answer_unchanged(self, run)
  else
    inbox.conclude(self, message, outcome_of(run), caller)
  end
end

-- ---- Marked runs

-- The end of a state adds casts of its own, which come after those of the run.
local function put_casts(self, run)
  if run.burst and not (run.ends or run.erasure) and bursts.put(self, run.burst) then return end
  if run.burst then run.burst = nil end
  for _, cast in ipairs(run.casts) do
    if not cast.is_sent then outbox.add_cast(self, cast.message) end
  end
end

-- If the state ends, returns the function for after the save.
local function put_effects(self, run)
  for _, reply in ipairs(run.replies) do reply_to(self, reply.from, reply.outcome) end
  if run.cast_targets then backpressure.note_casts(self, run) end
  if run.casts[1] then put_casts(self, run) end
  if self.journal and self.journal.head.error then self:log("info", "has completed its suspended callback") end
  journal.remove(self)
  if run.records then records.put(self, run.records) end
  if run.ends and self.exactly_once then return ending.begin(self, { reason = run.reason, erasure = run.erasure }) end
end

-- A caller without a receipt would learn of the exit only when the process has nothing left to do.
local function refuse_unanswered(self, run)
  local from = run.message.from
  local err = type(from) == "userdata" and outcome_of(run).error
  if err and ending.is_needed(self) and self:checkpoint() then core.once_refuse(from, err) end
end

local function send_effects(self, run, terminate)
  for _, send in ipairs(run.held) do self:send_held(send) end
  if run.measures then self:send_held(run.measures) end
  if terminate then
    terminate()
    return refuse_unanswered(self, run)
  end
  if run.after_commit then self:send_held(run.after_commit) end
  if run.burst then bursts.release(self, run.burst) end -- last, because the reply may leave meanwhile
  if run.is_stopping then return core.stopping(run.reason) end
end

-- The receipt is saved with the end of the state, but the answer waits until nothing is left that a backup could find.
local function perform_erasure(self, run)
  local state, message, from = self.state, run.message, run.message.from
  local has_receipt = type(from) == "table"
  if has_receipt and from.key then
    from.key = keys.digest_of(from.key)
    run.erasure.spares = from.key
  end
  if has_receipt then inbox.conclude(self, message, run.outcome) end
  local terminate = put_effects(self, run)
  self:save(ending.NO_STATE)
  self.saved_by = "callback"
  self.host.run_saved(state, run, ending.NO_STATE, false)
  erasure.complete(self)
  if run.caller then
    core.server_reply(run.caller, { outcome = run.outcome, holder = message.sender and self.pid })
  elseif from and not has_receipt then
    reply_to(self, from, run.outcome)
  end
  self:flush()
  return send_effects(self, run, terminate)
end

--- Returns the result of gen_server.stopping if the process has to exit.
---@param self phub.once.instance
---@param run phub.once.run
---@param packed string  the state
---@param has_changed boolean  the state, a timer or a record of the host
---@return table?
function commit.perform(self, run, packed, has_changed)
  local state, is_marked = self.state, run.is_marked
  self:enter "finishing"
  if is_marked and run.erasure then return perform_erasure(self, run) end
  if not self.exactly_once and run.ends then core.once_announce_end() end
  answer(self, run, has_changed)
  local terminate = is_marked and put_effects(self, run)
  self:save(packed)
  self.saved_by = "callback"
  self.host.run_saved(state, run, packed, has_changed and not terminate)
  if is_marked then return send_effects(self, run, terminate) end
end

return commit
