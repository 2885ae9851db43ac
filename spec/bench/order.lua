-- What an exactly-once order costs three nodes with a directory, beside a transaction in plain PostgreSQL.
local folders = require "spec.support.folders"
local tally = require "spec.support.tally"
local new_meter = require "spec.bench.meter"
local plain_postgres = require "spec.bench.plain_postgres"

local CALLERS = 100
local HUB = [[{ hub_id = "h", storage = %q, partition_tolerance_strategy =
  phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 } }]]

local function phub_cost(b, meter, orders)
  local c, pids = b:cluster(0), {}
  for i = 1, 3 do pids[i] = c:add { hub = HUB:format(folders.new()), within = meter.within }.process.pid end
  tally.hubs(c)
  b:on(c[1], "once.place", CALLERS, 5 * CALLERS)
  local in_sequence = meter:syncs_in_sequence(function() return b:on(c[1], "once.latency", 9) end)
  local cost = meter:cost(pids, function() return b:on(c[1], "once.place", CALLERS, orders) end)
  cost.latency = b:on(c[1], "once.latency", orders // 20)
  cost.in_sequence = in_sequence
  for _, node in ipairs(c) do node:kill() end
  return cost
end

-- phub's callers run on its nodes, so the CPU time of PostgreSQL's callers counts too.
local function postgres_cost(meter, orders)
  local postgres <close> = plain_postgres(meter, CALLERS)
  local cost = postgres:cost("order", orders)
  cost.cpu = cost.cpu + cost.client_cpu
  cost.latency = postgres:latency("order", orders // 20)
  cost.in_sequence = meter:syncs_in_sequence(function() return postgres:latency("order", 10) end)
  return cost
end

return function(b)
  local meter <close> = new_meter()
  local orders = b.full and 5000 or 1000
  local own, plain = phub_cost(b, meter, orders), postgres_cost(meter, orders)
  for _, cost in ipairs { own, plain } do cost.rate = 1 / cost.seconds end
  plain.statements = nil
  local function row(name, unit, what)
    return b:row { key = "order_" .. name, nodes = 3, unit = unit, what = what, value = own[name],
      limit = plain[name] and { what = "plain PostgreSQL", value = plain[name] } }
  end
  row("latency", "s", "an order, 1 at a time")
  local in_sequence = row("in_sequence", "count", "... its syncs in sequence").value
  row("rate", "/s", "orders, 100 at a time")
  row("syncs", "count", "... syncs for each")
  row("statements", "count", "... SQLite statements for each")
  local bytes = row("bytes", "bytes", "... disk writes for each").value
  b.report:check_ratio(row("cpu", "s", "... CPU time for each order"), 1)
  b:check("an order takes 5 syncs in sequence", in_sequence < 5.5, ("%.1f"):format(in_sequence))
  b:check("an order writes at most 30 KB", bytes <= 30000, ("%.0f KB"):format(bytes / 1000))
end
