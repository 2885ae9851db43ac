-- Idempotency keys: their records, which stay in the register, and their expiry.
--
-- A child with keys has a clock of its own, which follows the hub's uptime (doc/dev/uptime.md) for one period at a time.
-- Then the child has to show that it serves too, by handling a timer. A sleeper does so only when its last key has expired.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local segments = require "phub.app.once.delivery.segments"
local sweeps = require "phub.app.once.delivery.sweeps"

local keys = {}

---@class phub.once.clock  times are in ms. Earlier releases have stored another `era` or none, and no `ends`
---@field now integer  its time at `uptime`
---@field era integer  of the hub's uptime
---@field uptime integer
---@field ends integer  it pauses at this time, because a repetition that came in time may still be in the mailbox
---@field period integer  of the timer that is running
---@field all_answered? boolean  no key waits for a reply
---@field last? integer  only with sleep_after: no key expires later, unless 0.4.0 has stored it
---@field is_paused? true  the child was awake with its timer overdue, so no sleep has followed this period
---@field is_suspended? true  the child was suspended at `now`
---@field unproven_since? integer  the sleep from this time on does not count yet: see add_sleep
---@field has_digests? true  an erasure has stored keys under their digests
---@field has_segments? true  keys have been sealed
---@field wall? string  only with digests or segments: see NEEDS_0_6

local FAILED_START = "F" -- a record that the hub writes: see ph__once_note_failed_start
local HOUR = 3600000
local LIFETIME, MOST_LIFETIME = 24 * HOUR, 1000000000000
local PERIODS, SLEEPER_PERIODS, LEAST_PERIOD = 24, 3, 1000
local SWEPT_PER_MS = 10 -- on average, which keeps futile scans near a thousandth of the CPU time
local SWEPT_PER_EXPIRED = 2 * PERIODS -- a scan that finds such a share is not futile
local STEPS_PER_PERIOD = 8 -- in which `last` advances, so that few calls have to save the clock
local EARLY_WAKE_MS = 2000 -- a database wakes a sleeper up to a second before its time
local LATE_WAKE_MS = 5000
local SLEEP_PER_MARGIN = 64 -- the uptime lags, and each deploy takes a little from it

local DIGEST_PREFIX, DIGEST_BYTES = "\0sha256", 16
-- 0.5.0 would overlook digests and segments, and run their calls again. With this text as its wall time, it cannot start
-- the child.
local NEEDS_0_6 = "these keys need phub 0.6.0"
local WEIGHT_BYTES = segments.WEIGHT_BYTES

-- ---- The clock

local function wake_time(clock)
  local margin = math.max(clock.last - clock.now, 0) // SLEEP_PER_MARGIN + clock.period // STEPS_PER_PERIOD
  return math.max(clock.last + margin + EARLY_WAKE_MS, clock.ends)
end

-- A sleeper that wakes after this time has been unable to start, and nobody knows since when.
local function wake_deadline(clock) return wake_time(clock) + clock.period // STEPS_PER_PERIOD + LATE_WAKE_MS end

local function demand_uptime(self)
  local clock = self.clock
  local longest_sleep = clock.last and wake_deadline(clock) - clock.now + clock.period
  core.hub_measure_uptime(self.hub, longest_sleep or PERIODS * clock.period)
end

-- Drops the time since `now`, because nothing proves that the child could be served then.
---@param since? integer  an uptime of the clock's era, from which time counts again; default: the present
local function restart_clock(self, since)
  local clock = self.clock
  local era, uptime, lag = core.hub_uptime(self.hub)
  clock.era = era
  clock.uptime = math.min(since or math.maxinteger, uptime + lag)
  clock.ends = clock.now + clock.period
  clock.is_suspended = nil
  clock.unproven_since = nil
  clock.process, clock.at, clock.wall = nil, nil, nil -- by these, 0.5.0 would add time of its own
  if clock.has_digests or clock.has_segments then clock.wall = NEEDS_0_6 end
  self:put(instances.CLOCK, clock)
  demand_uptime(self)
end

-- The bounds of the clock's time, if it never paused. Keys begin at the latest time, and expire by the proven one.
-- The clock may have been set to an uptime that the hub has not reached, and then waits for it.
---@return integer proven
---@return integer latest
local function read_clock(self)
  local clock = self.clock
  local era, uptime, lag = core.hub_uptime(self.hub)
  if era ~= clock.era then restart_clock(self) end
  local proven = clock.now + uptime - clock.uptime
  return proven, math.max(proven + lag, clock.now)
end

