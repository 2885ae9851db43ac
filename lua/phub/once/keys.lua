-- The expiry of idempotency keys.
--
-- A child with keys has a clock of its own, which is saved and which a timer advances. It counts only time that an
-- instance has measured on the monotonic clock, so no step of the wall clock shortens the life of a key. A child that
-- sleeps cannot measure, and counts each period of the timer in full. Its keys get one more period for that.
local core = require "phub.core"
local instances = require "phub.once.instance"

local keys = {}

---@class phub.once.clock  all in ms
---@field now integer
---@field period integer  of the timer that is running
---@field trusted boolean  the period counts in full

local HOUR = 3600000
local LIFETIME, PERIOD, SLEEPER_PERIOD = 24 * HOUR, HOUR, 8 * HOUR

local function start_period(self, now)
  self.clock = { now = now, period = self.sleeps and SLEEPER_PERIOD or PERIOD, trusted = self.sleeps }
  self.counted_at = core.now()
  self:put(instances.CLOCK, self.clock)
  assert(core.server_timer(core.once_timer, self.clock.period))
end

--- When a key that is recorded now expires. The caller has to save the timers.
---@param self phub.once.instance
---@return integer
function keys.expiry(self)
  if not self.clock then start_period(self, 0) end
  return self.clock.now + self.clock.period + LIFETIME + (self.sleeps and SLEEPER_PERIOD or 0)
end

--- Sets the timer again, if the instance that made the clock could not save it.
---@param self phub.once.instance
function keys.resume(self)
  if self.clock and not core.once_has_timer() then assert(core.server_timer(core.once_timer, self.clock.period)) end
end

--- The timer has fired.
---@param self phub.once.instance
function keys.expire(self)
  local clock = self.clock
  if not clock then return end
  local measured = math.min(math.floor(core.now() - self.counted_at), clock.period)
  local now = clock.now + (clock.trusted and clock.period or measured)
  for key, receipt in next, self.keys do
    if receipt.expires <= now then
      self.keys[key], self.waiters[receipt] = nil, nil
      self:put(instances.KEY .. key, nil)
    end
  end
  if next(self.keys) then return start_period(self, now) end
  self.clock = nil
  self:put(instances.CLOCK, nil)
end

return keys
