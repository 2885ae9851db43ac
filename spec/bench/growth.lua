-- How each cost per child grows from N to ten times N children: by default from 100,000 to 1,000,000.
local measure = require "spec.bench.measure"
local membership = require "spec.bench.membership"

local MOST_CHILDREN = 1000000
local LEAST_START = 0.9 -- the rate of starts at the largest size, relative to the rate at a hundredth of that size

-- In the order of the report. Each is per child or per operation, so it stays constant if phub scales linearly.
local COSTS = {
  { key = "start", what = "bulk start", nodes = 1, unit = "/s" },
  { key = "stop", what = "bulk stop", nodes = 1, unit = "/s" },
  { key = "memory", what = "memory of all nodes per child", nodes = 3, unit = "bytes" },
  { key = "get_pid", what = "get_pid of a random id", nodes = 3, unit = "/s" },
  { key = "call", what = "calls of a random local child", nodes = 3, unit = "/s" },
  { key = "list", what = "process_list, children", nodes = 3, unit = "/s" },
  { key = "join", what = "a third node joins, children", nodes = 3, unit = "/s" },
  { key = "kill", what = "kill -9 of one of three, children", nodes = 3, unit = "/s" },
}

local function on_one_node(b, n, times)
  local c = b:cluster(1)
  local rates = b:on(c[1], "bulk.rates", n, times)
  c[1]:kill() -- freeing the memory of a million children takes seconds
  return measure.median(rates.starts), measure.median(rates.stops)
end

local function memory(b, c)
  local sum = 0
  for _, node in ipairs(c) do sum = sum + b:on(node, "memory.used").process end
  return sum
end

local function costs(b, n)
  local cost = {}
  cost.start, cost.stop = on_one_node(b, n, 3)
  local c = b:cluster(3)
  local empty = memory(b, c)
  b:on(c[1], "bulk.fill", n)
  cost.memory = (memory(b, c) - empty) / n
  cost.get_pid, cost.call, cost.list = b:on(c[1], "growth.rates", n, b.seconds)
  local held = membership.placement(b, c, n)
  cost.join = n / membership.join(b, c, held)
  cost.kill = n / membership.kill(b, c, held)
  for _, node in ipairs(c:live()) do node:kill() end -- a graceful stop would move all children
  return cost
end

---@param b bench
return function(b)
  local large = math.min(10 * b.largest, MOST_CHILDREN)
  local few = on_one_node(b, large // 100, 15)
  local before, after = costs(b, large // 10), costs(b, large)
  for _, cost in ipairs(COSTS) do
    b:row { key = "growth_" .. cost.key, what = cost.what, nodes = cost.nodes, n = large, unit = cost.unit,
      value = after[cost.key], limit = { what = ("with %d"):format(large // 10), value = before[cost.key] } }
  end
  b.report:check_ratio(b:row { key = "growth_start_100", what = "bulk start of 100 times as many", nodes = 1, n = large,
    unit = "/s", value = after.start, limit = { what = ("with %d"):format(large // 100), value = few } }, LEAST_START)
end
