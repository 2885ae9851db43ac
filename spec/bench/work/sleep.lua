-- The nodes' side of spec/bench/sleep.lua.
local measure = require "spec.bench.measure"
local sleeper = require "spec.support.sleeper"

local work = {}

function work.open(n)
  sleeper.open_all("w", n, { bytes = 1000 })
  sleeper.await_asleep("w", n)
end

--- The seconds that calls take which wake a child, and those that the next call to it takes.
function work.wake(count)
  local waking, awake = {}, {}
  for i = 1, count do
    waking[i] = measure.timed(sleeper.call, "w" .. i, "add", 1)
    awake[i] = measure.timed(sleeper.call, "w" .. i, "add", 1)
  end
  return measure.summary(waking), measure.summary(awake)
end

--- Sets a timer in each child, all for the same moment. Returns that moment by measure.now.
function work.set_alarms(n, seconds)
  local due = measure.now() + seconds
  sleeper.each(n, 500, function(i) sleeper.call("w" .. i, "alarm", math.max((due - measure.now()) * 1000, 0)) end)
  sleeper.await_asleep("w", n)
  assert(measure.now() < due, "the alarms were not set in time")
  return due
end

function work.fired() return sleeper.fired end

return work
