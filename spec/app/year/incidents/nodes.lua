-- What happens to processes and hosts.
local availability = require "spec.app.year.checks.availability"
local clocks = require "spec.app.year.incidents.clocks"
local restarts = require "spec.app.year.incidents.restarts"
local thresholds = require "spec.app.year.thresholds"

local MINUTE, HOUR, DAY = 60000, 3600000, 86400000

local function draw_nodes(how)
  return function(random, settings)
    local count = random:one_in(3) and random:between(1, settings.nodes) or 1
    return { nodes = random:sample(count, settings.nodes), how = how, ms = thresholds.fault(random, settings) }
  end
end

-- A day beside running nodes would cost as much as twenty lives, so the other nodes are paused for these days.
local function pass_days(event, days)
  local others = event.site:running()
  if #others < event.settings.nodes - 1 then return end
  for _, node in ipairs(others) do assert(restarts.take_down(event, node, "pause")) end
  event:sleep(days * DAY)
  for _, node in ipairs(others) do restarts.bring_back(event, node) end
  availability.endure(event, MINUTE)
end

-- The last node returns `straggle` ms after the others.
local function interrupt(event, given)
  local down = {}
  event:in_parallel(#given.nodes, function(i)
    if restarts.take_down(event, given.nodes[i], given.how) then table.insert(down, given.nodes[i]) end
  end)
  if not down[1] then event:skip() end
  availability.endure(event, given.ms)
  if given.days then pass_days(event, given.days) end
  event:in_parallel(#down, function(i)
    if i == #down and given.straggle then availability.endure(event, given.straggle) end
    restarts.bring_back(event, down[i])
  end)
end

---@type year.entry[]
return {
  { name = "crashes", draw = draw_nodes "crash", run = interrupt, takes_nodes = true },
  { name = "stops", draw = draw_nodes "stop", run = interrupt, takes_nodes = true, rarity = 3 },
  { name = "pauses", draw = draw_nodes "pause", run = interrupt, takes_nodes = true },
  {
    name = "outages",
    takes_nodes = true,
    draw = function(random, settings)
      return { nodes = random:sample(settings.nodes, settings.nodes), how = random:pick { "crash", "crash", "stop" },
        ms = thresholds.fault(random, settings), straggle = thresholds.fault(random, settings) }
    end,
    run = interrupt,
  },
  {
    name = "long outages",
    rarity = 4,
    is_exclusive = true, -- no node may return early
    draw = function(random)
      return { how = random:pick { "crash", "stop", "pause" }, length = thresholds.outage(random) }
    end,
    run = function(event, given)
      local nodes = event.random:sample(event.settings.nodes, event.settings.nodes)
      interrupt(event, { nodes = nodes, how = given.how, ms = given.length })
    end,
  },
  {
    name = "long absences",
    takes_nodes = true,
    rarity = 8,
    draw = function(random, settings)
      return { nodes = random:sample(1, settings.nodes), how = random:pick { "crash", "stop", "pause" },
        ms = random:around { 10 * MINUTE, HOUR }, days = random:one_in(3) and random:between(1, 4) or nil }
    end,
    run = interrupt,
  },
  {
    name = "wrong clocks",
    rarity = 3,
    draw = function(random, settings)
      local offset = random:around { 1000, MINUTE, settings.key_lifetime, 3 * HOUR, DAY, 365 * DAY }
      return { node = random:between(1, settings.nodes), offset = random:pick { -1, 1 } * offset,
        ms = thresholds.fault(random, settings) }
    end,
    run = function(event, given)
      if not clocks.step(event, given.node, given.offset, given.ms) then event:skip() end
    end,
  },
}
