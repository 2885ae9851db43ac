-- The time that a replay has skipped, because its code asks for more sleep at a passed place than the run has made.
--
-- The same deploy may have removed a later sleep, so the run makes up that time before it acts again. Each replay
-- computes the debt anew, and the journal has only what was paid. So a restart adds nothing, and a rollback cancels it.
local core = require "phub.core"
local divergence = require "phub.once.replay.divergence"
local dry = require "phub.once.base.dry"
local instances = require "phub.once.base.instance"
local sleep_log = require "phub.once.replay.sleep_log"

local sleep_debt = {}

--- The ms that the run has yet to make up.
---@param self phub.once.instance
---@param run phub.once.run
---@return integer
function sleep_debt.owed(self, run)
  if run.rehearses or not (run.sleep_log and self.journal) then return 0 end
  local log = sleep_log.of(self, run)
  local skipped = log.balance + math.max(log.excess, 0)
  return math.max(skipped - (self.journal.head.debt_paid or 0), 0)
end

--- Shows a wait for the debt in the log and in the timeline.
---@param self phub.once.instance
---@param owed integer
---@param since integer  wall time
function sleep_debt.announce(self, owed, since)
  self.run.debt_due = since + owed
  local level = owed >= divergence.BRIEF_MS and "warn" or "info"
  self:log(level, ("waits %d ms longer, to make up for sleeps that its replay has skipped"):format(owed))
end

--- The rest of a wait for the debt. A clock that was set back does not make it longer than the debt.
---@param owed integer
---@param since integer  wall time
---@return integer
function sleep_debt.time_left(owed, since) return math.max(math.min(owed, since + owed - core.wall()), 0) end

---@param self phub.once.instance
local function put_head(self) self:or_crash(self.put, self, instances.JOURNAL, self.journal.head) end

--- Records a payment, atomically with the next save.
---@param self phub.once.instance
---@param ms integer
function sleep_debt.settle(self, ms)
  local head = self.journal.head
  head.debt_paid = (head.debt_paid or 0) + ms
  head.debt_wait = nil
  put_head(self)
end

--- The run passes a sleep that a cancel has interrupted. Either version of the code would have stopped sleeping then.
---@param log phub.once.sleep_log
function sleep_debt.forgive(log)
  log.excess = 0
  log.balance = log.list[log.number].debt_paid or 0
end

-- Returns the wall time from which the wait counts. After a rollback, the run may have gone on from a recorded one.
---@param self phub.once.instance
---@param log phub.once.sleep_log
---@return integer
local function begin_wait(self, log)
  local head = self.journal.head
  local is_resumed = head.debt_wait and head.debt_wait.gap == log.gap
  if not is_resumed then
    head.debt_wait = { gap = log.gap, since = core.wall() }
    put_head(self)
  end
  local last_sleep = log.list[#log.list]
  return math.max(head.debt_wait.since, last_sleep and last_sleep.at or 0)
end

--- Pays outside of a sleep. A cancel does not end this wait: the program expects no error here, and would act early.
---@param self phub.once.instance
---@param run phub.once.run
---@param owed integer
function sleep_debt.wait(self, run, owed)
  local since = begin_wait(self, sleep_log.of(self, run))
  if dry.examiner then dry.stop(self, "sleep", sleep_debt.time_left(owed, since)) end
  sleep_debt.announce(self, owed, since)
  if not self:checkpoint() then error("the instance has ended", 0) end
  local _ <close> = run.is_task and run:begin_idle(self.pid) or nil
  core.sleep(sleep_debt.time_left(owed, since))
  run.debt_due = nil
  sleep_debt.settle(self, owed)
end

return sleep_debt
