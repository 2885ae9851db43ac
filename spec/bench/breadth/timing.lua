-- Runs one group of the section `breadth` in this OS process, and prints a line of JSON for each measurement.
local json = require "dkjson"
local folders = require "spec.support.folders"
local measure = require "spec.bench.measure"

---@class breadth.group
---@field name string  one word, for BREADTH
---@field counts string  what the size is a number of
---@field size integer  a usual one
---@field run fun(n: integer)
---@field is_plain? boolean  `run` is called by the main chunk, and not in a process
---@field has_database? boolean  `timing.storage` is a URL of PostgreSQL, and the server's CPU time counts too

local MODULES = { "hubs", "clusters", "processes", "libraries", "loops" }
local LEAST_SECONDS = 0.015 -- of a repeated measurement

local timing = {
  --- Lua's own functions, before phub replaces them.
  original = { pcall = pcall, pairs = pairs, next = next, sort = table.sort, random = math.random,
    wrap = coroutine.wrap, resume = coroutine.resume },
  --- Seconds of CPU time. A group may replace it, to count other OS processes.
  clock = os.clock,
}

local function emit(line) io.stdout:write(json.encode(line), "\n") end

--- Prints a cost that the group has measured itself, in seconds for an item.
---@param baseline? string  what has done the work instead of phub
function timing.report(what, seconds, baseline)
  emit { what = what, seconds = math.max(seconds, 1e-12), baseline = baseline }
end

--- The cost of one run of `fn`.
function timing.cost(fn)
  collectgarbage()
  return (measure.by(timing.clock, fn))
end

local function mean_cost(fn)
  fn()
  collectgarbage()
  local runs, began = 0, timing.clock()
  local took
  repeat
    for _ = 0, runs do fn() end
    runs = 2 * runs + 1
    took = timing.clock() - began
  until took > LEAST_SECONDS
  return took / runs
end

--- Times one run of `fn`, which works on so many items.
function timing.once(what, items, fn) timing.report(what, timing.cost(fn) / items) end

--- The same for work that can be repeated.
function timing.often(what, items, fn) timing.report(what, mean_cost(fn) / items) end

--- Times the same work without phub, or without the feature. Only the largest size needs that.
function timing.baseline(what, baseline, items, fn)
  if timing.is_largest then timing.report(what, mean_cost(fn) / items, baseline) end
end

--- `{ make(1), ..., make(n) }`
function timing.list_of(n, make)
  local items = {}
  for i = 1, n do items[i] = make(i) end
  return items
end

--- Writes a file into the run's folder, and returns its path.
function timing.write(name, text)
  folders.write(timing.folder .. "/" .. name, text)
  return timing.folder .. "/" .. name
end

--- Runs a function of baselines.escript, if Erlang is installed.
function timing.erlang(name, n)
  if not timing.is_largest or not os.execute "command -v escript >/dev/null" then return end
  local pipe = assert(io.popen(("escript spec/bench/breadth/baselines.escript %s %d"):format(name, n)))
  for line in pipe:lines() do
    local seconds, what = line:match "^(%S+) (.*)"
    timing.report(what, tonumber(seconds), "Erlang")
  end
  assert(pipe:close())
end

-- A backend that has exited no longer counts, so the groups keep their connections.
local function server_cpu(pid)
  local sum = 0
  for child in folders.read(("/proc/%d/task/%d/children"):format(pid, pid)):gmatch "%d+" do
    local file <close> = io.open(("/proc/%s/schedstat"):format(child))
    sum = sum + (file and file:read "n" or 0)
  end
  return sum / 1e9
end

local function all_groups()
  local modules, groups = {}, {}
  for i, name in ipairs(MODULES) do modules[i] = "spec.bench.breadth." .. name end
  if package.searchpath("spec.app.bench.breadth.modules", package.path) then
    for _, name in ipairs((require "spec.app.bench.breadth.modules")) do
      table.insert(modules, "spec.app.bench.breadth." .. name)
    end
  end
  for _, module in ipairs(modules) do
    for _, group in ipairs((require(module))) do table.insert(groups, group) end
  end
  return groups
end

function timing.list()
  for _, group in ipairs(all_groups()) do
    emit { name = group.name, counts = group.counts, size = group.size, has_database = group.has_database }
  end
end

function timing.run(text)
  local run = json.decode(text)
  timing.folder = run.folder
  timing.is_largest = run.is_largest
  timing.storage = run.url or run.folder .. "/storage"
  if run.server_pid then
    function timing.clock() return os.clock() + server_cpu(run.server_pid) end
  end
  for _, group in ipairs(all_groups()) do
    if group.name == run.name and group.is_plain then group.run(run.n) end
    if group.name == run.name and not group.is_plain then require "phub".run(group.run, run.n) end
  end
  io.stdout:flush()
  os.exit(0) -- a graceful stop would only add to the run's time
end

return timing
