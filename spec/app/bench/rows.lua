-- Rows on three nodes of `phub serve` with directories: an append to a large and to a small collection, the wake-up of
-- an actor with 10,000 rows, and the memory of sleepers with and without rows.
local uv = require "luv"
local gateway = require "spec.app.support.gateway"
local new_callers = require "spec.app.bench.callers"
local new_meter = require "spec.app.bench.meter"

local BYTES, SLEEP_MS, CALLERS = 100, 1000, 50

local function fill(name, count) return ('{"name": "%s", "count": %d, "bytes": %d}'):format(name, count, BYTES) end

local function start(meter)
  local within = { "env", "SHELF_SLEEP_AFTER=" .. SLEEP_MS, table.unpack(meter.within) }
  local nodes, pids = gateway.cluster("spec/app/support/shelves.lua", { "--heartbeat-timeout", "20000" }, nil,
    within), {}
  for i, node in ipairs(nodes) do pids[i] = node.process.pid end
  return nodes, pids
end

-- The collection is full, so each append also drops a row.
local function append_cost(meter, nodes, pids, name, rows, appends)
  local caller <close> = new_callers(nodes, 1)
  local function request(count) return function() return ("/shelf/%s/fill"):format(name), fill(name, count) end end
  caller:run(math.max(rows // 5000, 1), request(math.min(rows, 5000)))
  caller:run(50, request(1))
  return meter:cost(pids, function() return caller:run(appends, request(1)) end)
end

local function wake_seconds(nodes)
  local times = {}
  nodes[1]:post("/shelf/woken/fill", fill("items", 10000))
  for i = 1, 3 do
    uv.sleep(3 * SLEEP_MS)
    local began = uv.hrtime()
    assert(select(2, nodes[1]:post("/shelf/woken/newest", { name = "items" })) == 10000)
    times[i] = (uv.hrtime() - began) / 1e9
  end
  table.sort(times)
  return times[2]
end

local function resident(pids)
  local bytes = 0
  for _, pid in ipairs(pids) do
    local status <close> = assert(io.open(("/proc/%d/status"):format(pid)))
    bytes = bytes + 1024 * tonumber(status:read "a":match "RssAnon:%s*(%d+)")
  end
  return bytes
end

-- After a restart, since a process keeps much of the memory that it has freed.
local function sleeper_bytes(meter, sleepers, rows)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local nodes, pids = start(meter)
  local empty, number = resident(pids), 0
  local callers <close> = new_callers(nodes, CALLERS)
  callers:run(sleepers // CALLERS, function()
    number = number + 1
    return ("/shelf/%d/fill"):format(number), fill("items", rows)
  end)
  uv.sleep(3 * SLEEP_MS)
  for _, node in ipairs(nodes) do node.process:kill() end
  for i, node in ipairs(nodes) do -- together, or the first two would copy the sleepers of the third
    node.process = gateway.phub(node.args, { env = { PHUB_GATEWAY_SECRET = node.secret }, within = node.within })
    pids[i] = node.process.pid
  end
  for _, node in ipairs(nodes) do node.process:expect("^Serving", gateway.MS) end
  for _, node in ipairs(nodes) do node:await_ready() end
  uv.sleep(3 * SLEEP_MS)
  return (resident(pids) - empty) / sleepers
end

local function awake_costs(meter, appends)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local nodes, pids = start(meter)
  return append_cost(meter, nodes, pids, "short", 10, appends), append_cost(meter, nodes, pids, "log", 100000, appends),
    wake_seconds(nodes)
end

return function(b)
  local meter <close> = new_meter()
  local small, large, wake = awake_costs(meter, b.full and 5000 or 500)
  for field, unit in pairs { cpu = "s", bytes = "bytes" } do
    b:row { key = "rows_append_" .. field, nodes = 3, unit = unit, value = large[field],
      what = (field == "cpu" and "CPU time" or "disk writes") .. " of an append to 100,000 rows",
      limit = { what = "of one to 10 rows", value = small[field] } }
    b:check(("an append to 100,000 rows takes at most 1.5 times the %s of one to 10"):format(field),
      large[field] <= 1.5 * small[field], ("%.2f times"):format(large[field] / small[field]))
  end
  b:row { key = "rows_wake", nodes = 3, unit = "s", what = "a call that wakes 10,000 rows and lists one", value = wake }
  local sleepers = b.full and 10000 or 1000
  b:row { key = "rows_sleeper", nodes = 3, unit = "bytes", what = "memory of a sleeper with 100 rows, on all nodes",
    value = sleeper_bytes(meter, sleepers, 100),
    limit = { what = "without rows", value = sleeper_bytes(meter, sleepers, 0) } }
end
