-- What happens to the network, to syncs and to the database.
local availability = require "spec.year.checks.availability"
local isolation = require "spec.year.checks.isolation"
local thresholds = require "spec.year.thresholds"

-- `switch(true)` begins the fault, and `switch(false)` ends it. The fault may keep `node` from committing.
local function inflict(event, fault, node, ms, switch)
  if not event.faults:begin(fault) then event:skip() end
  switch(true)
  isolation.probe(event, node, ms)
  availability.endure(event, ms)
  switch(false)
  event.faults:finish(fault.subject)
end

local function slow_down(event, fault, ms)
  local faults = event.faults
  if not faults:begin(fault) then event:skip() end
  event.site:set_delays(faults:has "latency", faults:has "sync_ms")
  availability.endure(event, ms)
  faults:finish(fault.subject)
  event.site:set_delays(faults:has "latency", faults:has "sync_ms")
end

local FAILING_ROWS = { "account:1", "wallet:1" }

local DATABASE_FAULTS = {
  down = function(cluster, is_on) cluster.database[is_on and "stop" or "start"](cluster.database) end,
  full = function(cluster, is_on) cluster.database:fill(is_on) end,
  erratic = function(cluster, is_on) cluster.database:disturb(is_on and 0.2 or 0) end,
  rows = function(cluster, is_on, condition)
    for _, id in ipairs(FAILING_ROWS) do cluster.database:set_row(id, is_on and condition or "healthy") end
  end,
  unreachable = function(cluster, is_on) cluster.world:database_link(1, not is_on) end,
}

local function database_fault(kind)
  if kind == "unreachable" then return { subject = "database", nodes = { 1 } } end
  if kind == "erratic" then return { subject = "database", is_total = true, is_erratic = true } end
  if kind ~= "rows" then return { subject = "database", is_total = true, is_outage = true } end
  local rows = {}
  for _, id in ipairs(FAILING_ROWS) do rows[id] = true end
  return { subject = "database", rows = rows }
end

---@type year.entry[]
return {
  {
    name = "partitions",
    draw = function(random, settings)
      local nodes = random:sample(settings.nodes, settings.nodes)
      local size = random:between(1, math.max(settings.nodes // 2, 1))
      local bridges = random:one_in(4) and 1 or 0 -- such a node reaches both sides
      return { side = { table.unpack(nodes, 1, size) }, rest = { table.unpack(nodes, size + bridges + 1) },
        ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      if not given.rest[1] then event:skip() end
      local sides = {}
      for _, node in ipairs(given.side) do sides[node] = 1 end
      for _, node in ipairs(given.rest) do sides[node] = 2 end
      inflict(event, { subject = "network", sides = sides }, given.side[1], given.ms, function(is_on)
        event.site.cluster:note(is_on and "the partition begins" or "the partition ends", 0)
        for _, a in ipairs(given.side) do
          for _, b in ipairs(given.rest) do event.site.cluster.world:link(a, b, not is_on) end
        end
      end)
    end,
  },
  {
    name = "slow links",
    rarity = 3,
    draw = function(random, settings)
      return { latency = random:around { 5, 50, 500 }, ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      slow_down(event, { subject = "latency", latency = given.latency, is_erratic = true }, given.ms)
    end,
  },
  {
    name = "slow syncs",
    rarity = 3,
    draw = function(random, settings)
      return { sync_ms = random:around { 20, 100, 500 }, ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      slow_down(event, { subject = "syncs", sync_ms = given.sync_ms, is_erratic = true }, given.ms)
    end,
  },
  {
    name = "a failing database",
    storage = "postgresql",
    draw = function(random, settings)
      local kind = random:pick { "down", "full", "erratic", "rows", "unreachable" }
      local condition = kind == "rows" and random:pick { "locked", "failing", "unsavable", "unreadable" } or nil
      return { kind = kind, condition = condition, ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      inflict(event, database_fault(given.kind), 1, given.ms, function(is_on)
        DATABASE_FAULTS[given.kind](event.site.cluster, is_on, given.condition)
      end)
    end,
  },
}
