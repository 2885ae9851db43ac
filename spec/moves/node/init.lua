-- The program of a simulated node, as run.lua calls it.
local clients = require "spec.moves.node.clients"
local draw = require "spec.plain.draw"
local finishers = require "spec.moves.node.finishers"
local here = require "spec.moves.node.here"
local phub = require "phub"
local plans = require "spec.moves.plan"
local requests = require "spec.moves.node.requests"

local HUBS = { "main", "other" }
local JOURNAL_PAGE = 300

local node = {
  start_clients = clients.start,
  place_of = requests.place_of,
  start_finishers = finishers.start,
  move_finishers = finishers.move_and_finish,
  inspect_finishers = finishers.inspect,
}
local open_requests = {} -- a set of entries

local function static_specs(plan, hub)
  local specs = {}
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    if child.static and child.hub == hub then table.insert(specs, plans.spec_of(child, plan.version)) end
  end
  return specs
end

local function quorum_of(plan)
  local options = {
    static_quorum = { quorum_size = plan.min_members },
    majority_quorum = { initial_cluster_size = plan.min_members, forget_leavers = true },
    dynamic_quorum = { quorum_size = 51 },
  }
  return plan.quorum and phub.strategy.partition_tolerance[plan.quorum](options[plan.quorum]) or nil
end

local function redundancy_of(plan)
  local replication = phub.strategy.redundancy.replication
  if plan.replicates then return replication {} end
  if (plan.replicas or 1) == 1 then return nil end
  return replication { replication_factor = plan.replicas, replication_model = "active_passive" }
end

function node.start_hubs(plan, name, folder)
  here.plan = plan
  here.name = name
  clients.start_greeter()
  local strategy = phub.strategy
  local migration = strategy.migration[plan.hot_swap and "hot_swap" or "cold_swap"]
  for _, hub in ipairs(HUBS) do
    assert(phub.start_link {
      hub_id = hub,
      child_specs = static_specs(plan, hub),
      child_specs_version = plan.version,
      storage = plan.database or (plan.directory and folder .. hub),
      migration_strategy = migration {
        handover = plan.handover,
        max_defer_time = plan.max_defer_time,
        confirm_handover = plan.hot_swap and plan.confirms or nil,
      },
      dsup_shutdown_timeout = plan.stop_ms,
      partition_tolerance_strategy = quorum_of(plan),
      distribution_strategy = plan.max_load and strategy.distribution.consistent_hashing { max_load = plan.max_load },
      redundancy_strategy = redundancy_of(plan),
    })
  end
end

function node.start_children()
  local plan, futures = here.plan, {}
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    if not child.static then
      local options = { awaitable = true, timeout = 60000, metadata = { tag = "dynamic" } }
      table.insert(futures, (assert(phub.start_child(child.hub, plans.spec_of(child, 1), options))))
    end
  end
  for _, future in ipairs(futures) do assert(future:await().status == "ok") end
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    local message = child.later_topics and { op = "subscribe", topic = "later_topics", info = 0 } or {}
    if not child.is_idle then assert(here.send("first", id, "call", message)) end
    local tick = { op = "set_timer", name = "kept", ms = child.kept_tick_ms, every = true }
    if tick.ms then assert(here.send("first", id, "call", tick)) end
  end
end

--- Gives each server the occasion to show that its subscription and its timer work.
function node.probe()
  here.note { kind = "probe" }
  phub.topic.publish("later_topics", { publisher = "probe", serial = 1 })
  phub.process.sleep(here.plan.children.child1.kept_tick_ms + 1000)
end

--- The last call to a child shows whether the final state has all earlier changes.
function node.inspect_children()
  for _, id in ipairs(here.plan.ids) do
    local hub = here.plan.children[id].hub
    local spec, _, metadata = phub.child_lookup(hub, id, { with_metadata = true })
    local entry = here.note { kind = "final", child = id, spec = spec, metadata = metadata, infos = {} }
    entry.result = here.send("last", id, "call", {})
    local pid = phub.get_pid(hub, id)
    for _, topic in ipairs(pid and { "init_topic", "later_topics", "room" } or {}) do
      entry.infos[topic] = phub.topic.subscribers(topic)[pid]
    end
  end
end

function node.request(entry, delay_ms)
  open_requests[entry] = true
  phub.process.spawn(function()
    if delay_ms > 0 then phub.process.sleep(delay_ms) end
    here.note_result(entry, requests[entry.kind](here.note(entry)))
    open_requests[entry] = nil
  end)
end

---@param kind? string  default: any
function node.has_requests(kind)
  for entry in pairs(open_requests) do
    if not kind or entry.kind == kind then return true end
  end
  return false
end

function node.is_settled(members)
  for _, hub in ipairs(HUBS) do
    if phub.is_locked(hub) or phub.is_partitioned(hub) then return false end
    if #phub.nodes(hub, { include_local = true }) ~= members then return false end
    for _, instances in pairs(phub.process_list(hub)) do
      if not next(instances) then return false end
    end
  end
  return not node.has_requests()
end

function node.await_members(names)
  for _, name in ipairs(names) do
    while not table.concat(phub.nodes("main", { include_local = true }), " "):find(name, 1, true) do
      phub.process.sleep(20)
    end
  end
end

--- Each callback is slow on some nodes. Without a pace, none is.
function node.draw_delays(pace)
  for _, callback in ipairs { "init", "prepare", "alter", "terminate" } do
    here.delays[callback] = pace and (pace.delays[callback] or 0) // draw.pick(1, 1, 6, 100)
  end
end

function node.set_trouble(trouble, deadline)
  here.last_trouble = trouble
  here.troubled_until = deadline
end

function node.hurry_clients(deadline) clients.hurry_until = deadline end

function node.stop_clients() clients.is_stopped = true end

--- The entries from `first` on. With large states, max_message is low, and allows only some at a time.
function node.journal(first)
  local is_paged = here.plan and here.plan.ballast
  local last = is_paged and first + JOURNAL_PAGE - 1 or #here.entries
  return table.move(here.entries, first, last, 1, { has_more = last < #here.entries })
end

return node
