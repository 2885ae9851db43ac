-- The sizes and durations at which phub changes its behaviour. Entries draw their parameters around them.
local SECOND, MINUTE, HOUR, DAY = 1000, 60000, 3600000, 86400000

local thresholds = {}

local SIZES = {
  8,
  200, -- several rows share a bundle
  1024, -- a page of a directory
  8192, -- the largest entry that a backup fetches in bulk
  65536, -- copies begin to travel in pieces
}

--- The bytes of a value.
---@param random phub.testing.random
function thresholds.size(random) return random:around(SIZES) end

--- The ms that a commit usually takes at most.
---@param settings year.settings
---@return number
function thresholds.commit(settings) return 2 * (settings.database_ms or settings.network_ms) + settings.sync_ms end

thresholds.LONGEST_DELAY = 4 * MINUTE

--- The ms of a timer or a sleep.
---@param random phub.testing.random
---@param settings year.settings
function thresholds.delay(random, settings)
  return random:around {
    2,
    200, -- a step's result is saved
    SECOND, -- timers up to this skip the backlog
    5 * SECOND, -- a move stops waiting for a method
    MINUTE, -- shorter sleeps count as polling
    math.min(settings.sleep_after, thresholds.LONGEST_DELAY // 2),
  }
end

--- The ms of a fault.
---@param random phub.testing.random
---@param settings year.settings
function thresholds.fault(random, settings)
  local lifetime = settings.key_lifetime
  local is_long = random:between(1, 6) <= settings.long_faults
  if is_long then return random:around { MINUTE, lifetime, 2 * lifetime, 2 * lifetime, 10 * MINUTE } end
  return random:around {
    2,
    100,
    SECOND, -- a slow replica is replaced
    3 * SECOND, -- a database session ends, and a handover is given up
    settings.heartbeat_timeout,
    15 * SECOND, -- records of stopped children are purged
  }
end

--- The ms for which no node runs, which costs no CPU time.
---@param random phub.testing.random
function thresholds.outage(random)
  return random:around { 10 * MINUTE, HOUR, DAY, 7 * DAY, 365 * DAY } -- after 7 days, a verification is due
end

return thresholds
