-- The CPU time of everyday requests, such as a page of rows or a state of some kilobytes, beside PostgreSQL. The systems
-- take turns with the same operations, and each reply is checked.
local measure = require "spec.bench.measure"
local systems = require "spec.bench.everyday.systems"
local workloads = require "spec.bench.everyday.workloads"

local ROUNDS = 3 -- after one that warms up
local SHORT_SHARE = 4 -- a short run makes a quarter of the operations

local function load_data(system, data)
  system:perform(#data, function(number) return data[number] end)
  if system.analyze then system.analyze() end
end

local function run_round(system, workload, count, round)
  math.randomseed(round)
  return system:perform(count, function() return workload.next(system.memory) end)
end

return function(b)
  local phub <close> = systems.phub()
  local postgres <close> = systems.postgres()
  local is_loaded = {}
  for _, workload in ipairs(workloads.ALL) do
    if not is_loaded[workload.data] then
      load_data(phub, workload.data)
      load_data(postgres, workload.data)
      is_loaded[workload.data] = true
    end
    local count = b.full and workload.count or workload.count // SHORT_SHARE
    local own, theirs = {}, {}
    run_round(phub, workload, count, 0)
    run_round(postgres, workload, count, 0)
    for round = 1, ROUNDS do
      own[round] = run_round(phub, workload, count, round)
      theirs[round] = run_round(postgres, workload, count, round)
    end
    b:row { key = "everyday_" .. workload.name:gsub("-", "_"), what = workload.name .. ": CPU time",
      nodes = 3, unit = "s", value = measure.median(own), runs = own,
      limit = { what = "PostgreSQL", value = measure.median(theirs) } }
  end
  math.randomseed() -- other sections draw idempotency keys
end
