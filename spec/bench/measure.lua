-- Clocks and the few statistics that the benches share, in the driver and in its nodes.
local uv = require "luv"

local measure = {}

--- Seconds of the machine's monotonic clock: the same in every process.
function measure.now()
  return uv.hrtime() / 1e9
end

--- Seconds that this process has computed: a clock for what waits for nothing, so that the time
--- that other programs take of the machine does not count.
measure.cpu = os.clock

--- Seconds that another process has computed, in all its threads.
---@param pid integer
function measure.cpu_of(pid)
  local sum = 0
  local scan = assert(uv.fs_scandir(("/proc/%d/task"):format(pid)))
  for task in function() return (uv.fs_scandir_next(scan)) end do
    local file <close> = io.open(("/proc/%d/task/%s/schedstat"):format(pid, task))
    sum = sum + (file and tonumber(file:read("a"):match "^%d+") or 0)
  end
  return sum / 1e9
end

--- Seconds that fn takes by a clock, and what it returns.
function measure.by(clock, fn, ...)
  local start = clock()
  local result = table.pack(fn(...))
  return clock() - start, table.unpack(result, 1, result.n)
end

function measure.timed(fn, ...)
  return measure.by(measure.now, fn, ...)
end

--- How many a second: batch() does n of them, again and again for so many seconds.
---@param clock? fun(): number  default measure.now
function measure.rate(seconds, n, batch, clock)
  clock = clock or measure.now
  local count, start = 0, clock()
  local past
  repeat
    batch()
    count = count + n
    past = clock() - start
  until past >= seconds
  return count / past
end

--- The value below which a share of the list lies.
function measure.percentile(list, share)
  local sorted = table.move(list, 1, #list, 1, {})
  table.sort(sorted)
  return sorted[math.max(1, math.ceil(share * #sorted))]
end

function measure.median(list)
  return measure.percentile(list, 0.5)
end

--- Runs each function `turns` times, alternating, so that a change of the machine's speed affects all of them alike.
--- Returns the median of each function's results.
---@param turns integer
---@param ... fun(): number
---@return number ...
function measure.in_turns(turns, ...)
  local functions, results = { ... }, {}
  for turn = 1, turns do
    for i, fn in ipairs(functions) do
      results[i] = results[i] or {}
      results[i][turn] = fn()
    end
  end
  for i, list in ipairs(results) do results[i] = measure.median(list) end
  return table.unpack(results)
end

--- What is told of many samples: `{ median=, p99=, max=, count= }`.
function measure.summary(list)
  return {
    median = measure.median(list), p99 = measure.percentile(list, 0.99),
    max = measure.percentile(list, 1), count = #list,
  }
end

return measure
