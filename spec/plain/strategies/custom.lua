-- Custom strategies of each kind, whose methods fail, wait, or return nonsense until the run calms down.
local draw = require "spec.plain.draw"
local marks = require "spec.plain.node.marks"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local distributor, process = phub.distributor, phub.process
local chance, pick = draw.chance, draw.pick

local hashing = phub.strategy.distribution.consistent_hashing

local function nothing() end

-- A method fails at the given rate, and always on one node, as if its release had a bug.
local function draw_failures() return { rate = pick(0, 0.05, 0.3), sick_node = pick(0, 0, 2, 3) } end

local function fails(options)
  return not program.is_calm and (program.number == options.sick_node or chance(options.rate))
end

local FAILURES = {
  function() error "on purpose" end,
  function() process.sleep(10) end, -- which most methods must not do
  function() return pick(nil, "nonsense", {}) end,
}

local function unreliable(method)
  return function(self, ...)
    local kinds = self.options.only_raises and #FAILURES - 1 or #FAILURES
    if fails(self.options) then return FAILURES[math.random(kinds)]() end
    return method(self, ...)
  end
end

-- ---- A migration strategy whose calls take random steps

local function ids_of(children)
  local ids = {}
  for i, child in ipairs(children) do ids[i] = child.spec.id end
  return ids
end

local STEPS = {}

function STEPS.terminate(hub, children) distributor.children_terminate(hub, ids_of(children)) end

function STEPS.start(hub, children, node) distributor.children_redist_init(hub, node, children) end

function STEPS.wait() process.sleep(pick(0, 5, 300, 3000)) end

function STEPS.swap(hub, children, node, options)
  local swap = phub.strategy.migration[pick("hot_swap", "cold_swap")] { handover = options.handover }
  swap:handle_migration(hub, children, node)
end

function STEPS.act() program.act("process", 0.7) end

function STEPS.fail() pick(error, process.exit) "on purpose" end

-- The one way in which the method asks for a stop.
function STEPS.give_up(_, children)
  for _, id in ipairs(ids_of(children)) do
    if id:find ":" then report.note("stopping", id) end
  end
end

-- A message with a spec would rightly start a job again that has ended meanwhile.
function STEPS.need(hub, children, node)
  for _, child in ipairs(children) do
    local may_end = child.spec.id:find ":job" or child.spec.id:find ":replaced"
    if may_end then STEPS.start(hub, { child }, node) else hub:send(marks.without(child.spec), { "ignored" }) end
  end
end

local WORKING = { "swap", "wait swap act", "terminate start", "start terminate", "terminate wait start wait act",
  "start wait terminate" }
local FAILING = { "", "fail", "start", "wait fail", "terminate fail", "terminate wait fail", "start fail",
  "terminate start fail", "terminate give_up", "terminate need" }

local function handle_migration(self, hub, children, node)
  local steps = program.is_calm and "swap" or draw.one(fails(self.options) and FAILING or WORKING)
  report.trace("handle_migration of %s to %s: %s", report.show(ids_of(children)), node, steps)
  for step in steps:gmatch "%S+" do STEPS[step](hub, children, node, self.options) end
end

-- ---- The other kinds

-- Children that require labels need fallbacks.
local function belongs_to(_, hub, ids, instances, nodes)
  return hashing:belongs_to(hub, ids, program.plan.groups[1] and #nodes or instances, nodes)
end

local function propagate(_, hub, changes)
  for _, node in ipairs(hub:nodes() or {}) do hub:sync_send(node, changes) end
end

local function handle_synchronization(_, hub, changes)
  process.sleep(pick(0, 0, 20, 300))
  hub:sync_apply(changes)
end

local function has_quorum(self, hub) return #hub:nodes() + 1 >= self.options.quorum end

local function lacks_quorum(self, hub) return not has_quorum(self, hub) end

local function with_failures(draw_more)
  return function(hub, plan)
    local options = draw_failures()
    for name, value in pairs(draw_more(hub, plan)) do options[name] = value end
    return options
  end
end

return {
  { kind = "migration", name = "custom_migration", weight = 2, recover = phub.ask_again,
    draw = with_failures(function() return { handover = chance(0.8) } end),
    make = function(options)
      return { name = "steps", options = options, handover = options.handover, init = nothing,
        handle_migration = handle_migration }
    end },

  { kind = "distribution", name = "custom_distribution", weight = 2, recover = phub.ask_again,
    draw = with_failures(function() return { sticky = chance(0.3), only_raises = chance(0.5) } end),
    make = function(options)
      return { name = "unreliable", options = options, sticky = options.sticky, init = nothing,
        belongs_to = unreliable(belongs_to), children_init = unreliable(function() return true end) }
    end },

  { kind = "redundancy", name = "custom_redundancy", recover = phub.ask_again,
    fits = function(hub) return hub.factor ~= 1 end,
    draw = with_failures(function(hub) return { factor = hub.factor } end),
    make = function(options)
      return { name = "unreliable", options = options, init = nothing,
        replication_factor = unreliable(function(self) return self.options.factor end),
        master_node = unreliable(function(_, _, _, nodes) return nodes[1] end) }
    end },

  { kind = "synchronization", name = "custom_synchronization", draw = draw_failures,
    make = function(options)
      return { name = "unreliable", options = options, sync_interval = 2000, init = nothing,
        propagate = unreliable(propagate), init_sync = unreliable(nothing),
        handle_synchronization = unreliable(handle_synchronization) }
    end },

  { kind = "partition_tolerance", name = "custom_partition_tolerance",
    fits = function(hub) return hub.storage ~= "database" end,
    recover = function(hub_id) phub.set_partitioned(hub_id, false) end,
    draw = with_failures(function(_, plan) return { quorum = plan.nodes // 2 + 1 } end),
    make = function(options)
      return { name = "unreliable", options = options, init = nothing,
        toggle_lock = unreliable(lacks_quorum), toggle_unlock = unreliable(has_quorum) }
    end },
}
