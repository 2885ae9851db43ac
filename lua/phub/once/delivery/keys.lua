-- Idempotency keys: their records, which stay in the register, and their expiry.
--
-- A child with keys has a clock of its own. A timer saves it once in each period, but wakes a sleeper only when its last
-- key has expired.
--
-- A new period or instance adds the time since that save only as far as the hub's uptime confirms it
-- (core/hub/uptime.h), so outages do not count. Within a period the clock follows the monotonic clock unconfirmed, and
-- each key gets one more period for that.
local core = require "phub.core"
local instances = require "phub.once.base.instance"
local release = require "phub.internal.release"

local keys = {}

---@class phub.once.clock  times are in ms. Clocks that 0.2.0 has stored have only `now` and `period`
---@field now integer  when the period began
---@field period integer  of the timer that is running
---@field process? integer  identifies the OS process of `at`
---@field at? integer  process.now() at `now`
---@field wall? integer  the wall clock at `now`; it never goes back
---@field all_answered? boolean  no key waits for a reply
---@field era? integer  of the hub's uptime
---@field uptime? integer  at `now`
---@field last? integer  only with sleep_after: no key expires later, unless 0.4.0 has stored it
---@field is_paused? true  the child was awake with its timer overdue, so no sleep has followed this period

---@class phub.once.sweep  a pass over the keys that is under way
---@field cursor? integer
---@field earliest integer  the first expiry among the keys that stay
---@field latest integer
---@field removed integer

local HOUR = 3600000
local LIFETIME, MOST_LIFETIME = 24 * HOUR, 1000000000000
local PERIODS, SLEEPER_PERIODS, LEAST_PERIOD = 24, 3, 1000
local SWEPT_PER_MS = 10 -- on average, which keeps sweeps near a thousandth of the CPU time
local STEPS_PER_PERIOD = 8 -- in which `last` advances, so that few calls have to save the clock
local EARLY_WAKE_MS = 2000 -- a database wakes a sleeper up to a second before its time
local LATE_WAKE_MS = 600000
local PROCESS = core.once_random()

-- ---- The clock

local function monotonic() return core.now() // 1 | 0 end

-- The clock is paused while its timer is overdue, because a repetition that came in time may still be in the mailbox.
local function time_of(clock)
  local passed, period = monotonic() - clock.at, clock.period
  return clock.now + (passed < period and passed or period)
end

