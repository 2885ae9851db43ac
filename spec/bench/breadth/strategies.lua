-- Runs on the simulated nodes of clusters.lua: hubs with strategies that are written in Lua, and the work on them.
local phub = require "phub"
local distributor = require "phub.distributor"
local counter = require "spec.bench.breadth.counter"

local hashing = phub.strategy.distribution.consistent_hashing

local function nothing() end

-- Children with an odd number stay away from the first node.
local function place_by_label(_, hub, ids, instances, nodes)
  local by_label, places = { {}, {} }, {}
  for _, id in ipairs(ids) do table.insert(by_label[id:byte(-1) % 2 + 1], id) end
  for label, some in ipairs(by_label) do
    local fitting = table.move(nodes, math.min(label, #nodes), #nodes, 1, {})
    for id, found in pairs(hashing:belongs_to(hub, some, instances, fitting)) do places[id] = found end
  end
  return places
end

local function migrate(_, hub, children, node)
  local ids = {}
  for i, child in ipairs(children) do ids[i] = child.spec.id end
  distributor.children_terminate(hub, ids)
  distributor.children_redist_init(hub, node, children)
end

local function propagate(_, hub, changes)
  for _, node in ipairs(hub:nodes()) do hub:sync_send(node, changes) end
end

local CONFIGS = {
  ["built-in"] = {},
  replication = { redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = 2 } },
  max_load = { distribution_strategy = hashing { max_load = 1.1 } },
  handover = { migration_strategy = phub.strategy.migration.hot_swap { handover = true } },
  ["own distribution"] = {
    distribution_strategy = setmetatable({ name = "own", belongs_to = place_by_label }, { __index = hashing }),
  },
  ["own migration"] = { migration_strategy = { name = "own", init = nothing, handle_migration = migrate } },
  ["own synchronization"] = {
    synchronization_strategy = { name = "own", init = nothing, init_sync = nothing, propagate = propagate,
      handle_synchronization = function(_, hub, changes) hub:sync_apply(changes) end },
  },
  ["own redundancy"] = {
    redundancy_strategy = { name = "own", init = nothing, replication_factor = function() return 2 end,
      master_node = function(_, _, _, nodes) return nodes[1] end },
  },
}

local strategies = {}

function strategies.start(kind)
  CONFIGS[kind].hub_id = "h"
  assert(phub.start_link(CONFIGS[kind]))
end

function strategies.fill(n)
  local specs = {}
  for i = 1, n do specs[i] = counter.spec(i) end
  counter.await(phub.start_children("h", specs, counter.AWAIT))
end

function strategies.await_children(least)
  repeat phub.process.sleep(100) until #distributor.which_children_local "h".children >= least
end

function strategies.await_unlocked()
  while phub.is_locked "h" do phub.process.sleep(100) end
end

function strategies.call(n)
  for i = 1, n do assert(phub.call("h", counter.id(i), 1)) end
end

function strategies.migrate(n, node)
  for i = 1, n do assert(phub.migrate_child("h", counter.id(i), node)) end
end

return strategies
