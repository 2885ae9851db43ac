-- What a seed decides before its run: the cluster, its hubs, and the mixture of actions and faults. It is plain data.
local draw = require "spec.plain.draw"
local entries = require "spec.plain.entries"
local phub = require "phub"
local sorted_keys = require "phub.internal.sorted_keys"

local chance, pick = draw.chance, draw.pick

local plans = {}

local MOST_NODES = 5
local KINDS = { "redundancy", "distribution", "migration", "synchronization", "partition_tolerance" }
local SLACK_MS = 1000    -- a start is withdrawn after its timeout
local FOUNDING_MS = 6000 -- the founding of a cluster extends timeouts

---@class plain.hub
---@field id string
---@field factor integer|"cluster_size"
---@field storage? "always"|"interval"|"database"
---@field strategies table<string, { name: string, options: table }>  by kind
---@field options table  further fields of its configuration
---@field observer? integer  the number of the node on which it runs no children
---@field durable number  the share of servers that are durable
---@field static string[]  the ids of its static children
---@field is_supervised boolean
---@field is_guided boolean

---@class plain.plan
---@field seed integer
---@field nodes integer  at first
---@field names string[]  of all nodes that may come to exist
---@field hubs plain.hub[]
---@field is_gentle boolean  nodes and hubs end only gracefully, and no link fails
---@field has_anchor boolean  the first node and its hubs never end, so some node remembers each child
---@field groups string[]  the values of the label `group`, which the nodes get in turn. Each has one that runs children
---@field actions string[]  each name as often as its weight
---@field faults string[]  likewise
---@field requests string[]  likewise

-- Skipped entries draw their numbers too, so that the rest of the plan stays the same.
local function mixture(list, plan, skipped, draw_weight)
  local names = {}
  for _, entry in ipairs(list) do
    local weight = entry.weight or draw_weight()
    local is_left_out = skipped[entry.name] or (entry.is_harsh and plan.is_gentle)
    for _ = 1, is_left_out and 0 or weight do table.insert(names, entry.name) end
  end
  return names
end

local function one() return 1 end

local function draw_strategy(kind, hub, plan, skipped)
  local fitting = {}
  for _, entry in ipairs(entries.strategies) do
    if entry.kind == kind and (not entry.fits or entry.fits(hub)) then table.insert(fitting, entry) end
  end
  local entry = entries.named[draw.one(mixture(fitting, plan, skipped, one))] or fitting[1]
  return { name = entry.name, options = entry.draw and entry.draw(hub, plan) or {} }
end

local function draw_options(plan)
  return {
    founding_timeout = 500,
    dsup_max_restarts = pick(2, 100),
    dsup_shutdown_timeout = plan.is_gentle and 60000 or pick(300, 5000, 20000),
    dsup_limit_action = plan.is_gentle and "backoff" or pick("backoff", "restart_all"),
    callback_timeout = pick(nil, 1000, 5000), -- the callbacks of jobs take less
    max_concurrent_starts = plan.is_gentle and 1000 or pick(1, 2, 1000),
  }
end

local function draw_hub(id, plan, skipped)
  local hub = { id = id, strategies = {}, options = draw_options(plan), is_supervised = chance(0.2) }
  hub.storage = pick(nil, nil, nil, "always", "interval", not plan.hubs[1] and "database" or nil)
  hub.factor = hub.storage == "database" and 1 or pick(1, 1, 1, 1, 2, 3, "cluster_size")
  hub.observer = chance(0.3) and plan.nodes + 1 or nil
  for _, kind in ipairs(KINDS) do hub.strategies[kind] = draw_strategy(kind, hub, plan, skipped) end
  local allows_grace = hub.storage ~= "database" and hub.strategies.redundancy.name == "singularity" and
    hub.strategies.partition_tolerance.name == "divergence"
  hub.options.nodedown_grace_period = allows_grace and pick(0, 3000, 30000, 30000) or 0
  hub.durable = hub.factor == 1 and pick(0, 0.4, 0.9) or 0
  hub.is_guided = hub.strategies.distribution.name == "guided"
  hub.static = not hub.is_guided and chance(0.4) and { id .. ":keep3", "c1" } or {}
  return hub
end

local function hook_keys()
  local keys = { "mine" }
  for _, name in ipairs(sorted_keys(phub.hook)) do
    if name ~= "ANY" then table.insert(keys, phub.hook[name]) end
  end
  return keys
end

--- The labels of the node with that number.
---@param plan plain.plan
function plans.labels_of(plan, number)
  return { group = plan.groups[1] and plan.groups[(number - 1) % #plan.groups + 1] }
end

---@param skipped? table<string, true>  names of entries
---@return plain.plan
function plans.draw(seed, skipped)
  math.randomseed(seed)
  skipped = skipped or {}
  local plan = {
    seed = seed, nodes = pick(1, 2, 3, 3, 4), names = {}, hubs = {}, hooks = hook_keys(), slack = SLACK_MS,
    is_gentle = chance(0.4),
    heartbeat = pick(2000, 8000),
    delays = { network = pick(nil, 1, 20), sync = pick(0, 2) },
    ids = pick(2, 4, 8),               -- of the children that anybody starts and stops
    kinds = pick({ "server" }, { "server", "server", "plain", "supervisor" }),
    has_handover_callbacks = chance(0.5),
    callback_timeout = pick(nil, nil, 200, math.huge), -- of the module whose callbacks act
    nesting = pick(0.05, 0.2, 0.4),    -- the probability that a callback performs an action
    hooked = pick(0, 0.2, 0.8),        -- the share of hooks that have a handler from the start
    pause = pick(50, 200, 600),        -- the most ms between two scripts of a node
    steps = math.random(4, 16),
  }
  plan.has_anchor = plan.is_gentle or chance(0.6)
  for number = 1, MOST_NODES do plan.names[number] = ("n%d@seed%d"):format(number, seed) end
  for _, id in ipairs(pick({ "h" }, { "h", "g" })) do
    local hub = draw_hub(id, plan, skipped)
    table.insert(plan.hubs, hub)
    local has_founding = hub.storage or hub.strategies.partition_tolerance.name:find "quorum"
    if has_founding then plan.slack = SLACK_MS + FOUNDING_MS end
  end
  plan.actions = mixture(entries.actions, plan, skipped, function() return pick(0, 0, 1, 1, 3) end)
  plan.faults = mixture(entries.faults, plan, skipped, one)
  plan.requests = mixture(entries.requests, plan, skipped, one)
  plan.groups = chance(0.5) and { "a", plan.nodes > 1 and "b" or nil } or {}
  return plan
end

return plans