-- The longest period that a key with this lifetime allows.
local function period_for(self, lifetime)
  local periods = self.sleep_after and SLEEPER_PERIODS or PERIODS
  if lifetime >= LIFETIME then return LIFETIME // periods end
  return math.max(lifetime // periods, LEAST_PERIOD)
end

local function wake_time(clock) return clock.last + clock.period // STEPS_PER_PERIOD + EARLY_WAKE_MS end

-- Sets the timer to the end of the period. Its note says how much longer the child may sleep.
local function set_timer(clock, keeps_due)
  local due = clock.now + clock.period
  local slack = clock.last and tostring(math.max(wake_time(clock) - due, 0))
  assert(core.server_noted_timer(core.once_timer, due - time_of(clock), nil, slack, keeps_due))
end

local function note_uptime(self)
  local clock = self.clock
  local era, uptime = core.hub_uptime(self.hub)
  clock.era = era
  clock.uptime = uptime - (time_of(clock) - clock.now)
end

-- The time since the period began, without outages.
local function time_served(self)
  local clock = self.clock
  local elapsed = math.max(core.wall() - clock.wall, 0)
  if clock.process == PROCESS then elapsed = monotonic() - clock.at end
  if release.has_members_before(self.hub, release.V0_5) then -- there is no uptime yet
    local was_outage = clock.process ~= PROCESS and elapsed > 2 * clock.period
    return was_outage and 0 or math.min(elapsed, clock.period)
  end
  local era, uptime = core.hub_uptime(self.hub)
  if era == clock.era then uptime = math.max(uptime - clock.uptime, 0) end
  return math.min(elapsed, uptime)
end

local function start_period(self, period)
  local clock, at = self.clock, monotonic()
  clock.now = clock.now + math.min(time_served(self), clock.period)
  clock.at, clock.wall = at, math.max(clock.wall + at - clock.at, core.wall())
  clock.period = period
  clock.is_paused = nil
  note_uptime(self)
  self:put(instances.CLOCK, clock)
  set_timer(clock)
end

-- The most time that can pass before the timer runs. After more than that, the child was unavailable.
local function longest_gap(clock, may_have_slept)
  if may_have_slept then return wake_time(clock) - clock.now + clock.period + LATE_WAKE_MS end
  return clock.process == PROCESS and math.maxinteger or 2 * clock.period
end

-- Leaves the clock at the end of a period, where it is paused until its overdue timer is handled.
local function add_sleep(clock, slept)
  clock.now = clock.now + slept - clock.period
  clock.wall = clock.wall + slept - clock.period
  clock.at = monotonic() - clock.period
end

--- Continues the clock in a new instance, and sets the timer if the last instance could not save it.
---@param self phub.once.instance
---@param was_idle boolean  false if the last instance has ended in a callback, and so cannot have slept
function keys.resume(self, was_idle)
  local clock = self.clock
  self.covered_expiry = 0
  if not clock then return end
  local may_have_slept = was_idle and clock.last and not clock.is_paused
  clock.wall = clock.wall or core.wall()
  local gap = time_served(self)
  if gap > longest_gap(clock, may_have_slept) then gap = 0 end
  clock.process = PROCESS
  clock.at = monotonic() - gap
  if may_have_slept and gap >= clock.period then add_sleep(clock, gap) end
  note_uptime(self)
  if not core.once_has_timer() then set_timer(clock) end
end

--- Records with the next save that the clock is paused, if it is. After a crash, the next instance would otherwise take
--- the time of a long mailbox for sleep.
---@param self phub.once.instance  with a clock
function keys.note_pause(self)
  local clock = self.clock --[[@as phub.once.clock]]
  if clock.is_paused or monotonic() - clock.at < clock.period then return end
  clock.is_paused = true
  self:put(instances.CLOCK, clock)
end

-- Lets the child sleep beyond this expiry. An instance's first key always saves the clock: a later instance could
-- otherwise add more of the last sleep than this one has, which would shorten the key's life.
local function cover(self, expires)
  local clock = self.clock
  if self.sleep_after then
    clock.last = math.max(clock.last or 0, expires + clock.period // STEPS_PER_PERIOD)
    self.covered_expiry = clock.last
  else
    self.covered_expiry = math.maxinteger
    if not clock.last then return end
    clock.last = nil -- its spec has changed
  end
  self:put(instances.CLOCK, clock)
  set_timer(clock, true)
end

--- The lifetime of a call's key.
---@param self phub.once.instance
---@param asked? number
---@param timeout? number
---@return integer
function keys.lifetime(self, asked, timeout)
  local lifetime = asked or self.key_lifetime or LIFETIME
  if timeout and timeout > lifetime then lifetime = timeout end
  if lifetime == LIFETIME then return LIFETIME end
  return math.ceil(math.min(lifetime, MOST_LIFETIME))
end

-- The new clock covers the expiry of its first key.
---@return phub.once.clock
local function create_clock(self, period, expires)
  local clock = { now = 0, period = period, process = PROCESS, at = monotonic(), wall = core.wall() }
  clock.all_answered = true
  if self.sleep_after then clock.last = expires + period // STEPS_PER_PERIOD end
  self.clock = clock
  self.covered_expiry = clock.last or math.maxinteger
  note_uptime(self)
  self:put(instances.CLOCK, clock)
  set_timer(clock)
  return clock
end

--- When a key that is recorded now expires. The caller has to save the timers.
---@param self phub.once.instance
---@param lifetime? integer
---@return integer
function keys.expiry(self, lifetime)
  lifetime = lifetime or LIFETIME
  local period = period_for(self, lifetime)
  local clock = self.clock or create_clock(self, period, lifetime + period)
  if period < clock.period then start_period(self, period) end
  local now = time_of(clock)
  if now - clock.now == clock.period then keys.note_pause(self) end
  local expires = now + lifetime + period
  if expires > self.covered_expiry then cover(self, expires) end
  return expires
end

-- ---- Records

--- Looks a key up.
---@param self phub.once.instance
---@param key string
---@return "found"|"absent"|"unreadable"  absent: also if it has expired. unreadable: the instance has lost its register
---@return phub.once.receipt?  if it was found
function keys.find(self, key)
  if not self.clock then return "absent" end
  local receipt = self.open_keys[key] or core.once_saved_record(self.pid, instances.KEY .. key)
  if not receipt then return receipt == false and "unreadable" or "absent" end
  if receipt[1] then receipt = { expires = receipt[1], digest = receipt[2], outcome = { reply = receipt[3] } } end
  if receipt.expires <= time_of(self.clock) then return "absent" end
  if not receipt.outcome then self.open_keys[key] = receipt end
  return "found", receipt
end

--- Keeps the usual receipt, which has a reply, atomically with the next save.
---@param self phub.once.instance
---@param key string
---@param expires integer
---@param digest integer
---@param reply string
function keys.put_reply(self, key, expires, digest, reply)
  self:put(instances.KEY .. key, { expires, digest, reply })
end

--- The same for any receipt.
---@param self phub.once.instance
---@param key string
---@param receipt phub.once.receipt
function keys.put(self, key, receipt)
  local outcome = receipt.outcome
  if not outcome or self.open_keys[key] then self.open_keys[key] = receipt end
  if outcome and self.open_keys[key] then table.insert(self.answered_keys, key) end
  if not outcome and self.clock.all_answered then
    self.clock.all_answered = false
    self:put(instances.CLOCK, self.clock)
  end
  if outcome and outcome.reply then return keys.put_reply(self, key, receipt.expires, receipt.digest, outcome.reply) end
  self:put(instances.KEY .. key, receipt)
end

--- The keys that may have no outcome. The caller has to give each one an outcome before the next save.
---@param self phub.once.instance
---@return string[]
function keys.take_unanswered(self)
  if not self.clock or self.clock.all_answered then return {} end
  local list = core.once_unanswered_keys(self.pid)
  for key in next, self.open_keys do list[#list + 1] = key end
  self.clock.all_answered = true
  self:put(instances.CLOCK, self.clock)
  return list
end

-- ---- Expiry

-- Returns how many keys are left.
local function sweep_slice(self, now)
  local sweep = self.sweep
  local expired, earliest, latest, cursor = core.once_expired_keys(self.pid, now, sweep.cursor)
  for _, key in ipairs(expired) do
    local open = self.open_keys[key]
    if open then self.open_keys[key], self.waiters[open] = nil, nil end
    self:put(instances.KEY .. key, nil)
  end
  sweep.cursor, sweep.earliest, sweep.removed = cursor, math.min(sweep.earliest, earliest), sweep.removed + #expired
  sweep.latest = math.max(sweep.latest, latest)
  return core.once_count_keys(self.pid) - #expired
end

local function schedule_slice() assert(core.server_timer(core.once_timer, 0)) end

local function remove_clock(self)
  self.clock, self.sweep, self.sweeps_at = nil, nil, nil
  self:put(instances.CLOCK, nil)
  core.server_cancel_timer(core.once_timer)
end

--- The timer has fired. A sweep removes the expired keys in slices, and the timer for each slice waits for the commit of
--- the one before. Many removals reorder the other keys, so another sweep follows.
---@param self phub.once.instance
function keys.expire(self)
  local clock = self.clock
  if not clock then return end
  if time_of(clock) < (self.sweeps_at or 0) then return start_period(self, clock.period) end
  local sweep = self.sweep or { cursor = 0, earliest = math.maxinteger, latest = 0, removed = 0 }
  self.sweep = sweep
  local left = sweep_slice(self, time_of(clock))
  if left == 0 then return remove_clock(self) end
  if not sweep.cursor then self.sweep = nil end
  if sweep.cursor or sweep.removed > left then return schedule_slice() end
  if self.sleep_after then clock.last = math.max(clock.last or 0, sweep.latest) end
  self.sweeps_at = time_of(clock) + left // SWEPT_PER_MS
  local shortest_life = (sweep.earliest - time_of(clock)) // (SLEEPER_PERIODS + 1) * SLEEPER_PERIODS
  start_period(self, math.max(clock.period, period_for(self, shortest_life)))
end

--- Makes all keys expire, atomically with the next save.
---@param self phub.once.instance
function keys.expire_all(self)
  if not self.clock then return end
  self.clock.now = self.clock.now + 2 * MOST_LIFETIME
  start_period(self, LEAST_PERIOD)
end

return keys
