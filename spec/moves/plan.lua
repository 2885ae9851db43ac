-- The plan of a seed: the settings of the hubs, the habits of the children, and the steps of the operator.
local draw = require "spec.plain.draw"
local steps = require "spec.moves.steps"
local strain = require "spec.moves.strain"

local FINALE_MS = 600

local plans = {}

--- How likely each feature is, for a plan, a child or a step.
plans.FEATURES = {
  latency = 0.7, handover = 0.75, hot_swap = 0.5, quorum = 0.2, postgresql = 0.2, directory = 0.15,
  max_defer_time = 0.3, turns_durable = 0.3, crowd = 0.02, confirms = 0.5, finishers = 0.7, strain = 0.3,
  labels = 0.4,

  durable = 0.4, static = 0.25, traps = 0.6, slow_callbacks = 0.35, slow_terminate = 0.3, start_waits = 0.25,
  converts = 0.5, init_timer = 0.6, ticks = 0.5, timers = 0.6, init_topic = 0.3, later_topics = 0.3, info = 0.3,
  defers = 0.25, stays = 0.2, announces = 0.3, asks_own_hub = 0.2, asks_other_hub = 0.1,
  start_retries = 0.1, requires = 0.7,

  overlap = 0.5, short_timeout = 0.2, slow_start = 0.2, very_slow_start = 0.03, failing_start = 0.1,
  failing_handover = 0.1, hanging_start = 0.03, stops = 0.12, restarts = 0.12,
  updates = 0.25, selects = 0.6,
}

function plans.can_skip(name) return plans.FEATURES[name] ~= nil or steps[name] ~= nil end

local STEP_NAMES = {}
for name, step in pairs(steps) do
  for _ = 1, step.weight do table.insert(STEP_NAMES, name) end
end
table.sort(STEP_NAMES)

local skipped = {}

--- One of the values, or true, if the feature is drawn. A skipped one is drawn too, so the rest of the plan stays.
local function maybe(feature, ...)
  local value = select("#", ...) == 0 or draw.pick(...)
  if draw.chance(plans.FEATURES[feature]) and not skipped[feature] then return value end
  return nil
end

local function add_child(plan, child)
  child.hub = child.hub or "main"
  child.durable = child.durable or not plan.handover -- every state is kept
  if child.durable and not child.traps and child.work_ms == 4000 then -- callbacks outlast the default `shutdown`
    child.shutdown = nil
    child.work_ms = 8000
  end
  plan.children[child.id] = child
  table.insert(plan.ids, child.id)
  return child.id
end

local function draw_child(id)
  local own_hub, other_hub = maybe("asks_own_hub", "neighbour"), maybe("asks_other_hub", "stranger")
  return {
    id = id,
    durable = maybe "durable",
    traps = maybe "traps",
    shutdown = draw.pick(30000, "infinity"),
    work_ms = maybe("slow_callbacks", 20, 400, 400, 4000),
    terminate_ms = maybe("slow_terminate", 30, 700, 2500),
    start_waits_ms = maybe("start_waits", 1, 50),
    start_retries = maybe "start_retries", -- for over a second, while its server has no state
    converts = maybe "converts", -- it has the handover callbacks
    first_ms = maybe("init_timer", 0, 900, 2500),
    tick_ms = maybe("ticks", 70, 300, 1300),
    sets_timers = maybe "timers",
    init_topic = maybe "init_topic",
    later_topics = maybe "later_topics",
    changes_info = maybe "info",
    defers = maybe "defers", -- some replies
    stays = maybe "stays",
    announces = maybe "announces", -- its pid to a process that greets it
    asks = other_hub or own_hub,
  }
end

--- Jobs are the children that a step stops or restarts while they move.
local function draw_jobs(plan, number, is_wanted)
  local ids = {}
  for i = 1, 3 do
    local job = draw_child(("job%d.%d"):format(number, i))
    job.restart = "transient"
    job.init_topic = nil
    job.later_topics = nil
    if is_wanted then ids[i] = add_child(plan, job) end
  end
  return ids
end

local function draw_step(plan, number)
  local name = draw.one(STEP_NAMES)
  local stop, restart = maybe("stops", "stop"), maybe("restarts", "restart")
  local update = maybe("updates", "update")
  local slow, very_slow = maybe("slow_start", 100, 1500), maybe("very_slow_start", 12000)
  local failing_start = maybe("failing_start", "start")
  local hanging_start = maybe("hanging_start", "hang")
  local failing_handover = maybe("failing_handover", "prepare", "alter", "slow_alter")
  return {
    name = not skipped[name] and name,
    node = math.random(60), -- modulo the number of members
    target = math.random(60),
    child = draw.one(plan.busy),
    change = draw.pick("static_specs", "static_specs", "migration", "distribution", "replication"),
    gap_ms = maybe("overlap", 0, 1, 3, 10, 40, 150, 700), -- the next step begins then, instead of waiting
    timeout = maybe("short_timeout", 10, 300),
    -- Of the target. A number is the time of a start in ms.
    trouble = hanging_start or failing_start or failing_handover or very_slow or slow,
    meddling = stop or restart or update,
    edit = draw.pick("spec", "spec", "metadata", "broken"), -- of an update
    meddling_ms = math.random(0, 8) * (plan.latency + 0.2),
    jobs = draw_jobs(plan, number, stop or restart),
  }
