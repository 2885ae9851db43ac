-- The program of a simulated node, as run.lua calls it.
local clients = require "spec.moves.node.clients"
local here = require "spec.moves.node.here"
local phub = require "phub"
local plans = require "spec.moves.plan"
local requests = require "spec.moves.node.requests"

local HUBS = { "main", "other" }

local node = { start_clients = clients.start, place_of = requests.place_of }
local open_requests = 0

local function static_specs(plan, hub)
  local specs = {}
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    if child.static and child.hub == hub then table.insert(specs, plans.spec_of(child, plan.version)) end
  end
  return specs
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
      migration_strategy = migration { handover = plan.handover, max_defer_time = plan.max_defer_time },
      partition_tolerance_strategy = plan.quorum and strategy.partition_tolerance.static_quorum { quorum_size = 2 },
      distribution_strategy = plan.max_load and strategy.distribution.consistent_hashing { max_load = plan.max_load },
      redundancy_strategy = plan.replicates and strategy.redundancy.replication {},
    })
  end
end

function node.start_children()
  local plan, futures = here.plan, {}
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    if not child.static then
      local future = assert(phub.start_child(child.hub, plans.spec_of(child, 1), { awaitable = true, timeout = 60000 }))
      table.insert(futures, future)
    end
  end
  for _, future in ipairs(futures) do assert(future:await().status == "ok") end
  for _, id in ipairs(plan.ids) do
    local child = plan.children[id]
    local message = child.later_topics and { op = "subscribe", topic = "later_topics", info = 0 } or {}
    if not child.is_idle then assert(here.send("first", id, "call", message)) end
  end
end

--- The last call to a child shows whether the final state has all earlier changes.
function node.inspect_children()
  for _, id in ipairs(here.plan.ids) do
    local hub = here.plan.children[id].hub
    local entry = here.note { kind = "final", child = id, spec = phub.child_lookup(hub, id), infos = {} }
    entry.result = here.send("last", id, "call", {})
    local pid = phub.get_pid(hub, id)
    for _, topic in ipairs(pid and { "init_topic", "later_topics", "room" } or {}) do
      entry.infos[topic] = phub.topic.subscribers(topic)[pid]
    end
  end
end

function node.request(entry, delay_ms)
  open_requests = open_requests + 1
  phub.process.spawn(function()
    if delay_ms > 0 then phub.process.sleep(delay_ms) end
    here.note_result(entry, requests[entry.kind](here.note(entry)))
    open_requests = open_requests - 1
  end)
end

function node.has_requests() return open_requests > 0 end

function node.is_settled(members)
  for _, hub in ipairs(HUBS) do
    if phub.is_locked(hub) or #phub.nodes(hub, { include_local = true }) ~= members then return false end
    for _, instances in pairs(phub.process_list(hub)) do
      if not next(instances) then return false end
    end
  end
  return open_requests == 0
end

function node.set_trouble(trouble, deadline)
  here.last_trouble = trouble
  here.troubled_until = deadline
end

function node.hurry_clients(deadline) clients.hurry_until = deadline end

function node.stop_clients() clients.is_stopped = true end

function node.journal() return here.entries end

return node
