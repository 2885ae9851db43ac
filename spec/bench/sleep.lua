-- Sleeping children with states of a kilobyte on three nodes: their memory, calls that wake them, and alarms.
local uv = require "luv"
local folders = require "spec.support.folders"
local measure = require "spec.bench.measure"
local tally = require "spec.support.tally"

local function memory(b, c)
  local most = 0
  for _, node in ipairs(c) do most = math.max(most, b:on(node, "memory.used").process) end
  return most
end

local function alarms(b, c, n, seconds_to_set, with)
  local due = b:on(c[1], "sleep.set_alarms", n, seconds_to_set)
  repeat
    uv.sleep(20)
    local fired = 0
    for _, node in ipairs(c) do fired = fired + b:on(node, "sleep.fired") end
  until fired >= n
  b:row { key = "alarms" .. with:gsub("%W+", "_"), nodes = 3, n = n, unit = "s", value = measure.now() - due,
    what = "alarms that are due together have fired" .. with }
end

local function run(b, stores)
  local c, n, with = b:cluster(0), b.largest, stores and ", storage" or ""
  for _ = 1, 3 do c:add { hub = ("{ hub_id = 'h', storage = %s }"):format(stores and ("%q"):format(folders.new())) } end
  tally.hubs(c)
  local before = memory(b, c)
  local seconds = measure.timed(b.on, b, c[1], "sleep.open", n)
  local suffix = with:gsub("%W+", "_")
  b:row { key = "sleeper_memory" .. suffix, nodes = 3, n = n, unit = "bytes", value = (memory(b, c) - before) / n,
    what = "memory per sleeper on each node" .. with }
  local waking, awake = b:on(c[1], "sleep.wake", 300)
  b:row { key = "wake" .. suffix, nodes = 3, n = n, unit = "s", value = waking.median, p99 = waking.p99,
    what = "a call that wakes a child" .. with, limit = { what = "the next call", value = awake.median } }
  alarms(b, c, n, 2 * seconds + 3, with)
  for _, node in ipairs(c) do node:kill() end
  c:stop()
  folders.remove()
end

return function(b)
  run(b, nil)
  run(b, true)
end
