-- The steady state: 100 callers make keyed writes or orders for several lifetimes of their keys, while keys expire and
-- finished orders fall asleep. phub with each storage and plain PostgreSQL take turns. Sparse writes go to random
-- ones of 100,000 accounts, which mostly sleep. Each round ends with a check of all balances.
--
-- STEADY=SECONDS,LIFETIMES,ROUNDS sets the lifetime of a key, the length of a round, and the number of rounds.
local measure = require "spec.bench.measure"
local new_meter = require "spec.app.bench.meter"
local new_system = require "spec.app.bench.steady.system"

local SYSTEMS = { "directories", "postgres", "plain" }
local WARM_UP = 2 -- lifetimes, which the summary leaves out: the first keys expire in them
local SPARSE_ACCOUNTS = 100000
local MOST_EXTRA_LIFETIMES = 60
local FIGURES = {
  { name = "rate", unit = "/s", what = "per second", heading = "rate/s", scale = 1 },
  { name = "p99", unit = "s", what = "99th percentile", heading = "p99 ms", scale = 1e3 },
  { name = "cpu", unit = "s", what = "CPU time", heading = "CPU us", scale = 1e6 },
  { name = "client_cpu", unit = "s", what = "client's CPU time", heading = "client us", scale = 1e6 },
  { name = "syncs", unit = "count", what = "syncs", heading = "syncs/100", scale = 100 },
  { name = "bytes", unit = "bytes", what = "disk writes", heading = "written KB", scale = 1e-3 },
  { name = "memory", unit = "bytes", what = "memory", heading = "memory MB", scale = 1e-6 },
  { name = "disk", unit = "bytes", what = "disk space", heading = "disk MB", scale = 1e-6 },
}

local function read_plan(b)
  local text = os.getenv "STEADY" or b.full and "4,6,2" or "1,3,1"
  local seconds, lifetimes, rounds = text:match "^([1-9]%d*),(%d+),([1-9]%d*)$"
  assert(seconds and tonumber(lifetimes) > WARM_UP, "STEADY is SECONDS,LIFETIMES,ROUNDS, with at least 3 lifetimes")
  return { seconds = tonumber(seconds), lifetimes = tonumber(lifetimes), rounds = tonumber(rounds) }
end

local function print_line(b, label, cell_of)
  local line = ("%-36s"):format(label)
  for _, figure in ipairs(FIGURES) do line = line .. ("%12s"):format(cell_of(figure)) end
  b.report:print(line)
end

local function print_figures(b, label, value_of)
  print_line(b, label, function(figure) return ("%.1f"):format(value_of(figure.name) * figure.scale) end)
end

-- The callers pause while the usage is read. What the servers do meanwhile counts too.
local function run_lifetime(system, meter, seconds, cpu_before)
  local latencies, elapsed, client_cpu, usage
  local sample = meter:cost({}, function()
    client_cpu, elapsed, latencies = measure.by(measure.cpu, measure.timed, system.run_for, system, seconds)
    usage = system:usage()
    return #latencies
  end)
  sample.rate = #latencies / elapsed
  sample.p99 = measure.percentile(latencies, 0.99)
  sample.cpu = (usage.cpu - cpu_before) / #latencies
  sample.client_cpu = client_cpu / #latencies
  sample.memory = usage.memory
  sample.disk = usage.disk
  return sample, usage.cpu
end

-- A key outlasts its lifetime by a few seconds, so the load of a short round goes on until one has expired.
local function check_expiry(b, plan, system, label)
  local extra, has_expired = 0, system.has_expired_keys()
  b:check(label .. ": keys expire within the round", has_expired, has_expired and "they do" or "the first key is left")
  while not has_expired do
    assert(extra < MOST_EXTRA_LIFETIMES, label .. ": keys do not expire under load")
    system:run_for(plan.seconds)
    extra, has_expired = extra + 1, system.has_expired_keys()
  end
end

local function run_round(b, plan, name, work, samples)
  local meter <close> = new_meter()
  local system <close> = new_system(name, work, meter, plan.seconds, b:at_most(SPARSE_ACCOUNTS))
  local cpu = system:usage().cpu
  for lifetime = 1, plan.lifetimes do
    local sample
    sample, cpu = run_lifetime(system, meter, plan.seconds, cpu)
    print_figures(b, ("%s, %s, after %d s"):format(work, name, lifetime * plan.seconds),
      function(figure) return sample[figure] end)
    if lifetime > WARM_UP then table.insert(samples, sample) end
  end
  check_expiry(b, plan, system, work .. ", " .. name)
  system.check_balances()
end

local function column(samples, figure)
  local values = {}
  for i, sample in ipairs(samples) do values[i] = sample[figure] end
  return values
end

local function print_range(b, label, samples)
  print_figures(b, label .. ", lowest", function(figure) return measure.percentile(column(samples, figure), 0) end)
  print_figures(b, label .. ", highest", function(figure) return measure.percentile(column(samples, figure), 1) end)
end

local function add_rows(b, work, name, samples)
  for _, figure in ipairs(FIGURES) do
    local runs = column(samples[name], figure.name)
    local row = b:row { key = ("steady_%s_%s_%s"):format(work, name, figure.name), nodes = 3, unit = figure.unit,
      what = ("%s, %s: %s"):format(work, name, figure.what), value = measure.median(runs), runs = runs,
      limit = { what = "plain PostgreSQL", value = measure.median(column(samples.plain, figure.name)) } }
    if figure.name == "cpu" then b.report:check_ratio(row, 1) end
    if row.key == "steady_order_directories_bytes" then
      b:check("an order writes at most 30 KB", row.value <= 30000, ("%.0f KB"):format(row.value / 1000))
    end
  end
end

return function(b)
  local plan = read_plan(b)
  for _, work in ipairs { "write", "order", "sparse" } do
    local samples = { directories = {}, postgres = {}, plain = {} }
    print_line(b, "", function(figure) return figure.heading end)
    for _ = 1, work == "sparse" and 1 or plan.rounds do -- creating the accounts takes minutes
      for _, name in ipairs(SYSTEMS) do run_round(b, plan, name, work, samples[name]) end
    end
    for _, name in ipairs(SYSTEMS) do print_range(b, work .. ", " .. name, samples[name]) end
    add_rows(b, work, "directories", samples)
    add_rows(b, work, "postgres", samples)
  end
end