end

--- The last step of a plan may coincide with the moves and ends of many jobs: see node/finishers.lua.
local function draw_finale()
  local name = draw.pick(false, "drain", "join", "leave")
  local step = { name = not skipped[name] and name, node = math.random(60), target = 0, jobs = {}, finishers = {} }
  step.delay_ms = math.random(FINALE_MS)
  for i = 1, 24 do
    local job = { id = "finisher" .. i, moves = {} }
    job.opening_ms = draw.pick(0, 0, 50)
    job.closing_ms = draw.pick(0, 20, 300)
    job.kind = draw.pick("plain", "plain", "saves", "durable", "process")
    for m = 1, math.random(0, 3) do -- one without a target is a restart
      job.moves[m] = { at = math.random(FINALE_MS), target = draw.chance(0.75) and math.random(60) }
    end
    job.ends_at = job.moves[1] and job.moves[1].at + draw.pick(0, 5, 30, 100, 330) or math.random(FINALE_MS)
    step.finishers[i] = job
  end
  return step
end

local function draw_gracefully(seed)
  local plan = {
    seed = seed,
    nodes = math.random(2, 4),
    latency = maybe("latency", 1, 5, 20) or 0,
    handover = maybe "handover" or false,
    hot_swap = maybe "hot_swap",
    quorum = maybe("quorum", "static_quorum"),
    max_defer_time = maybe("max_defer_time", 2000),
    database = maybe("postgresql", "postgresql://test"),
    directory = maybe "directory",
    version = 1, -- of the static specs
    children = {},
    ids = {},
    busy = {}, -- the children that have clients
    steps = {},
  }
  plan.min_members = plan.quorum and 2 or 1
  plan.confirms = maybe "confirms"
  for i = 1, math.random(2, 5) do
    local child = draw_child("child" .. i)
    child.static = maybe "static"
    plan.busy[i] = add_child(plan, child)
  end
  add_child(plan, { id = "neighbour", is_service = true, traps = true })
  add_child(plan, { id = "stranger", is_service = true, traps = true, hub = "other" })
  if maybe "turns_durable" and plan.handover then
    add_child(plan, { id = "listed", static = true, turns_durable = true })
  end
  for i = 1, math.random(3, 6) do plan.steps[i] = draw_step(plan, i) end
  plan.finale = maybe("finishers", draw_finale())
  for i = 1, maybe("crowd", 600, 1200) or 0 do add_child(plan, { id = "crowd" .. i, is_idle = true, first_ms = 0 }) end
  return plan
end

local function draw_labels(plan)
  plan.labels = maybe("labels", { group = "a" })
  for _, id in ipairs(plan.ids) do plan.children[id].requires = maybe "requires" and plan.labels end
  return plan
end

--- A step may come with some lists of children, and its updates may find their children by a selector.
local function draw_selectors(plan)
  for _, step in ipairs(plan.steps) do
    step.selector = maybe("selects", { prefix = "" }, { prefix = "child" }, { tag = "dynamic" })
    step.page_size = #plan.ids // math.random(5) + 1
  end
  return plan
end

---@param skip? table<string, true>  features and steps
function plans.draw(seed, skip)
  math.randomseed(seed)
  skipped = skip or {}
  local plan = maybe "strain" and strain.draw(seed, skipped) or draw_gracefully(seed)
  return draw_selectors(draw_labels(plan))
end

--- The labels that a child requires. Every other revision of an update has some.
---@param revision? integer
function plans.requires_of(plan, child, revision)
  if not revision then return child.requires end
  return revision % 2 == 1 and plan.labels or nil
end

--- The spec of a child. Every other version of the static list changes the specs that keep their state by that.
function plans.spec_of(child, version)
  local spec = {
    id = child.id,
    start = { "spec.moves.node.server", "start", { child.id } },
    restart = child.restart,
    durable = child.durable or nil,
    shutdown = child.shutdown,
    requires = child.requires,
  }
  if child.static and version % 2 == 0 then
    if child.durable then spec.shutdown = 31000 end
    if child.turns_durable then spec.durable = true end
  end
  return spec
end

return plans
