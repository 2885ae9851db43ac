-- The CPU time of everyday requests, such as a page of rows or a state of some kilobytes, beside PostgreSQL. The systems
-- take turns with the same operations, and each reply is checked.
--
-- EVERYDAY lists some of the workloads. With EVERYDAY_STORAGE=postgres, phub uses that instead of directories.
local measure = require "spec.bench.measure"
local systems = require "spec.app.bench.everyday.systems"
local workloads = require "spec.app.bench.everyday.workloads"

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

local function chosen_workloads()
  local names = os.getenv "EVERYDAY"
  if not names then return workloads.ALL end
  local by_name, chosen = {}, {}
  for _, workload in ipairs(workloads.ALL) do by_name[workload.name] = workload end
  for name in names:gmatch "%S+" do table.insert(chosen, (assert(by_name[name], "EVERYDAY: no workload " .. name))) end
  return chosen
end

return function(b)
  local chosen = chosen_workloads()
  local storage = os.getenv "EVERYDAY_STORAGE" or "directories"
  assert(storage == "directories" or storage == "postgres", "EVERYDAY_STORAGE: directories or postgres expected")
  local phub <close> = systems.phub(storage)
  local postgres <close> = systems.postgres()
  local is_loaded = {}
  for _, workload in ipairs(chosen) do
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
