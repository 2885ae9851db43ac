-- What conversion_spec.lua shares with its counterpart in spec/app.
local folders = require "spec.support.folders"
local phub = require "phub"
local tabs = require "spec.support.tabs"
local testing = require "phub.testing"

local PLAIN, DURABLE = tabs.spec "t", tabs.spec("t", true)

local function new_cluster(options)
  local folder = folders.new_in_memory()
  options = options or {}
  local cluster = testing.cluster { nodes = options.nodes or 3, seed = options.seed, setup = function()
    local strategy, number = phub.strategy, phub.node.self():match "%d+"
    local observes = number == options.observer
    assert(phub.start_link {
      hub_id = "h",
      runs_children = not observes,
      storage = not observes and (options.has_database and "postgresql://db" or folder .. "/" .. number) or nil,
      migration_strategy = options.hands_over and strategy.migration.hot_swap { handover = true } or nil,
      redundancy_strategy = options.replicas and strategy.redundancy.replication { replication_factor = 2 },
      child_specs = options.static and { PLAIN },
      dsup_max_restarts = 1000,
    })
  end }
  cluster:settle()
  return cluster
end

-- The reply, or the error as a text.
local function call(target, request, timeout)
  local reply, err = phub.call("h", target, request, timeout or 60000)
  return reply or tostring(err)
end

local function fetch(id) assert(phub.migrate_child("h", id, phub.node.self())) end

local function is_durable(id) return phub.child_lookup("h", id).durable == true end

-- The child runs on the first node, and has the sum 5.
local function start_plain(cluster, spec)
  cluster[1]:run(call, spec or PLAIN, 0)
  cluster[1]:run(fetch, "t")
  assert.equal(5, cluster[1]:run(call, "t", 5))
end

local function restart_all(cluster)
  for _, node in ipairs(cluster) do node:kill() end
  for _, node in ipairs(cluster) do node:start() end
end

local function it_keeps_its_state(name, use)
  it("keeps its state through a crash of all nodes: " .. name, function()
    for _, case in ipairs { { sender = 1 }, { sender = 2 }, { sender = 2, has_database = true } } do
      local cluster <close> = new_cluster(case)
      start_plain(cluster)
      cluster[case.sender]:run(use)
      assert.equal(7, cluster[case.sender]:run(call, "t", 0))
      restart_all(cluster)
      assert.equal(7, cluster[3]:run(call, "t", 0))
      assert.is_true(cluster[3]:run(is_durable, "t"))
    end
  end)
end

return {
  PLAIN = PLAIN,
  DURABLE = DURABLE,
  new_cluster = new_cluster,
  call = call,
  fetch = fetch,
  is_durable = is_durable,
  start_plain = start_plain,
  it_keeps_its_state = it_keeps_its_state,
}
