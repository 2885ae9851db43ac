-- The latency of a call that is made every millisecond, while its node starts, lists or stops many children.
local MOST_P99 = { [10000] = 0.002, [100000] = 0.005 } -- during starts, by the number of children
local CHILDREN_IN_ALL = 200000 -- smaller sizes are repeated, so that there are enough calls for a percentile
local WORK = { { "idle", "on an idle node" }, { "start", "during a bulk start" }, { "list", "during process_list" },
  { "stop", "during a bulk stop" } }

local function measure_size(b, nodes, n)
  local c = b:cluster(nodes)
  local calls = b:on(c[1], "pauses.latencies", n, b.full and math.max(1, CHILDREN_IN_ALL // n) or 5)
  c:stop()
  for _, work in ipairs(WORK) do
    local summary = calls[work[1]]
    b:row { key = "probe_" .. work[1], what = "a call each ms " .. work[2], nodes = nodes, n = n, unit = "s",
      value = summary.median, p99 = summary.p99, max = summary.max }
  end
  if MOST_P99[n] then
    b.report:check_latency(("%d nodes: p99 of calls while %d children start"):format(nodes, n), calls.start.p99,
      MOST_P99[n])
  end
end

---@param b bench
return function(b)
  for _, nodes in ipairs(b.nodes) do
    for _, n in ipairs(b.sizes) do
      if n >= b:at_most(10000) then measure_size(b, nodes, n) end
    end
  end
end
