-- Events: the time until one has reached all watchers of an actor, and the node's CPU time for each of them.
local uv = require "luv"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local measure = require "spec.bench.measure"

local WATCHERS, BATCH = 1000, 100
local MOST_DELAY, MOST_CPU = 0.02, 10e-6

local function open_streams(node)
  local streams = {}
  for first = 1, WATCHERS, BATCH do
    for i = first, first + BATCH - 1 do streams[i] = node:watch("actor=stage/a&events=1", gateway.as("user" .. i)) end
    for i = first, #streams do assert(streams[i]:event()) end
  end
  return streams
end

-- The delay of one event, and the CPU time for each watcher.
local function deliver(node, streams, method)
  uv.sleep(100) -- longer than the pause between two views
  local before = measure.cpu_of(node.process.pid)
  local delay = measure.timed(function()
    assert(node:post("/stage/a/" .. method) == 200)
    for _, stream in ipairs(streams) do
      repeat until stream:line():find('"event"', 1, true)
    end
  end)
  return delay, (measure.cpu_of(node.process.pid) - before) / WATCHERS
end

local function medians(node, streams, method, rounds)
  local delays, costs = {}, {}
  for i = 1, rounds do delays[i], costs[i] = deliver(node, streams, method) end
  return measure.median(delays), measure.median(costs)
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local node = gateway.run { app = "spec/app/bench/work/events.lua", secret = gateway.SECRET }
  assert(node:post "/stage/a/tick" == 200)
  local streams, rounds = open_streams(node), b.full and 51 or 11
  local delay, cpu = medians(node, streams, "wave", rounds)
  local delay_with_view, cpu_with_view = medians(node, streams, "tick", rounds)
  gateway.finish()

  local function row(key, what, value)
    b:row { key = "events_" .. key, what = what, nodes = 1, n = WATCHERS, unit = "s", value = value }
  end
  row("delay", "an event reaches all watchers", delay)
  row("cpu", "CPU of an event for each watcher", cpu)
  row("view_delay", "a view and its event reach all watchers", delay_with_view)
  row("view_cpu", "CPU of both for each watcher", cpu_with_view)
  b.report:check_latency("an event reaches all watchers", delay, MOST_DELAY)
  b.report:check_latency("CPU time of an event for each watcher", cpu, MOST_CPU)
end
