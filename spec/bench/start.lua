-- Awaited starts and stops of many children at once.
local measure = require "spec.bench.measure"

local TIMES = 5
local FROM, TO, AT_MOST = 10000, 100000, 30

local function rows(b, nodes, n, rates, own)
  local limit = { what = "pcall init", value = b.machine.init }
  for _, m in ipairs { { "start", "awaited bulk start", rates.starts },
      { "start_own", "the same, own arguments each", own.starts },
      { "stop", "awaited bulk stop", rates.stops } } do
    b:row { key = m[1], what = m[2], nodes = nodes, n = n, value = measure.median(m[3]), runs = m[3],
      unit = "/s", limit = limit }
  end
end

local function check_growth(b, nodes)
  local small, large = b.report:find("start", nodes, FROM), b.report:find("start", nodes, TO)
  if not small or not large then return end
  local times = (TO / large.value) / (FROM / small.value)
  b:check(("%d nodes: starting 10 times 10,000 children takes at most %d times as long"):format(nodes,
    AT_MOST), times <= AT_MOST, ("%.1f times"):format(times))
end

return function(b)
  for _, nodes in ipairs(b.nodes) do
    for _, n in ipairs(b.sizes) do
      local c = b:cluster(nodes)
      rows(b, nodes, n, b:on(c[1], "bulk.rates", n, TIMES), b:on(c[1], "bulk.rates", n, TIMES, true))
      c:stop()
    end
    check_growth(b, nodes)
  end
end
