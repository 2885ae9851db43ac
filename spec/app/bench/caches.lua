-- What standing caches cost and save, on three nodes with directories. Callers on an actor's node make keyed calls with
-- large replies. That node is then killed, and the next write is timed. A second cluster does the same without caches.
local eventually = require "spec.support.eventually"
local new_cluster = require "spec.app.bench.aged.cluster"
local new_meter = require "spec.app.bench.meter"
local new_probe = require "spec.app.bench.aged.probe"

local CALLERS = 50
local LIMIT_MS = 600000
local REPLIES = { -- even the short run exceeds the threshold of 4 MiB
  { size = "8 KB", job = "fill_large_reports", full = 34000, short = 680 },
  { size = "1 KB", job = "fill_small_reports", full = 30000, short = 600 },
}

-- Returns the seconds of one write, with its repetitions.
local function time_write(probe)
  probe:start(0)
  probe:stop()
  eventually(function() return probe.state == "idle" end, LIMIT_MS)
  assert(not probe.failure, probe.failure)
  return probe.longest.clock
end

-- Returns the CPU seconds of all nodes, with the background work that follows.
local function store_replies(cluster, job, count)
  local pids = {}
  for i, node in ipairs(cluster.nodes) do pids[i] = node.process.pid end
  local cost = cluster.meter:cost(pids, function()
    cluster:run_job(job, count, CALLERS)
    cluster:settle()
    return 1
  end)
  return cost.cpu
end

local function measure_cluster(b, meter, variant)
  local function row(name, what, count, seconds)
    b:row { key = ("caches_%s_%s"):format(variant, name), what = ("%s caches: %s"):format(variant, what), nodes = 3,
      n = count, unit = "s", value = seconds }
  end
  local cluster <close> = new_cluster("directories", meter, b.seconds)
  if variant == "without" then
    for _, node in ipairs(cluster.nodes) do
      cluster.entry = node
      cluster:run_job("disable_caches", 1, 1)
    end
  end
  local probe <close> = new_probe(cluster, "shop", 0)
  time_write(probe)
  local owner = cluster:named(probe.node)
  cluster.entry = owner
  for _, replies in ipairs(REPLIES) do
    local count = b.full and replies.full or replies.short
    row(replies.job, "CPU time, replies of " .. replies.size, count, store_replies(cluster, replies.job, count))
  end
  cluster:stop(owner, "kill")
  row("wait", "a write after a crash", nil, time_write(probe))
end

return function(b)
  local meter <close> = new_meter()
  measure_cluster(b, meter, "with")
  measure_cluster(b, meter, "without")
end
