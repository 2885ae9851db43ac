-- Keys that last: 100 callers make keyed writes to 200 awake actors, and no key expires. What does a further key cost,
-- and how does the rate compare with that of a fresh cluster? What does a key cost in actors that have too few to seal?
--
-- KEYS=COUNT sets the number of keys.
local measure = require "spec.bench.measure"
local new_meter = require "spec.app.bench.meter"
local new_system = require "spec.app.bench.steady.system"

local ACTORS, CALLERS, STEPS, DAY_SECONDS = 200, 100, 10, 86400
local TURNS, BODY = 5, '{"amount": 1}'

local FEW_KEYS, MOST_UNSEALED_KEYS = 10, 60

local function path_of(actor) return ("/account/wallet%d/add"):format(actor) end

local function request() return path_of(math.random(ACTORS)), BODY end

local function sample(system, number)
  local status, reply = system.nodes[1]:post(path_of(number), BODY, { ["Idempotency-Key"] = "sample " .. number })
  assert(status == 200, status)
  return reply
end

-- The first half fills the caches and the allocators' pools.
local function fill(b, system, name, keys)
  local usages, replies = {}, {}
  for step = 1, STEPS do
    replies[step] = sample(system, step)
    local elapsed, calls = measure.timed(system.callers.run, system.callers, keys // STEPS // CALLERS, request)
    usages[step] = system:usage()
    local primary = system.servers[1] -- whose write-ahead log does not depend on the keys
    if primary then usages[step].disk = tonumber(primary:sql "select pg_database_size(current_database())") end
    b.report:print(("%-12s %9d keys %7.0f/s, nodes %6.1f MB, disk %7.1f MB"):format(name, step * calls, calls / elapsed,
      usages[step].node_memory / 1e6, usages[step].disk / 1e6))
  end
  for step, reply in ipairs(replies) do assert(sample(system, step) == reply, "a key has lost its reply") end
  for figure, what in pairs { node_memory = "memory of all nodes", disk = "size of the storage" } do
    b:row { key = ("keys_%s_%s"):format(name, figure), nodes = 3, n = keys, unit = "bytes",
      value = (usages[STEPS][figure] - usages[STEPS // 2][figure]) / (keys // 2),
      what = ("%s: %s for each further key"):format(name, what) }
  end
end

local function compare_rates(b, aged, fresh, name, keys)
  local function rate_of(system)
    return function()
      local elapsed, latencies = measure.timed(system.callers.run_for, system.callers, b.seconds, request)
      return #latencies / elapsed
    end
  end
  rate_of(fresh)() -- starts the actors
  local aged_rate, fresh_rate = measure.in_turns(TURNS, rate_of(aged), rate_of(fresh))
  b:row { key = ("keys_%s_rate"):format(name), nodes = 3, n = keys, unit = "/s", value = aged_rate,
    what = name .. ": keyed writes", limit = { what = "a fresh cluster", value = fresh_rate } }
end

local function measure_unsealed(b, name, actors)
  local meter <close> = new_meter()
  local system <close> = new_system(name, "write", meter, DAY_SECONDS)
  local calls = 0
  local function next_request()
    calls = calls + 1
    return path_of(calls % actors), BODY
  end
  local function memory_with(keys_of_each)
    system.callers:run((actors * keys_of_each - calls) // CALLERS, next_request)
    return system:usage().node_memory, calls
  end
  local memory_before, calls_before = memory_with(FEW_KEYS)
  local growth = memory_with(MOST_UNSEALED_KEYS) - memory_before
  b:row { key = ("keys_%s_unsealed"):format(name), nodes = 3, n = calls, unit = "bytes",
    value = growth / (calls - calls_before), what = name .. ": memory of all nodes for a key that is not sealed" }
end

return function(b)
  local keys = math.tointeger(tonumber(os.getenv "KEYS" or b.full and 2000000 or 20000))
  assert(keys and keys >= STEPS * CALLERS, "KEYS is a number of at least 1000")
  for _, name in ipairs { "directories", "postgres" } do
    measure_unsealed(b, name, b.full and 2000 or CALLERS)
    local meter <close> = new_meter()
    local aged <close> = new_system(name, "write", meter, DAY_SECONDS)
    fill(b, aged, name, keys)
    local fresh <close> = new_system(name, "write", meter, DAY_SECONDS)
    compare_rates(b, aged, fresh, name, keys)
  end
end
