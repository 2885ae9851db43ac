-- Actors on three nodes of `phub serve` with directories, called over HTTP with keys: what a lone order, a write to a
-- larger state and a view cost.
local uv = require "luv"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local new_callers = require "spec.app.bench.callers"
local new_meter = require "spec.app.bench.meter"

local NODES, CALLERS, WATCHERS = 3, 100, 1000
local PAUSE_MS = 60 -- between two changes of a watched actor, so that the gateway does not merge their views
local ADD = '{"amount": 1}'
local STATES = { { type = "text", what = "1 KB" }, { type = "tables", what = "100 tables" } }
local CONCURRENCIES = { 1, 10, 100 }

local function start_nodes(meter)
  local nodes = gateway.cluster("spec/app/bench/work/served.lua", { "--heartbeat-timeout", "20000" }, nil, meter.within)
  local pids = {}
  for i, node in ipairs(nodes) do pids[i] = node.process.pid end
  return nodes, pids
end

local function order(caller)
  return ("/order/%016x/place"):format(math.random(0)),
    ('{"stock": "stock%d", "wallet": "wallet%d"}'):format(caller, caller)
end

local function call_cost(cost_of, nodes, request, count, concurrency)
  local callers <close> = new_callers(nodes, concurrency)
  callers:run(5, request)
  return cost_of(function() return callers:run(count // concurrency, request) end)
end

-- The first orders are over before any of them falls asleep, which would take syncs too.
local function lone_order_cost(meter, cost_of, nodes, count)
  local caller <close> = new_callers(nodes, 1)
  local function place(times) return cost_of(function() return caller:run(times, order) end) end
  place(1)
  local in_sequence = meter:syncs_in_sequence(function() return place(2).seconds end)
  local cost = place(count)
  cost.in_sequence = in_sequence
  return cost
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
  costs.states = state_costs(cost_of, nodes, sizes.write)
  costs.lone_view = view_cpu(cost_of, nodes, CALLERS, CALLERS, sizes.changes)
  costs.shared_view = view_cpu(cost_of, nodes, 1, WATCHERS, sizes.changes)
  costs.order = lone_order_cost(meter, cost_of, nodes, sizes.order)
  return costs
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local meter <close> = new_meter()
  local sizes = b.full and { write = 30000, order = 300, changes = 50 } or { write = 2000, order = 50, changes = 8 }
  local own = phub_costs(meter, sizes)

  local function order_row(name, unit, what)
    b:row { key = "served_order_" .. name, nodes = NODES, unit = unit, what = what, value = own.order[name] }
  end
  order_row("seconds", "s", "an order, 1 at a time")
  order_row("in_sequence", "count", "... its syncs in sequence")
  order_row("statements", "count", "... its SQLite statements")
  b:check("an order takes 5 syncs in sequence", own.order.in_sequence < 5.5, ("%.1f"):format(own.order.in_sequence))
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
