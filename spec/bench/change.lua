-- A third node joins two that hold all children, and is killed: until the registry of every node says
-- where all of them run, and one child in a hundred has answered.
local measure = require "spec.bench.measure"
local membership = require "spec.bench.membership"

local ROUNDS = 3
local MOST_P99 = { [100000] = 0.005 }

local function measured(b, n)
  local c = b:cluster(3)
  b:on(c[1], "bulk.fill", n)
  local held = membership.placement(b, c, n)
  local joins, kills, calls = {}, {}, {}
  for i = 1, ROUNDS do
    joins[i] = membership.join(b, c, held)
    kills[i] = membership.kill(b, c, held)
    calls[i] = membership.probe_join(b, c, held, joins[i])
  end
  b:close(c, n)
  return held.counts, joins, kills, calls
end

local function rows(b, n, moved, joins, kills, calls)
  local limit = { what = "pcall init", value = moved / b.machine.init }
  b:row { key = "join", what = "third node joins", nodes = 3, n = n, unit = "s",
    value = measure.median(joins), runs = joins, limit = limit }
  local median, p99, max = {}, {}, {}
  for i, s in ipairs(calls) do median[i], p99[i], max[i] = s.median, s.p99, s.max end
  b:row { key = "probe_join", what = "a call each ms meanwhile", nodes = 3, n = n, unit = "s",
    value = measure.median(median), p99 = measure.median(p99), max = math.max(table.unpack(max)) }
  if MOST_P99[n] then
    b.report:check_latency(("p99 of calls while a third node joins %d children"):format(n), measure.median(p99),
      MOST_P99[n])
  end
  b:row { key = "kill", what = "kill -9 of one of three", nodes = 3, n = n, unit = "s",
    value = measure.median(kills), runs = kills, limit = limit }
end

return function(b)
  for _, n in ipairs(b.sizes) do
    local wanted, joins, kills, calls = measured(b, n)
    local moved = 0
    for name, count in pairs(wanted) do
      if name:find "3@" then moved = count end
    end
    rows(b, n, moved, joins, kills, calls)
  end
end
