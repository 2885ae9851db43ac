-- What sharing_spec.lua shares with its counterpart in spec/app.
local folders = require "spec.support.folders"
local graphs = require "spec.support.graphs"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"
local SEED = require "spec.support.seed"

local SLEEP_MS = 2000
local SHARED, SPLIT = "{a={},b=#2,}", "{a={},b={},}"

local SAVERS = {
  graphs.spec("durable", "whole", { durable = true, sleep_after = SLEEP_MS }),
  graphs.spec("versioned", "versioned", { durable = true }),
  graphs.spec("callbacks", "callbacks", { durable = true }),
  graphs.spec("explicit", "explicit"),
}

local function new_cluster(options)
  local folder = folders.new_in_memory()
  local swap, has_database = options.swap or "hot_swap", options.has_database
  local nodes = options.nodes or 3
  return testing.cluster { nodes = nodes, seed = options.seed, setup = function()
    local tolerance = phub.strategy.partition_tolerance
    local quorum = tolerance.static_quorum { quorum_size = nodes // 2 + 1, startup_confirm = true }
    assert(phub.start_link {
      hub_id = "h",
      storage = has_database and "postgresql://db" or folder .. "/" .. phub.node.self():match "%d+",
      migration_strategy = phub.strategy.migration[swap] { handover = true },
      partition_tolerance_strategy = not has_database and quorum or nil,
      dsup_max_restarts = 1000,
    })
  end }
end

local function call(spec, request) return assert(phub.call("h", spec, request or {}, 60000)) end

local function crash(spec)
  call(spec)
  phub.process.kill(assert(phub.get_pid("h", spec.id)), "kill")
end

local function fetch(spec) assert(phub.migrate_child("h", spec.id, phub.node.self())) end

local function it_is_restored(savers)
  it("stays one through a backup and a restore", function()
    local file = folders.new() .. "/backup.phub"
    do
      local cluster <close> = new_cluster { nodes = 1 }
      for _, spec in ipairs(savers) do cluster[1]:run(call, spec, { share = true }) end
      assert.equal(0, (simulated_command(cluster[1], { "backup", file })))
    end
    local cluster <close> = new_cluster { nodes = 1 }
    assert.equal(0, simulated_command(cluster[1], { "restore", file }))
    for _, spec in ipairs(savers) do assert.equal(SHARED, cluster[1]:run(call, spec), spec.id) end
  end)
end

local function it_stays_one(savers, movers, has_database)
  it("stays one in random graphs, with " .. (has_database and "a database" or "directories"), function()
    testing.seeds(3, function(seed)
      local swap = seed % 2 == 0 and "hot_swap" or "cold_swap"
      local cluster <close> = new_cluster { seed = seed, swap = swap, has_database = has_database }
      local expected, shared = {}, 0
      local function change_and(specs, event)
        for _, spec in ipairs(specs) do
          local request = { seed = math.random(1 << 40), count = math.random(12), attach = math.random(4) == 1 }
          expected[spec.id] = cluster[math.random(3)]:run(call, spec, request)
          if expected[spec.id]:find "#" then shared = shared + 1 end
        end
        event(specs)
        for _, spec in ipairs(specs) do assert.equal(expected[spec.id], cluster[1]:run(call, spec), spec.id) end
      end
      local function on_each(action)
        return function(specs)
          for _, spec in ipairs(specs) do cluster[math.random(3)]:run(action, spec) end
        end
      end
      for _ = 1, 3 do
        change_and(savers, on_each(crash))
        change_and(savers, function() cluster:sleep(3 * SLEEP_MS) end)
        change_and(savers, on_each(fetch))
        change_and(movers, on_each(fetch))
      end
      change_and(savers, function()
        for _, node in ipairs(cluster) do node:kill() end
        for _, node in ipairs(cluster) do node:start() end
      end)
      assert.is_true(shared > 20 * (#savers + #movers) // 7, shared)
      assert.is_nil(cluster:log():match "[^\n]*another place[^\n]*")
    end, SEED)
  end)
end

local function it_is_saved(savers)
  it("is saved when a callback changes nothing else, and so is its end", function()
    local cluster <close> = new_cluster { nodes = 1 }
    for _, spec in ipairs(savers) do
      for _, step in ipairs { { {}, SPLIT }, { { share = true }, SHARED }, { { split = true }, SPLIT } } do
        assert.equal(step[2], cluster[1]:run(call, spec, step[1]))
        cluster[1]:run(crash, spec)
        assert.equal(step[2], cluster[1]:run(call, spec), spec.id)
      end
    end
  end)
end

return {
  SLEEP_MS = SLEEP_MS,
  SHARED = SHARED,
  SAVERS = SAVERS,
  new_cluster = new_cluster,
  call = call,
  fetch = fetch,
  it_is_restored = it_is_restored,
  it_stays_one = it_stays_one,
  it_is_saved = it_is_saved,
}
