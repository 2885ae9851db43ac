-- A node that is cut off returns to its own strategies. After the heal it may offer a state before it has the others' again.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local CHILDREN, HEALS = 8, 10

local function start_hub(migration, is_replicated)
  local set = {}
  function set.init() return {} end
  function set.start() return phub.gen_server.start_link(set) end
  function set.handle_call(members, new)
    members[new] = true
    return members
  end
  function set.alter_handover_state(members, others)
    for other in pairs(others) do members[other] = true end
    return members
  end
  package.loaded.set = set
  local replication = { replication_factor = 2, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    redundancy_strategy = is_replicated and phub.strategy.redundancy.replication(replication) or nil,
  })
end

local function start_children(count)
  for i = 1, count do
    local spec = { id = "set" .. i, start = { "set", "start" } }
    assert(phub.start_child("h", spec, { awaitable = true }):await().status == "ok")
  end
end

local function add_to_all(count, member)
  local sets = {}
  for i = 1, count do sets[i] = assert(phub.call("h", "set" .. i, member)) end
  return sets
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  it(migration .. " merges the states of a node that ran without replication while it was cut off", function()
    local cluster <close> = testing.cluster { nodes = 4, seed = SEED }
    for number, node in ipairs(cluster) do
      node:run(start_hub, migration, number <= 2)
      cluster:sleep(1000)
    end
    cluster[1]:run(start_children, CHILDREN)
    cluster:settle()
    local expected = {}
    local function add(node, member)
      expected[member] = true
      return node:run(add_to_all, CHILDREN, member)
    end
    for heal = 1, HEALS do
      cluster:cut({ 4 }, { 1, 2, 3 })
      cluster:sleep(15000)
      add(cluster[1], "replicated " .. heal)
      add(cluster[4], "alone " .. heal)
      cluster:heal()
      cluster:sleep(15000)
      for _, set in ipairs(add(cluster[1], "healed")) do assert.same(expected, set) end
    end
  end)
end