local function proven_time(self)
  local proven = read_clock(self)
  local clock = self.clock
  return math.min(math.max(proven, clock.now), clock.unproven_since or clock.ends)
end

-- The longest period that a key with this lifetime allows. A key may outlast its lifetime by two periods.
local function period_for(self, lifetime)
  local clock = self.clock
  local is_busy = clock and clock.has_segments
  local periods = self.sleep_after and not is_busy and SLEEPER_PERIODS or PERIODS
  if lifetime >= LIFETIME then return LIFETIME // periods end
  return math.max(lifetime // periods, LEAST_PERIOD)
end

-- Sets the timer to the end of the period. Its note says how much longer the child may sleep.
local function set_timer(self, keeps_due)
  local clock = self.clock
  local _, latest = read_clock(self)
  local slack = clock.last and tostring(wake_time(clock) - clock.ends)
  assert(core.server_noted_timer(core.once_timer, math.max(clock.ends - latest, 0), nil, slack, keeps_due))
  demand_uptime(self)
end

-- The saves of a busy child may meet a brief lock in every period, and its keys must still expire.
local function drop_held_up_time(self)
  if core.once_take_hold_up(self.pid) == "lasting" then restart_clock(self) end
end

-- Moves `now` to the present. Returns the latest time.
local function advance(self)
  local clock = self.clock
  drop_held_up_time(self)
  local proven, latest = read_clock(self)
  local pause = math.max(latest - clock.ends, 0)
  local gain = math.max(proven - pause - clock.now, 0)
  clock.now = clock.now + gain
  clock.uptime = clock.uptime + gain + pause
  return latest - pause
end

local function start_period(self, period)
  local clock = self.clock
  clock.ends = advance(self) + period
  clock.period = period
  clock.is_paused = nil
  self:put(instances.CLOCK, clock)
  set_timer(self)
end

local function shorten_period(self, period)
  if not self.clock.unproven_since then return start_period(self, period) end
  self.clock.period = period -- the clock is paused, and its timer is due
  self:put(instances.CLOCK, self.clock)
end

-- A database may grant the claim of a row and still reject its saves, which no sleeper notices.
-- So a sleep beyond the period makes no key expire before prove_sleep. New keys begin after that sleep in any case.
-- Even a brief hold-up, of the claim or of that save, may be the end of a fault that has lasted for the whole sleep.
---@param hold_up? "brief"|"lasting"  of the claim
local function add_sleep(self, latest, hold_up)
  local clock = self.clock
  if latest <= clock.ends then return end
  if hold_up then return restart_clock(self) end
  if core.hub_database(self.hub) then clock.unproven_since = clock.ends end
  clock.ends = latest
end

-- Waits for a save. The sleep counts unless the row holds that save up.
local function prove_sleep(self)
  self:put(instances.CLOCK, self.clock)
  if not self:checkpoint() then return end
  if core.once_take_hold_up(self.pid) then return restart_clock(self) end
  self.clock.unproven_since = nil
  self:put(instances.CLOCK, self.clock)
end

-- A timer that was saved by a wall clock that was ahead would wake the child late, and its sleep would then not count.
-- An unproven sleep needs its timer at once, because the child forgets a hold-up when it falls asleep again.
local function is_timer_late(clock, latest)
  local _, _, due = core.server_running_timer(core.once_timer)
  local longest_wait = math.max(clock.ends - latest, 0) + clock.period // STEPS_PER_PERIOD + LATE_WAKE_MS
  if clock.unproven_since then longest_wait = 0 end
  return due ~= nil and due - core.wall() > longest_wait
end

-- Children without a type share the default one, which keeps the faults of their rows.
local function startable_since(self)
  local since = self.host.startable_since(self.state)
  if since then return since end
  if core.hub_database(self.hub) then return core.hub_declare_type(self.hub, "", 0) end
  return 0
end

--- Continues the clock in a new instance, and sets the timer if the last instance could not save it.
---@param self phub.once.instance
---@param records? table<string, table>  by kind and name; nil for a parked instance
function keys.resume(self, records)
  local clock = self.clock
  self.covered_expiry = 0
  if not clock then return end
  if records and clock.has_segments then segments.repair_indexes(self) end
  local has_failed = records and records[FAILED_START][""]
  if has_failed then self:put(FAILED_START, nil) end
  local hold_up = core.once_take_hold_up(self.pid)
  local is_doubtful = clock.is_suspended or clock.unproven_since or has_failed
  if hold_up == "lasting" or is_doubtful then restart_clock(self) end
  local proven, latest = read_clock(self)
  local was_idle = records and not records[instances.JOURNAL][""]
  local may_have_slept = was_idle and clock.last and not clock.is_paused
  local since = records and startable_since(self) or 0 -- a parked instance has been running
  if since > clock.uptime then
    restart_clock(self, since)
    latest = select(2, read_clock(self))
  end
  if may_have_slept and proven <= wake_deadline(clock) then add_sleep(self, latest, hold_up) end
  if not core.once_has_timer() or is_timer_late(clock, latest) then set_timer(self) end
end

--- Keeps the time up to a suspension with the next save. The next instance drops all later time.
---@param self phub.once.instance  with a clock
---@param is_first boolean  false after a retry, whose time does not count either
function keys.note_suspension(self, is_first)
  if is_first and not self.clock.unproven_since then advance(self) end
  self.clock.is_suspended = true
  self:put(instances.CLOCK, self.clock)
end

--- Records with the next save that the clock is paused, if it is. After a crash, the next instance would otherwise take
--- the time of a long mailbox for sleep.
---@param self phub.once.instance  with a clock
---@return integer  the latest time that the clock may have
function keys.note_pause(self)
  local clock = self.clock --[[@as phub.once.clock]]
  local _, latest = read_clock(self)
  if latest < clock.ends then return latest end
  if not clock.is_paused then
    clock.is_paused = true
    self:put(instances.CLOCK, clock)
  end
  return clock.ends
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
  set_timer(self, true)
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
  local era, uptime, lag = core.hub_uptime(self.hub)
  local clock = { now = 0, era = era, uptime = uptime + lag, ends = period, period = period, all_answered = true }
  if self.sleep_after then
    clock.last = expires + period // STEPS_PER_PERIOD
    core.once_credit_wakeup() -- the child will wake once, to remove this clock
  end
  self.clock = clock
  self.covered_expiry = clock.last or math.maxinteger
  self:put(instances.CLOCK, clock)
  set_timer(self)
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
  if period < clock.period then shorten_period(self, period) end
  if lifetime < LIFETIME then core.hub_measure_uptime(self.hub, lifetime + 2 * period) end
  local expires = keys.note_pause(self) + lifetime + period
  if expires > self.covered_expiry then cover(self, expires) end
  return expires
end

-- ---- Records

--- The name under which an erasure keeps a key.
---@param key string
---@return string
function keys.digest_of(key) return DIGEST_PREFIX .. core.digest("sha256", key):sub(1, DIGEST_BYTES) end

---@param name string
---@return boolean
function keys.is_digest(name)
  return #name == #DIGEST_PREFIX + DIGEST_BYTES and name:sub(1, #DIGEST_PREFIX) == DIGEST_PREFIX
end

--- Makes lookups try digests too, atomically with the next save.
---@param self phub.once.instance  with a clock
function keys.expect_digests(self)
  self.clock.has_digests = true
  self.clock.wall = NEEDS_0_6
  self:put(instances.CLOCK, self.clock)
end

---@param record table
---@return phub.once.receipt
local function receipt_of(record)
  if not record[1] then return record end
  return { expires = record[1], digest = record[2], outcome = { reply = record[3] }, owner = record[4] }
end

--- Looks among the keys that are not sealed, which include all that have no outcome.
---@param self phub.once.instance
---@param key string
---@return "found"|"absent"|"unreadable"  absent: also if it has expired. unreadable: the instance has lost its register
---@return phub.once.receipt?  if it was found
function keys.find_unsealed(self, key)
  local clock = self.clock
  if not clock then return "absent" end
  local record = self.open_keys[key] or core.once_saved_record(self.pid, instances.KEY .. key)
  if clock.has_digests and record == nil then
    record = core.once_saved_record(self.pid, instances.KEY .. keys.digest_of(key))
  end
  if not record then return record == false and "unreadable" or "absent" end
  local receipt = receipt_of(record)
  if receipt.expires <= proven_time(self) then return "absent" end
  if not receipt.outcome then self.open_keys[key] = receipt end
  return "found", receipt
end

-- A key that was used again after its expiry has several records, of which the latest counts.
local function find_sealed(self, key)
  local time = proven_time(self)
  local otherwise, records = segments.find(self, key, time)
  if not records then return otherwise end
  local latest
  for _, record in ipairs(records) do
    local receipt = receipt_of(record)
    if receipt.expires > (latest and latest.expires or time) then latest = receipt end
  end
  return latest and "found" or otherwise, latest
end

local function find_anywhere(self, key)
  local result, receipt = keys.find_unsealed(self, key)
  local clock = self.clock
  if result == "absent" and clock and clock.has_segments then return find_sealed(self, key) end
  return result, receipt
end

--- Looks a key up, and may wait for the storage. The receipt of an erased key has no `digest`.
---@param self phub.once.instance
---@param key string
---@return "found"|"absent"|"unreadable"|"lost"  see segments.find
---@return phub.once.receipt?  if it was found
function keys.find(self, key)
  local result, receipt = find_anywhere(self, key)
  local may_have_expired = receipt and self.clock.unproven_since and receipt.expires <= self.clock.ends
  if not may_have_expired then return result, receipt end
  prove_sleep(self)
  return find_anywhere(self, key)
end

--- Keeps the usual receipt, which has a reply, atomically with the next save.
---@param self phub.once.instance
---@param key string
---@param expires integer
---@param digest integer
---@param reply string
---@param owner? integer
function keys.put_reply(self, key, expires, digest, reply, owner)
  self.seal_credit = self.seal_credit - 1 - #reply // WEIGHT_BYTES
  self:put(instances.KEY .. key, { expires, digest, reply, owner })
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
  if outcome and outcome.reply then
    return keys.put_reply(self, key, receipt.expires, receipt.digest, outcome.reply, receipt.owner)
  end
  local message = outcome and type(outcome.error) == "table" and outcome.error.message
  self.seal_credit = self.seal_credit - 1 - (type(message) == "string" and #message // WEIGHT_BYTES or 0)
  self:put(instances.KEY .. key, receipt)
end

--- Seals the answered keys and saves that, if there are enough. Only for the server, between two messages.
---@param self phub.once.instance  with a clock
function keys.seal(self)
  local clock = self.clock --[[@as phub.once.clock]]
  if not segments.seal(self, proven_time(self)) then return end
  if not clock.has_segments then
    clock.has_segments = true
    clock.wall = NEEDS_0_6
    self:put(instances.CLOCK, clock)
  end
  self:flush()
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

local function remove_clock(self)
  self.clock, self.sweep, self.sweeps_at = nil, nil, nil
  self:put(instances.CLOCK, nil)
  core.server_cancel_timer(core.once_timer)
end

local function finish_scan(self, sweep, now)
  local clock = self.clock
  if self.sleep_after then clock.last = math.max(clock.last or 0, sweep.latest) end
  self.sweeps_at = now + (sweep.left - SWEPT_PER_EXPIRED * sweep.queued) // SWEPT_PER_MS
  local first_expiry = math.min(sweep.earliest, sweep.latest) -- 0 if no key stays
  local shortest_life = (first_expiry - now) // (SLEEPER_PERIODS + 1) * SLEEPER_PERIODS
  start_period(self, math.max(clock.period, period_for(self, shortest_life)))
end

-- The clock runs while keys are removed. Only a timer that was set after the end of a period may start the next one,
-- because it follows all messages of that period.
local function schedule_slice(self, sweep, delay)
  local _, latest = read_clock(self)
  sweep.is_period_over = not sweep.cursor and latest >= self.clock.ends
  self.sweep = sweep
  assert(core.server_timer(core.once_timer, delay))
end

--- The timer has fired, at the end of a period or for the next slice of a sweep. The caller has to save.
---@param self phub.once.instance
function keys.expire(self)
  local clock = self.clock
  if not clock then return end
  if clock.unproven_since then prove_sleep(self) end
  drop_held_up_time(self)
  local now = proven_time(self)
  if not self.sweep and now < (self.sweeps_at or now) then return start_period(self, clock.period) end
  local sweep = self.sweep or sweeps.new(self)
  local was_scanning = sweep.cursor ~= nil
  sweeps.advance(self, sweep, now)
  if sweep.left == 0 and sweep.sealed == 0 then return remove_clock(self) end
  if was_scanning and not sweep.cursor then finish_scan(self, sweep, now) end
  if sweep.is_period_over then start_period(self, clock.period) end
  local delay = sweeps.reserve_turn(sweep)
  if delay then return schedule_slice(self, sweep, delay) end
  self.sweep = nil
  if not was_scanning then set_timer(self) end
end

--- Makes all keys expire, atomically with the next save.
---@param self phub.once.instance
function keys.expire_all(self)
  if not self.clock then return end
  self.sweep = nil
  self.clock.now = self.clock.now + 2 * MOST_LIFETIME
  restart_clock(self)
  start_period(self, LEAST_PERIOD)
end

return keys
