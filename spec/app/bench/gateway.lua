-- The gateway: the CPU time that it adds to a call, the cost of open streams, and the delay of a change.
local uv = require "luv"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local measure = require "spec.bench.measure"

local CALLERS, STREAMS, WATCHERS, BATCH = 50, 10000, 1000, 100
local MOST_ADDED, MOST_STREAM_BYTES, MOST_SLOWDOWN, MOST_DELAY = 40e-6, 10000, 1.2, 0.1

local function start()
  local process = gateway.own(os_process.script("spec/app/bench/work/gateway.lua",
    { env = { PHUB_GATEWAY_SECRET = gateway.SECRET } }))
  local node = gateway.at(process:expect ":(%d+)$", gateway.SECRET)
  node.process, node.pid = process, process.pid
  return node
end

-- A function that measures the node's CPU time for one call from wrk.
local function calls(node, authorization, seconds)
  local script = folders.new() .. "/post.lua"
  folders.write(script, [[wrk.method, wrk.body = "POST", '{"by": 1}']])
  return function()
    local before = measure.cpu_of(node.pid)
    local wrk = os_process.start("wrk", { args = {
      "-t1", "-c" .. CALLERS, "-d" .. seconds, "-s", script, "-H", "Authorization: " .. authorization,
      node.url .. "/counter/hot/add",
    } })
    assert(wrk:wait(gateway.MS).code == 0 and not wrk.out:find "Non%-2xx", wrk.out .. wrk.errors)
    return (measure.cpu_of(node.pid) - before) / wrk.out:match "(%d+) requests in"
  end
end

local function resident(node)
  return folders.read(("/proc/%d/status"):format(node.pid)):match "VmRSS:%s*(%d+)" * 1024
end

-- Each stream has a user of its own. The first ones share an actor, and each of the others has its own.
local function open_streams(node, count)
  local streams = {}
  for first = 1, count, BATCH do
    for i = first, math.min(first + BATCH - 1, count) do
      streams[i] = node:watch("actor=counter/" .. (i <= WATCHERS and "shared" or i), gateway.as("user" .. i))
    end
    for i = first, #streams do assert(streams[i]:event()) end
  end
  return streams
end

local function change_delay(node, streams)
  uv.sleep(100) -- longer than the pause between two reads
  return (measure.timed(function()
    local expected = ('"n":%d,'):format((select(2, node:post("/counter/shared/add", { by = 1 }))))
    for i = 1, math.min(WATCHERS, #streams) do
      repeat until streams[i]:line():find(expected, 1, true)
    end
  end))
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local plain, watched, count, backend = start(), start(), b:at_most(STREAMS), "Bearer " .. gateway.SECRET
  local before = resident(watched)
  local streams = open_streams(watched, count)
  local bytes = (resident(watched) - before) / count
  local delay = measure.in_turns(9, function() return change_delay(watched, streams) end)
  local function without_gateway()
    plain.process:write(CALLERS .. "\n")
    return tonumber(plain.process:line(gateway.MS))
  end
  local user, seconds = gateway.as "ann".Authorization, b.full and 2 or 1
  local direct, by_backend, by_user, beside = measure.in_turns(b.full and 5 or 1, without_gateway,
    calls(plain, backend, seconds), calls(plain, user, seconds), calls(watched, backend, seconds))
  gateway.finish()

  local function row(key, what, n, unit, value, limit)
    b:row { key = "gateway_" .. key, what = what, nodes = 1, n = n, unit = unit, value = value, limit = limit }
  end
  row("backend", "CPU of an HTTP call, with the secret", CALLERS, "s", by_backend, { what = "in Lua", value = direct })
  row("user", "CPU of an HTTP call, with a JWT", CALLERS, "s", by_user, { what = "in Lua", value = direct })
  row("beside", "CPU of an HTTP call beside streams", count, "s", beside, { what = "without", value = by_backend })
  row("stream", "an open stream", count, "bytes", bytes)
  row("delay", "a change reaches all watchers", math.min(WATCHERS, count), "s", delay)
  b.report:check_latency("CPU time that the gateway adds to a call", by_backend - direct, MOST_ADDED)
  b.report:check_latency("a change reaches all watchers", delay, MOST_DELAY)
  b:check("a stream: under 10 KB, and all slow a call by less than 20 %",
    bytes < MOST_STREAM_BYTES and beside < MOST_SLOWDOWN * by_backend,
    ("%.0f bytes, %.0f %%"):format(bytes, 100 * (beside / by_backend - 1)))
end
