-- The longest wait for a write when one of five nodes fails or restarts: phub in three set-ups, and etcd if it is
-- installed. Each fault gets a new cluster, whose nodes have a network namespace each.
local folders = require "spec.support.folders"
local network = require "spec.support.network"
local servers = require "spec.support.servers"
local tally = require "spec.support.tally"
local etcd = require "spec.app.bench.etcd"

local NODES, CHILDREN, PAUSE_MS, LIMIT_MS = 5, 50, 50, 120000
local OUTSIDE = NODES + 1 -- the host of the database, and of etcd's client
local HUB = [[{ hub_id = "h", storage = %q, partition_tolerance_strategy = %s }]]
local QUORUM = "phub.strategy.partition_tolerance.static_quorum { quorum_size = 3, startup_confirm = true, %s }"

local RECOMMENDED = { name = "recommended", timeout = 2000, strategy = QUORUM:format "leases = false" }
local SETUPS = {
  { name = "defaults", timeout = 8000, strategy = QUORUM:format "" },
  RECOMMENDED,
  { name = "PostgreSQL", timeout = 2000, has_database = true },
}

---@class bench.victim
---@field host integer
---@field process table  of spec.support.os_process
---@field restart fun()  stops the node gracefully, and returns when it is back

-- `most`: the target with the recommended settings, in seconds.
local FAULTS = {
  { name = "kill", most = 0.2, inject = function(victim) victim.process:kill() end },
  { name = "pause", most = 2.5, inject = function(victim) victim.process:signal "stop" end },
  { name = "silence", most = 2.5, inject = function(victim, net) net:isolate(victim.host) end },
  { name = "restart", inject = function(victim) victim.restart() end },
}

local function phub_waits(b, net, setup, fault, url)
  local c, options = b:cluster(0), {}
  for i = 1, NODES do
    options[i] = net:host(i, { 1 }, ("name = 'n%d@bench', heartbeat_timeout = %d"):format(i, setup.timeout))
    options[i].hub = HUB:format(url or folders.new(), setup.strategy)
    options[i].env.SPEC_POLL_MS = "20"
    c:add(options[i])
  end
  tally.hubs(c, LIMIT_MS)
  c[1]:eval_within(LIMIT_MS, [[ require "spec.app.support.writers".start(...) ]], CHILDREN, PAUSE_MS)
  fault.inject({ host = NODES, process = c[NODES].process, restart = function()
    c[NODES]:stop(LIMIT_MS)
    c:add(options[NODES])
    tally.hubs(c, LIMIT_MS)
  end }, net)
  local waits = c[1]:eval_within(LIMIT_MS, [[ return require "spec.app.support.writers".finish(...) ]],
    ("n%d@bench"):format(NODES))
  for _, node in ipairs(c) do node:kill() end
  net:heal()
  return waits
end

local function report(b, setup, fault, waits, etcd_seconds)
  local key, what = ("failover_%s_%s"):format(setup.name, fault.name), ("%s, %s"):format(fault.name, setup.name)
  local limit = etcd_seconds and { what = "etcd, its leader", value = etcd_seconds }
  local affected = b:row { key = key, nodes = NODES, n = CHILDREN, unit = "s", value = waits.affected / 1000,
    what = what .. ": its and new children", limit = limit }
  local others = b:row { key = key .. "_others", nodes = NODES, n = CHILDREN, unit = "s", value = waits.others / 1000,
    what = "... other children" }
  if setup ~= RECOMMENDED then return end
  b:check(what .. ": no call fails", #waits.errors == 0, waits.errors[1] or "none")
  if not fault.most then return end
  b.report:check_latency(what, affected.value, fault.most)
  b.report:check_latency(what .. ", other children", others.value, math.min(fault.most, 1))
end

return function(b)
  local missing = network.missing()
  if missing then return b.report:print("skipped: " .. missing) end
  local net = network.open(OUTSIDE)
  local database = b.full and servers.postgres { host = net:address(OUTSIDE):match "[^:]+",
    within = net:host(OUTSIDE).within, settings = { fsync = "on" } }
  for _, fault in ipairs(FAULTS) do
    local etcd_seconds = b.full and etcd.is_installed() and etcd.longest_wait(net, NODES, fault.inject) or nil
    for _, setup in ipairs(b.full and SETUPS or { RECOMMENDED }) do
      local url = setup.has_database and database:create("after_" .. fault.name)
      report(b, setup, fault, phub_waits(b, net, setup, fault, url), etcd_seconds)
    end
  end
  if database then database:stop() end
  net:close()
end
