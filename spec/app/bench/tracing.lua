-- What tracing of every request adds to the CPU time of a keyed write over HTTP, on three nodes with directories.
local gateway = require "spec.app.support.gateway"
local measure = require "spec.bench.measure"
local new_callers = require "spec.app.bench.callers"

local APP, CALLERS, ROUNDS = "spec/app/bench/work/served.lua", 100, 5

local function write(caller) return ("/account/wallet%d/add"):format(caller), '{"amount": 1}' end

local function cpu_of(nodes)
  local seconds = 0
  for _, node in ipairs(nodes) do seconds = seconds + measure.cpu_of(node.process.pid) end
  return seconds
end

local function cost(nodes, count)
  local callers <close> = new_callers(nodes, CALLERS)
  callers:run(5, write)
  local before, done = cpu_of(nodes), callers:run(count // CALLERS, write)
  return (cpu_of(nodes) - before) / done
end

return function(b)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local collector = gateway.serve("spec/app/bench/work/collector.lua", { secret = gateway.SECRET })
  local args = { "--heartbeat-timeout", "20000" }
  local plain = gateway.cluster(APP, args)
  local traced = gateway.cluster(APP, args, nil, { "env", "OTEL_EXPORTER_OTLP_ENDPOINT=" .. collector.url })
  local count, off, on = b.full and 10000 or 2000, math.huge, math.huge
  for _ = 1, ROUNDS do off, on = math.min(off, cost(plain, count)), math.min(on, cost(traced, count)) end
  b:row { key = "traced_write_cpu", nodes = #traced, unit = "s", what = "CPU time of a traced keyed write", value = on,
    limit = { what = "without tracing", value = off } }
  b:check("tracing adds under 20 % to a keyed write", on < 1.2 * off, ("%.1f %%"):format(100 * (on / off - 1)))
  local dropped = 0
  for _, node in ipairs(traced) do dropped = dropped + node:metrics():match "\nphub_dropped_spans_total (%d+)" end
  b:check("no span of that measure is dropped", dropped == 0, ("%d spans"):format(dropped))
end
