-- What happens to the network, to syncs and to the database.
local availability = require "spec.app.year.checks.availability"
local isolation = require "spec.app.year.checks.isolation"
local thresholds = require "spec.app.year.thresholds"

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

local function set_links(event, node, is_up)
  event.site.cluster:note(is_up and "its link is up" or "its link is down", node)
  for other = 1, event.settings.nodes do
    if other ~= node then event.site:cut_link(node, other, not is_up) end
  end
end

local function keeps_losing() return require "phub.core".hub_stats "actors".keeps_losing end

-- The promise treats the node as cut off throughout.
local function flap(event, given)
  local faults = event.faults
  local was_undisturbed = event:is_undisturbed()
  if not faults:begin { subject = "link", flapping = given.node, is_erratic = true } then event:skip() end
  local began = faults.changed_at
  isolation.probe(event, given.node, given.down_ms)
  for _ = 1, given.flaps do
    set_links(event, given.node, false)
    event:sleep(given.down_ms)
    set_links(event, given.node, true)
    event:sleep(given.up_ms)
  end
  local timeout = event.settings.heartbeat_timeout
  local has_dropped_out = given.flaps >= 3 and given.down_ms > 1.5 * timeout and given.up_ms > 6000
  local is_frequent = given.down_ms + given.up_ms < 50000
  local is_only_fault = was_undisturbed and faults.changed_at <= began -- another one may have stopped the node
  if is_only_fault and has_dropped_out and is_frequent and event.settings.nodes >= 3 then
    local reason = event:request(given.node, keeps_losing)
    event:check(reason or faults.changed_at > began, "a node that keeps dropping out takes children")
  end
  faults:finish "link"
end

local QUEUE_BYTES = 128 << 10 -- that a message may wait behind on a narrow link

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
          for _, b in ipairs(given.rest) do event.site:cut_link(a, b, is_on) end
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
    name = "flapping links",
    rarity = 3,
    draw = function(random, settings)
      local timeout = settings.heartbeat_timeout
      local flaps = random:between(2, 6)
      local down_ms, up_ms = random:around { timeout // 2, 2 * timeout }, random:around { 1000, 8000 }
      return { node = random:between(1, settings.nodes), flaps = flaps, down_ms = down_ms, up_ms = up_ms,
        ms = flaps * (down_ms + up_ms) }
    end,
    run = flap,
  },
  {
    name = "narrow links",
    rarity = 3,
    draw = function(random, settings)
      return { node = random:between(1, settings.nodes), ns_per_byte = random:around { 80, 800, 4000 },
        ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      local faults, world = event.faults, event.site.cluster.world
      local queue_ms = math.ceil(QUEUE_BYTES * given.ns_per_byte / 1e6)
      if not faults:begin { subject = "bandwidth", queue_ms = queue_ms, is_erratic = true } then event:skip() end
      event.site.cluster:note("its links are narrow", given.node)
      world:throttle(given.ns_per_byte, given.node)
      availability.endure(event, given.ms)
      world:throttle(0, given.node)
      faults:finish "bandwidth"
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
