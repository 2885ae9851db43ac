-- Idempotency keys: their records, which stay in the register, and their expiry.
--
-- A child with keys has a clock of its own. Within one OS process that clock follows the monotonic clock, through
-- restarts and sleep. Only the gap between two OS processes is taken from the wall clock, and counts for at most one
-- period of the timer that saves the clock. Each key gets one more period for that.
local core = require "phub.core"
local instances = require "phub.once.base.instance"

local keys = {}

---@class phub.once.clock  times are in ms. Clocks that 0.2.0 has stored have only `now` and `period`
---@field now integer  when the period began
---@field period integer  of the timer that is running
---@field process? integer  identifies the OS process of `at`
---@field at? integer  process.now() at `now`
---@field wall? integer  the wall clock at `now`; it never goes back
---@field all_answered? boolean  no key waits for a reply

---@class phub.once.sweep  a pass over the keys that is under way
---@field cursor? integer
---@field earliest integer  the first expiry among the keys that stay
---@field removed integer

local HOUR = 3600000
local LIFETIME, MOST_LIFETIME = 24 * HOUR, 1000000000000
local PERIODS, SLEEPER_PERIODS, LEAST_PERIOD = 24, 3, 1000
local SWEPT_PER_MS = 10 -- on average, which keeps sweeps near a thousandth of the CPU time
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

local function set_timer(ms) assert(core.server_timer(core.once_timer, ms)) end

local function start_period(self, period)
  local clock, at = self.clock, monotonic()
  clock.now, clock.at, clock.wall = time_of(clock), at, math.max(clock.wall + at - clock.at, core.wall())
  clock.period = period
  self:put(instances.CLOCK, clock)
  set_timer(period)
end

-- The timer would have fired during a longer gap. So that was an outage or a step of the wall clock, and does not count.
local function gap_of(clock)
  local gap = core.wall() - clock.wall
  return gap > 0 and gap <= 2 * clock.period and math.min(gap, clock.period) or 0
end

--- Continues the clock in a new instance, and sets the timer if the last instance could not save it.
---@param self phub.once.instance
function keys.resume(self)
  local clock = self.clock
  if not clock then return end
  if clock.process ~= PROCESS then
    clock.wall = clock.wall or core.wall()
    clock.process, clock.at = PROCESS, monotonic() - gap_of(clock)
  end
  if not core.once_has_timer() then set_timer(math.max(clock.now + clock.period - time_of(clock), 0)) end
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

--- When a key that is recorded now expires. The caller has to save the timers.
---@param self phub.once.instance
---@param lifetime? integer
---@return integer
function keys.expiry(self, lifetime)
  lifetime = lifetime or LIFETIME
  local clock = self.clock
  if not clock then
    clock = { now = 0, period = math.maxinteger, process = PROCESS, at = monotonic(), wall = 0, all_answered = true }
    self.clock = clock
  end
  local period = period_for(self, lifetime)
  if period < clock.period then start_period(self, period) end
  return time_of(clock) + lifetime + period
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
  local expired, earliest, cursor = core.once_expired_keys(self.pid, now, sweep.cursor)
  for _, key in ipairs(expired) do
    local open = self.open_keys[key]
    if open then self.open_keys[key], self.waiters[open] = nil, nil end
    self:put(instances.KEY .. key, nil)
  end
  sweep.cursor, sweep.earliest, sweep.removed = cursor, math.min(sweep.earliest, earliest), sweep.removed + #expired
  return core.once_count_keys(self.pid) - #expired
end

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
  local sweep = self.sweep or { cursor = 0, earliest = math.maxinteger, removed = 0 }
  self.sweep = sweep
  local left = sweep_slice(self, time_of(clock))
  if left == 0 then return remove_clock(self) end
  if not sweep.cursor then self.sweep = nil end
  if sweep.cursor or sweep.removed > left then return set_timer(0) end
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
