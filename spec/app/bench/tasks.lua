-- Tasks on nodes with directories: their CPU time beside that of an order, their memory, and the time of a cancel.
local folders = require "spec.support.folders"
local new_meter = require "spec.app.bench.meter"

local ITEMS, SLEEPERS, CANCELS = 10000, 10000, 21

local function start(b, size, within)
  local c, pids = b:cluster(0), {}
  for i = 1, size do pids[i] = c:add { hub = false, within = within }.process.pid end
  for _, node in ipairs(c) do b:on(node, "tasks.serve", folders.new(), size) end
  b:on(c[1], "tasks.orders", 500, "first")
  b:on(c[1], "tasks.trivial", 100)
  return c, pids
end

local function measure_costs(b)
  local meter <close> = new_meter()
  local c, pids = start(b, 3, meter.within)
  local function cpu(work, ...)
    local arguments = { ... }
    return meter:cost(pids, function() return b:on(c[1], work, table.unpack(arguments)) end).cpu
  end
  local count = b.full and 5000 or 1000
  local order = { what = "an order", value = cpu("tasks.orders", count, "measured") }
  for _, row in ipairs {
    { key = "task_cpu", what = "CPU time of a trivial task and its starting call", work = "trivial", n = count },
    { key = "task_item_cpu", what = "CPU time of a trivial item of a map", work = "map", n = ITEMS },
  } do
    local value = cpu("tasks." .. row.work, row.n)
    b:row { key = row.key, nodes = 3, n = row.n, unit = "s", what = row.what, value = value, limit = order }
    b:check(row.what .. ": at most that of an order", value <= order.value, ("%.2f times"):format(value / order.value))
  end
  local times = b:on(c[1], "tasks.cancels", CANCELS)
  b:row { key = "task_cancel", nodes = 3, unit = "s", what = "from a cancel until its stream is closed, median",
    value = times[(CANCELS + 1) // 2] }
  b.report:check_latency("the slowest cancel closes its stream", times[CANCELS], 0.1)
  for _, node in ipairs(c) do node:kill() end
end

local function measure_sleepers(b)
  local c = start(b, 1)
  local bytes, lua, seconds = b:on(c[1], "tasks.sleepers", SLEEPERS)
  b:row { key = "task_memory", nodes = 1, n = SLEEPERS, unit = "bytes", what = "memory of a sleeping task",
    value = bytes / SLEEPERS }
  b:row { key = "task_lua_memory", nodes = 1, n = SLEEPERS, unit = "bytes", what = "... of which Lua uses",
    value = lua / SLEEPERS }
  b:row { key = "task_delete", nodes = 1, n = SLEEPERS, unit = "s", value = seconds,
    what = "from their owner's delete until all have ended" }
  b:check("10,000 sleeping tasks cost under 100 MB", bytes < 100e6, ("%.0f MB"):format(bytes / 1e6))
  c[1]:kill()
end

return function(b)
  measure_sleepers(b)
  measure_costs(b)
  folders.remove()
end
