-- On a node: the latency of calls during work on many children.
local phub = require "phub"
local bulk = require "spec.bench.work.bulk"
local child = require "spec.bench.child"
local measure = require "spec.bench.measure"
local probe = require "spec.bench.work.probe"

local pauses = {}

local IDLE_MS = 300

--- Starts, lists and stops n children so many times. The arguments are built, and the garbage of earlier rounds is
--- collected, while no call is being timed.
---@param n integer
---@param times integer
---@return table<"idle"|"start"|"list"|"stop", { median: number, p99: number, max: number }>
function pauses.latencies(n, times)
  local specs, ids = child.specs(1, n), child.ids(1, n)
  local calls = { idle = {}, start = {}, list = {}, stop = {} }
  probe.during(calls.idle, phub.process.sleep, IDLE_MS)
  for _ = 1, times do
    collectgarbage()
    probe.during(calls.start, bulk.start, specs)
    probe.during(calls.list, phub.process_list, "h")
    probe.during(calls.stop, bulk.stop, ids)
  end
  local summaries = {}
  for work, latencies in pairs(calls) do summaries[work] = measure.summary(latencies) end
  return summaries
end

return pauses
