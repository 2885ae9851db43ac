-- What lies before each attempt at a request or a step: the wait for a permit, and the pause between two attempts.
-- Nothing is under way in these waits, so a stop does not treat them as a step, and a cancel may end them.
--
-- The entry is marked with `is_unsent` during a wait if nothing has been sent so far. The removal of that mark is
-- committed before the next attempt, so whatever may have begun before a crash counts as sent.
local core = require "phub.app.core"
local entries = require "phub.app.once.replay.entries"
local journal = require "phub.app.once.replay.journal"
local permits = require "phub.app.limits.permits"
local shutdown = require "phub.app.once.base.shutdown"

local admissions = {}

---@class phub.once.step_options
---@field limit? phub.limit
---@field cancellable? boolean  a cancel interrupts the step while it has sent nothing
---@field read_only? boolean  the step changes nothing, and so is no effect

---@class phub.once.request_options : phub.once.step_options
---@field timeout? number  ms of an attempt
---@field may_be_cut? boolean  a cancel interrupts it at any time

---@class phub.once.retry  the latest pause of a request. Times are by the wall clock
---@field attempts integer  so far
---@field elapsed number  ms from the first attempt until the pause
---@field at integer
---@field ms number

---@class phub.once.delay  a wait for a permit, or else a pause
---@field limit? phub.limit
---@field since? number  by core.now(), of the wait for a permit
---@field due? number  likewise, of a pause

---@class phub.once.admission
---@field instance phub.once.instance
---@field run phub.once.run
---@field number integer  of the entry
---@field marks { is_unsent?: true, retry?: phub.once.retry }  the entry, or the identity of its request
---@field options phub.once.request_options
---@field is_unsent boolean  unlike the mark, this stays true until an attempt has really sent something
---@field has_waited boolean  for a permit, or after a failed attempt
---@field permit? phub.limits.permit
local Admission = {}
Admission.__index = Admission

local function is_triggered(interruption) return interruption ~= nil and interruption.error ~= nil end

--- Marks a new entry that will not begin at once.
---@param run phub.once.run
---@param entry phub.once.entry
---@param options phub.once.step_options
function admissions.prepare(run, entry, options)
  local is_cancelled = options.cancellable and is_triggered(run.interruption)
  if not (options.limit or is_cancelled) then return end
  if entry.request then
    entry.request.is_unsent = true
  else
    entry.is_unsent = true
  end
end

--- For the run's last entry, which is committed and has begun as a step.
---@param instance phub.once.instance
---@param run phub.once.run
---@param options phub.once.step_options|phub.once.request_options
---@param is_new boolean  no earlier attempt at the callback has made the entry
---@return phub.once.admission
function admissions.new(instance, run, options, is_new)
  local entry = run.entries[#run.entries]
  local marks = entry.request or entry
  local is_marked = marks.is_unsent == true
  return setmetatable({ instance = instance, run = run, number = #run.entries, marks = marks, options = options,
    is_unsent = is_new or is_marked, has_waited = is_marked or options.limit ~= nil }, Admission)
end

-- A cancelled task sends its casts anyway, so it does not matter that some have left early.
local function has_earlier_effect(self)
  for number = self.number - 1, 1, -1 do
    local entry = self.run.entries[number]
    if entries.is_effect_for_cancel(entry) and not entry.is_early then return true end
  end
  return false
end

--- The run's interruption, if a cancel may end the request or step at this point.
---@return phub.interruption?
function Admission:interruption()
  local interruption = self.run.interruption
  if not interruption or self.options.may_be_cut then return interruption end
  if not self.is_unsent then return nil end
  if self.options.cancellable then return interruption end
  if self.has_waited and not has_earlier_effect(self) then return interruption end
  return nil
end

--- The error of a cancel that ends the request or step now.
---@return phub.error?
function Admission:take_interruption()
  local interruption = self:interruption()
  return interruption and interruption:take()
end

local function commit_marks(self)
  journal.update(self.instance, self.run, self.number)
  if not self.instance:checkpoint() then error("the instance has ended", 0) end
end

-- Leaves the step while `wait` runs. As in a sleep, a task is stopped at once, and a method gets its `shutdown` time.
local function wait_outside_step(self, delay, wait)
  local run = self.run
  run.delay = delay
  core.once_set_activity(self.instance.pid, "callback")
  do
    local _ <close> = run.is_task and run:begin_idle(self.instance.pid)
    self.instance:or_crash(wait)
  end
  run.delay = nil
  run.step_at = core.now()
  shutdown.begin_step(run, run.entries[self.number])
end

-- ---- Permits

local function take_permit(self, is_urgent)
  local limit = self.options.limit
  wait_outside_step(self, { limit = limit, since = core.now() }, function()
    self.permit = permits.new(limit, self.options.timeout or math.huge, is_urgent)
    self.permit:await(self:interruption())
  end)
end

--- Waits until an attempt may begin, or until a cancel interrupts. Closing the admission ends that attempt.
---@param is_retry boolean
function Admission:admit(is_retry)
  if self.options.limit then take_permit(self, is_retry) end
  if is_triggered(self:interruption()) then return end
  if self.marks.is_unsent then
    self.marks.is_unsent = nil
    commit_marks(self)
  end
  if self.permit and self.permit:is_stale() then
    self.permit:close()
    take_permit(self, true)
  end
end

function Admission:__close()
  if self.permit then self.permit:close() end
end

-- ---- Pauses

local function sleep_until(self, due)
  wait_outside_step(self, { due = due }, function()
    local interruption, ms = self:interruption(), math.max(due - core.now(), 0)
    if interruption then interruption:sleep(ms) else core.sleep(ms) end
  end)
end

--- Pauses without a record.
---@param ms number
function Admission:sleep(ms) sleep_until(self, core.now() + ms) end

--- Pauses after a failed attempt, in a way that outlasts a restart.
---@param ms number
---@param attempts integer  so far
---@param elapsed number  ms since the first one
function Admission:pause(ms, attempts, elapsed)
  local due = core.now() + ms
  self.has_waited = true
  self.marks.is_unsent = self.is_unsent or nil
  self.marks.retry = { attempts = attempts, elapsed = elapsed, at = core.wall(), ms = ms }
  commit_marks(self)
  sleep_until(self, due)
end

--- Waits for the rest of a pause that an earlier instance has begun.
---@return integer attempts  so far
---@return number elapsed  ms since the first one
function Admission:resume()
  local retry = self.marks.retry
  if not retry then return 0, 0 end
  local passed = math.max(core.wall() - retry.at, 0)
  if passed < retry.ms then sleep_until(self, core.now() + retry.ms - passed) end
  return retry.attempts, retry.elapsed + math.max(passed, retry.ms)
end

--- The last attempt of a request has ended. If a suspended callback repeats the request, its retry_for begins again.
function Admission:finish()
  if not (self.is_unsent or self.marks.retry) then return end
  self.marks.is_unsent = self.is_unsent or nil
  self.marks.retry = nil
  journal.update(self.instance, self.run, self.number)
end

return admissions
