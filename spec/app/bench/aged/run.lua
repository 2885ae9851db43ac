-- The phases of one size with one storage, and the clients that call meanwhile.
local eventually = require "spec.support.eventually"
local new_probe = require "spec.app.bench.aged.probe"

local SMALL_ACTORS, SMALL_PAUSE_MS, SHOP_PAUSE_MS = 8, 320, 80
local LIMIT_MS = 600000

local Run = {}
Run.__index = Run

function Run:__close()
  for _, probe in ipairs(self.probes) do probe:close() end
end

function Run:row(name, unit, what, value)
  local key = ("aged_%s_%s"):format(self.storage, name)
  self.bench:row { key = key, nodes = 3, n = self.size.sleepers, unit = unit, what = what, value = value }
end

-- Reports what the action and the background work after it cost.
function Run:phase(name, action)
  local cluster = self.cluster
  cluster:reset_usage()
  local cost = cluster.meter:cost({}, function()
    action()
    cluster:settle()
    return 1
  end)
  self:row(name .. "_time", "s", name .. ": until the nodes are quiet", cost.seconds - cluster.quiet_seconds)
  self:row(name .. "_cpu", "s", "... CPU time of all nodes' main threads", cluster.cpu)
  self:row(name .. "_peak", "bytes", "... peak memory of a node", cluster.peak)
  self:row(name .. "_written", "bytes", "... disk writes", cost.bytes)
end

-- The same while clients call.
function Run:probed_phase(name, action)
  for i, probe in ipairs(self.probes) do probe:start(i * SMALL_PAUSE_MS // SMALL_ACTORS % probe.pause_ms) end
  self:phase(name, action)
  for _, probe in ipairs(self.probes) do probe:stop() end
  local small = { cpu = 0, clock = 0 }
  for _, probe in ipairs(self.probes) do
    eventually(function() return probe.state == "idle" end, LIMIT_MS)
    assert(not probe.failure, probe.failure)
    if probe ~= self.shop then
      small.cpu = math.max(small.cpu, probe.longest.cpu)
      small.clock = math.max(small.clock, probe.longest.clock)
    end
  end
  self:row(name .. "_wait_cpu", "s", "... wait of a small actor, in CPU time", small.cpu)
  self:row(name .. "_wait", "s", "... ... by the clock", small.clock)
  self:row(name .. "_shop_wait_cpu", "s", "... wait of the keys' actor, in CPU time", self.shop.longest.cpu)
  self:row(name .. "_shop_wait", "s", "... ... by the clock", self.shop.longest.clock)
end

return function(b, storage, size, cluster)
  local shop = new_probe(cluster, "shop", SHOP_PAUSE_MS)
  local self = { bench = b, storage = storage, size = size, cluster = cluster, shop = shop, probes = { shop } }
  for i = 1, SMALL_ACTORS do table.insert(self.probes, new_probe(cluster, "small" .. i, SMALL_PAUSE_MS)) end
  return setmetatable(self, Run)
end
