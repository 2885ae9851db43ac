-- What actors cost on a real network, in simulated time (system.lua). The figures do not depend on the machine.
local start = require "spec.app.bench.latency.system"

local REQUESTS = {
  { "account", "add" }, { "account", "call" }, { "order", "create" }, { "order", "place" }, { "order", "all" },
}
local COUNTS = { "saves", "records", "commits", "stored_bytes", "frames", "sent_bytes", "operations" }
local CALLERS = 60

local function row(b, what, value, unit)
  b:row { key = "latency " .. what, what = what, nodes = 3, value = value, unit = unit }
end

local function print_costs(b, label, costs)
  local words = { ("%-44s"):format(label) }
  for _, name in ipairs(COUNTS) do
    local format = name:find "bytes" and "%s=%.0f" or "%s=%.1f"
    if costs[name] > 0 then table.insert(words, format:format(name, costs[name])) end
  end
  b.report:print(table.concat(words, " "))
end

local function measure_one_caller(b, storage)
  local system <close> = start(storage, 3)
  for _, request in ipairs(REQUESTS) do
    local ms, costs = system:latency(request)
    row(b, ("%s: %s.%s"):format(storage, request[1], request[2]), ms / 1000, "s")
    print_costs(b, ("  %.1f syncs and %.1f hops in sequence"):format(system:path(request)), costs)
  end
  for _, method in ipairs { "serial", "map", "all" } do
    local ms, costs = system:fan_out(method)
    row(b, ("%s: 20 calls, %s"):format(storage, method), ms / 1000, "s")
    print_costs(b, "", costs)
  end
  system:await_sleep()
  local ms, costs = system:latency { "account", "add" }
  row(b, storage .. ": account.add of a sleeper", ms / 1000, "s")
  print_costs(b, "", costs)
end

local function measure_round_trips(b)
  local system <close> = start("postgres", 3, CALLERS)
  local figures = system:main_round_trips(CALLERS)
  for _, name in ipairs { "write", "sleeper", "creation", "order" } do
    local line = "postgres: %-8s  %4.1f round trips, and %4.1f with %d callers"
    b.report:print(line:format(name, figures[name][1], figures[name][2], CALLERS))
  end
end

local function measure_hot_actor(b, storage)
  for _, method in ipairs { "add", "call", "cast" } do
    local system <close> = start(storage, 3, 10)
    local answered, delivered = system:saturate(method, method == "call" and 2000 or 400)
    row(b, ("%s: one hot actor, %s, answered"):format(storage, method), answered, "/s")
    if method == "cast" then row(b, storage .. ": one hot actor, cast, delivered", delivered, "/s") end
  end
end

-- Orders sleep after 2 s, and their keys of 30 s are gone after a minute.
local function measure_life(b, storage)
  local system <close> = start(storage, 3, 100)
  local function phase(name, work) print_costs(b, ("%s: %s"):format(storage, name), system:count_each(600, work)) end
  local function load(request) return function() system:load(request, 100, 6) end end
  local function sleep(ms) return function() system.cluster:sleep(ms) end end
  phase("a write, 100 callers", load { "account", "add" })
  phase("an order until its reply", load { "order", "place", lifetime = 30 })
  phase("  its sleep", sleep(4000))
  phase("  the removal of receipts", sleep(10000))
  system.cluster:sleep(26000)
  phase("  the expiry of its key", sleep(10000))
  system.cluster:sleep(30000)
  phase("a creation until its reply", load { "order", "create", lifetime = 30 })
end

local function measure_scale(b, storage, nodes)
  local callers = 10 * nodes
  local system <close> = start(storage, nodes, callers)
  for _, request in ipairs { { "account", "call" }, { "order", "place" } } do
    local costs = system:count_each(4 * callers, function()
      system:load(request, callers, 4)
      if request[1] == "order" then system.cluster:sleep(3000) end
    end)
    print_costs(b, ("%s: %s.%s on %d nodes"):format(storage, request[1], request[2], nodes), costs)
  end
end

return function(b)
  local revision = b.report.revision
  assert(not revision or revision ~= os.getenv "AGAINST", "simulated nodes run only this tree")
  measure_round_trips(b)
  for _, storage in ipairs { "directories", "postgres" } do
    measure_one_caller(b, storage)
    measure_hot_actor(b, storage)
    measure_life(b, storage)
    for _, nodes in ipairs(b.full and { 3, 9 } or {}) do measure_scale(b, storage, nodes) end
  end
end
