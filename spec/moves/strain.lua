-- Plans under strain: slow and failing callbacks, large states, standbys and short stops. The manual lets such moves
-- interrupt a child, so only checks/survival.lua judges them.
local draw = require "spec.plain.draw"

local strain = {}

local BRISK = { init = 100, prepare = 30, alter = 100, terminate = 100 }
local SLOW = { init = 8000, prepare = 1500, alter = 2500, terminate = 4000 }
local OVERLAPPING = { "leave", "leave", "drain", "undrain", "migrate", "defer", "update" }
local BALLAST = 240000 -- bytes in each handover, so that five of them would overflow the queue of a link
local NARROW_LINKS = { max_message = 256 * 1024, max_queue = 1024 * 1024 }

-- `delays` has the most ms of each callback.
local PACES = {
  { name = "brisk", delays = BRISK },
  { name = "slow", delays = SLOW },
  { name = "brisk with outages", delays = BRISK, has_outages = true },
  { name = "slow with outages", delays = SLOW, has_outages = true },
  { name = "short stops", delays = SLOW, has_short_stops = true },
  { name = "long installs", delays = { init = 8000, alter = 55000 }, is_long = true },
}

local function draw_settings(plan, pace)
  plan.pace = pace
  plan.handover = true
  plan.hot_swap = draw.chance(0.5)
  plan.confirms = plan.hot_swap and draw.chance(0.5)
  plan.latency = draw.pick(2, 30, 200)
  plan.replicas = draw.pick(1, 1, 2, 2, 3)
  plan.later_replicas = draw.chance(0.25) and math.random(2) or plan.replicas -- of the nodes that join
  plan.quorum = draw.chance(1 / 3) and draw.pick("static_quorum", "majority_quorum", "dynamic_quorum")
  plan.min_members = plan.quorum and 3 or 1
  plan.nodes = plan.min_members + math.random(0, 2)
  plan.stop_ms = pace.has_short_stops and draw.pick(1500, 4000, 12000) or nil
  plan.ballast = draw.chance(0.3) and BALLAST or nil
  plan.node = plan.ballast and NARROW_LINKS
end

--- Timer and subscription are made outside `init`, so a new instance has them only if they have moved.
local function draw_children(plan)
  for i = 1, 8 do
    local child = { id = "child" .. i, hub = "main", traps = true, converts = true }
    child.is_process = i > 5 and not plan.pace.is_long
    child.later_topics = not child.is_process
    child.kept_tick_ms = not child.is_process and 10000
    plan.children[child.id] = child
    plan.ids[i] = child.id
    plan.busy[i] = child.id
  end
end

--- A step is a join or an awaited leave, or one of the `overlapping` steps.
local function draw_step(plan, overlapping)
  local choice = math.random(#overlapping + 2)
  local step = {
    name = overlapping[choice] or draw.pick("join", "leave"),
    node = math.random(60),
    target = math.random(60),
    child = draw.one(plan.busy),
    jobs = {},
    edit = draw.pick("spec", "spec", "metadata", "broken"),
    pause_ms = draw.pick(0, 10, 300, 2000, 6000, 25000),
  }
  if overlapping[choice] then
    step.gap_ms = 0
    step.stops_hub_first = true
  end
  if plan.pace.has_outages and draw.chance(1 / 3) then
    step.outage = { trouble = draw.pick("start", "alter"), ms = draw.pick(1000, 5000, 12000) }
  end
  return step
end

---@param skipped table<string, true>  the names of steps
function strain.draw(seed, skipped)
  local plan = { seed = seed, version = 1, children = {}, ids = {}, busy = {}, steps = {} }
  draw_settings(plan, draw.one(PACES))
  draw_children(plan)
  local overlapping = {}
  for _, name in ipairs(plan.pace.is_long and {} or OVERLAPPING) do
    if draw.chance(0.5) then table.insert(overlapping, name) end
  end
  for i = 1, math.random(6, 10) do
    local step = draw_step(plan, overlapping)
    step.name = not skipped[step.name] and step.name
    plan.steps[i] = step
  end
  return plan
end

return strain
