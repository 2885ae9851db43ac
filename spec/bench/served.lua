-- The recommended path: actors on three nodes of `phub serve` with directories, called over HTTP with keys. What a
-- write, an order and a view cost the servers, beside plain PostgreSQL.
local uv = require "luv"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.support.gateway"
local os_process = require "spec.support.os_process"
local new_callers = require "spec.bench.callers"
local new_meter = require "spec.bench.meter"
local plain_postgres = require "spec.bench.plain_postgres"

local NODES, CALLERS, WATCHERS = 3, 100, 1000
local PAUSE_MS = 60 -- between two changes of a watched actor, so that the gateway does not merge their views
local ADD = '{"amount": 1}'
local STATES = { { type = "text", what = "1 KB" }, { type = "tables", what = "100 tables" } }
local CONCURRENCIES = { 1, 10, 100 }

local function start_nodes(meter)
  local nodes, pids, addresses = {}, {}, {}
  for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end
  for i, address in ipairs(addresses) do
    nodes[i] = gateway.serve("spec/bench/work/served.lua", { secret = gateway.SECRET, within = meter.within, args = {
      "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", tostring(NODES),
      "--heartbeat-timeout", "20000",
    } })
    pids[i] = nodes[i].process.pid
  end
  for _, node in ipairs(nodes) do node:await_ready() end
  return nodes, pids
end

local function write(caller) return ("/account/wallet%d/add"):format(caller), ADD end

local function order(caller)
  return ("/order/%016x/place"):format(math.random(0)),
    ('{"stock": "stock%d", "wallet": "wallet%d"}'):format(caller, caller)
end

local function call_cost(cost_of, nodes, request, count, concurrency)
  local callers <close> = new_callers(nodes, concurrency)
  callers:run(5, request)
  return cost_of(function() return callers:run(count // concurrency, request) end)
end

-- Keyed writes to larger states. Fewer callers share fewer commits, and make fewer calls.
local function state_costs(cost_of, nodes, most_calls)
  local costs = {}
  for _, state in ipairs(STATES) do
    local function request(caller) return ("/%s/%d/add"):format(state.type, caller), ADD end
    for _, concurrency in ipairs(CONCURRENCIES) do
      local count = math.min(most_calls // 10 * concurrency, most_calls // 2)
      local cost = call_cost(cost_of, nodes, request, count, concurrency)
      costs[#costs + 1] = { state = state, concurrency = concurrency, cpu = cost.cpu, rate = 1 / cost.seconds }
    end
  end
  return costs
end

-- What a view adds to the CPU time of the change that causes it. Each watcher is another user.
local function view_cpu(cost_of, nodes, actors, watchers, changes)
  local callers <close> = new_callers(nodes, actors)
  local streams, n = {}, 0
  local function name(i) return ("account/watched%d_%d"):format(actors, i % actors) end
  local function change(times)
    for _ = 1, times do
      uv.sleep(PAUSE_MS)
      callers:run(1, function(caller) return "/" .. name(caller) .. "/add", ADD end)
      n = n + 1
      for _, stream in ipairs(streams) do
        repeat until assert(stream:line()):find('"n":' .. n .. "}", 1, true)
      end
    end
    return times * watchers
  end
  change(1)
  local unwatched = cost_of(function() return change(changes) end)
  for i = 1, watchers do streams[i] = nodes[i % NODES + 1]:watch("actor=" .. name(i), gateway.as("user" .. i)) end
  change(2)
  local watched = cost_of(function() return change(changes) end)
  for _, stream in ipairs(streams) do stream:close() end
  return watched.cpu - unwatched.cpu
end

local function phub_costs(meter, sizes)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local nodes, pids = start_nodes(meter)
  local function cost_of(work) return meter:cost(pids, work) end
  local costs = {}
  costs.write = call_cost(cost_of, nodes, write, sizes.write, CALLERS)
  costs.order = call_cost(cost_of, nodes, order, sizes.order, CALLERS)
  costs.states = state_costs(cost_of, nodes, sizes.write)
  costs.lone_view = view_cpu(cost_of, nodes, CALLERS, CALLERS, sizes.changes)
  costs.shared_view = view_cpu(cost_of, nodes, 1, WATCHERS, sizes.changes)
  return costs
end

local function postgres_costs(meter, sizes)
  local postgres <close> = plain_postgres(meter, CALLERS)
  return { write = postgres:cost("write", sizes.write), order = postgres:cost("order", sizes.order) }
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local meter <close> = new_meter()
  local sizes = b.full and { write = 30000, order = 6000, changes = 50 } or { write = 2000, order = 500, changes = 8 }
  local own, plain = phub_costs(meter, sizes), postgres_costs(meter, sizes)

  local function rows(kind, what, most_bytes)
    local function row(name, unit, text, value, limit)
      return b:row { key = ("served_%s_%s"):format(kind, name), nodes = NODES, unit = unit, what = text, value = value,
        limit = { what = "plain PostgreSQL", value = limit } }
    end
    local x, y = own[kind], plain[kind]
    local cpu = row("cpu", "s", "CPU time of " .. what, x.cpu, y.cpu)
    row("bytes", "bytes", "... disk writes for each", x.bytes, y.bytes)
    row("syncs", "count", "... syncs for each", x.syncs, y.syncs)
    row("rate", "/s", "... 100 at a time", 1 / x.seconds, 1 / y.seconds)
    b:check(("%s writes under %d KB"):format(what, most_bytes // 1000), x.bytes < most_bytes,
      ("%.1f KB"):format(x.bytes / 1000))
    return cpu
  end
  b.report:check_ratio(rows("write", "a keyed write over HTTP", 5000), 1)
  rows("order", "an order over HTTP", 30000)
  for _, cost in ipairs(own.states) do
    local key = ("served_%s_%d"):format(cost.state.type, cost.concurrency)
    b:row { key = key .. "_cpu", nodes = NODES, unit = "s", value = cost.cpu,
      what = ("CPU time, state of %s, %d at a time"):format(cost.state.what, cost.concurrency) }
    b:row { key = key .. "_rate", nodes = NODES, unit = "/s", what = "... per second", value = cost.rate }
  end
  b:row { key = "served_lone_view", nodes = NODES, unit = "s", what = "CPU time of a view, 1 watcher",
    value = own.lone_view }
  b:row { key = "served_shared_view", nodes = NODES, unit = "s", what = "CPU time of a view, 1,000 watchers",
    value = own.shared_view }
end
