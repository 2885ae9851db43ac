-- Paid orders of a shop on three nodes with a quorum: with exactly_once, beside the same without.
local tally = require "spec.support.tally"
local folders = require "spec.support.folders"

local HUB = [[{ hub_id = "h", storage = %s, partition_tolerance_strategy =
  phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true } }]]
local RUNS = 3

local function median(list)
  table.sort(list)
  return list[(#list + 1) // 2]
end

local function measure(b, name, has_storage)
  local c = b:cluster(0)
  for _ = 1, 3 do c:add { hub = HUB:format(has_storage and ("%q"):format(folders.new()) or "nil") } end
  tally.hubs(c)
  for _, callers in ipairs { 1, 100 } do
    local with, without = {}, {}
    for run = 1, RUNS do
      without[run] = b:on(c[1], "once.rate", callers, b.seconds, false)
      with[run] = b:on(c[1], "once.rate", callers, b.seconds, true)
    end
    local what = ("orders with exactly_once, %s, %d at a time"):format(name, callers)
    b:row { key = ("once_%s_%d"):format(has_storage and "storage" or "memory", callers), nodes = 3, unit = "/s",
      what = what, value = median(with), limit = { what = "the same without the field", value = median(without) } }
    local cost = median(without) / median(with)
    b:check(what .. ": at most twice the cost", cost <= 2, ("%.2f times"):format(cost))
  end
  c:stop()
  folders.remove()
end

local function measure_keys(b)
  local c = b:cluster(0)
  c:add { hub = HUB:format "nil":gsub("size = 2", "size = 1") }
  b:on(c[1], "once.add_keys", 1, 30000)
  local ms, bytes = b:on(c[1], "once.error_cost", 1000) * 1000, b:on(c[1], "once.add_keys", 30001, 150000)
  b:check("an error in a child with 30,000 keys: under 1 ms", ms < 1, ("%.2f ms"):format(ms))
  b:check("the memory of a key: under 150 bytes", bytes < 150, ("%.0f bytes"):format(bytes))
  c:stop()
end

return function(b)
  measure_keys(b)
  measure(b, "no storage", false)
  measure(b, "with a storage", true)
end
