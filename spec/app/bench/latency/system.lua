-- A simulated cluster with 1 ms between nodes and to the database, and 2 ms for a sync. Its seed is fixed.
local testing = require "phub.testing"

local CLIENTS = "spec.app.bench.latency.clients"
local DELAYS = { network = 1, sync = 2 }
local STORAGES = { postgres = "postgresql://simulated/db" }
local REST_MS = 12000 -- until receipts are removed
local ASLEEP_MS = 3700000 -- an account sleeps after an hour
local INSTANT_MS = 0.001
local SAMPLES = 30
local ROUND_TRIP_MS = 10
-- A commit takes a second round trip, to the standby.
local DISTANT = { network = ROUND_TRIP_MS / 2, sync = ROUND_TRIP_MS }

local System = {}
System.__index = System

function System:__close() self.cluster:close() end

function System:rest() self.cluster:sleep(REST_MS) end

function System:await_sleep() self.cluster:sleep(ASLEEP_MS) end

function System:sum(name)
  local total = 0
  for _, node in ipairs(self.cluster) do
    total = total + node:run(function() return require(CLIENTS).counts()[name] end)
  end
  return total
end

function System:begin_load(request, callers, times)
  local nodes = #self.cluster
  for number, node in ipairs(self.cluster) do
    node:run(function()
      for caller = number, callers, nodes do require(CLIENTS).start(request, caller, times) end
    end)
  end
end

function System:load(request, callers, times)
  self:begin_load(request, callers, times)
  for _ = 1, 2000 do
    self.cluster:sleep(100)
    if self:sum "running" == 0 then return end
  end
  error "the load does not end"
end

function System:balance(name)
  return self.cluster[1]:run(function() return require "phub.actor" "account"(name):get() end)
end

--- The commits, frames, bytes, saves, records and ms of work().
function System:count(work)
  local world = self.cluster.world
  local before, began = world:costs(), self.cluster:now()
  world:trace()
  work()
  local costs = { saves = 0, records = 0, ms = self.cluster:now() - began }
  for name, value in pairs(world:costs()) do costs[name] = value - before[name] end
  for _, event in ipairs(world:trace()) do
    if event[2] == "write" then costs.saves = costs.saves + 1 end
    if event[2] == "record" then costs.records = costs.records + 1 end
  end
  return costs
end

--- The same for each of so many operations, less what the idle cluster does in that time.
function System:count_each(operations, work)
  local costs, each = self:count(work), {}
  for name, value in pairs(costs) do
    each[name] = math.max(value - self.idle[name] * costs.ms / self.idle.ms, 0) / operations
  end
  return each
end

function System:time(request, caller)
  local node = self.cluster[caller % #self.cluster + 1]
  return node:run(function() return require(CLIENTS).time(request, caller) end)
end

--- The mean ms of a request from one caller at a time, and its costs.
function System:latency(request, delays)
  self.cluster:set_delays(delays or DELAYS)
  self:rest()
  local total = 0
  local costs = self:count_each(SAMPLES, function()
    for caller = 1, SAMPLES do
      total = total + self:time(request, caller)
      self.cluster:sleep(15)
    end
  end)
  self.cluster:set_delays(DELAYS)
  return total / SAMPLES, costs
end

--- The syncs and the hops that a request makes in sequence. Each is measured while the other takes no time.
function System:path(request)
  local base = self:latency(request, { network = INSTANT_MS, sync = INSTANT_MS })
  local with_syncs = self:latency(request, { network = INSTANT_MS, sync = 4 })
  local with_hops = self:latency(request, { network = 1, sync = INSTANT_MS })
  return (with_syncs - base) / 4, with_hops - base
end

--- The mean round trips of a request with a distant database. One caller at a time, or so many at once.
function System:round_trips(request, callers)
  if not callers then return self:latency(request, DISTANT) / ROUND_TRIP_MS end
  self.cluster:set_delays(DISTANT)
  self:rest()
  local before = self:sum "waited_ms"
  self:load(request, callers, 1)
  self.cluster:set_delays(DELAYS)
  return (self:sum "waited_ms" - before) / callers / ROUND_TRIP_MS
end

--- The ms until an account has the answers of 20 others, and the costs.
function System:fan_out(method)
  self:rest()
  local before, ms = self:balance(2), nil
  local costs = self:count_each(1, function()
    local began = self.cluster:now()
    ms = self:time({ "account", method, name = 2, to = 10 }, 1)
    while method == "map" and self:balance(2) == before do
      ms = self.cluster:now() - began
      assert(ms < 10000, "the task does not end")
    end
    self.cluster:sleep(500)
  end)
  return ms, costs
end

--- The requests of 100 callers that one account answers in a second, and those that reach an account on another node.
--- The load goes on until the system is closed.
function System:saturate(method, ms)
  local cluster = self.cluster
  local target = cluster[1]:run(function()
    local function node_of(name)
      require "phub.actor" "account"(name):get() -- wakes it
      return require "phub".get_pid("actors", "account:" .. name).node
    end
    for name = 3, 21 do
      if node_of(name) ~= node_of(2) then return name end
    end
  end)
  self:begin_load({ "account", method, name = 2, to = target }, 100, math.huge)
  cluster:sleep(80)
  local delivered, answered, began = self:balance(target), self:sum "answered", cluster:now()
  cluster:sleep(ms)
  delivered = self:balance(target) - delivered
  answered = self:sum "answered" - answered
  local seconds = (cluster:now() - began) / 1000
  return answered / seconds, delivered / seconds
end

--- The round trips of the main requests with PostgreSQL, by name. Each figure is a pair: one caller, and `callers`.
function System:main_round_trips(callers)
  local function measure(request, prepare)
    local pair = {}
    for i, count in ipairs { false, callers } do
      if prepare then prepare() end
      pair[i] = self:round_trips(request, count)
    end
    return pair
  end
  local figures = {}
  figures.write = measure { "account", "add" }
  figures.creation = measure { "order", "create" }
  figures.order = measure { "order", "place" }
  figures.sleeper = measure({ "account", "add" }, function() self:await_sleep() end)
  return figures
end

--- Starts a system in which the accounts of so many callers are awake.
---@param storage "directories"|"postgres"
return function(storage, nodes, callers)
  local cluster = testing.cluster { nodes = nodes, seed = 1, delays = DELAYS,
    actors = { "spec/app/bench/latency/app.lua", storage = STORAGES[storage] } }
  local self = setmetatable({ cluster = cluster }, System)
  for _, node in ipairs(cluster) do node:run(function() require "phub.core".trace_saves() end) end
  self:load({ "account", "call" }, callers or SAMPLES, 1)
  self:rest()
  self.idle = self:count(function() cluster:sleep(4000) end)
  return self
end
