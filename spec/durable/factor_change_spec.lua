-- A rolling restart that changes the replication factor keeps all states, also those that are on the move.
local testing = require "phub.testing"
local phub = require "phub"
local size = require "spec.support.size"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 20
local LATENCY = 20

local function setup(factor, migration, replaces, model)
  local tally = {}
  function tally.start(init_ms) return phub.gen_server.start_link(tally, init_ms) end
  function tally.init(init_ms)
    phub.process.sleep(tally.init_ms or math.random(0, init_ms))
    return { count = 0 }
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  if replaces then
    function tally.alter_handover_state(_, given) return given end
  end
  package.loaded.tally = tally
  local options = { replication_factor = factor, replication_model = model or "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    redundancy_strategy = factor > 1 and phub.strategy.redundancy.replication(options) or nil,
  })
end

local function await_peers(count)
  while #phub.nodes "h" ~= count do phub.process.sleep(1) end
end

local function increment_all(count)
  local sum = 0
  for i = 1, count do
    sum = sum + assert(phub.call("h", { id = "t" .. i, start = { "tally", "start", { i % 2 * 40 } } }, "add"))
  end
  return sum
end

for seed = FIRST_SEED, FIRST_SEED + size(2, 8) - 1 do
  for _, migration in ipairs { "hot_swap", "cold_swap" } do
    for init_ms, keeps in pairs { [20000] = true, [100000] = false } do
      it(("with seed %d, %s waits a limited time for starts of %d ms"):format(seed, migration, init_ms), function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _, factor in ipairs { 1, 2, 2 } do cluster:add():run(setup, factor, migration) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN)
        for _, node in ipairs(cluster) do node:run(function(ms) package.loaded.tally.init_ms = ms end, init_ms) end
        cluster[1]:stop()
        cluster:sleep(300000)
        local lost = 2 * CHILDREN - cluster[2]:run(increment_all, CHILDREN)
        local _, logged = cluster:log():gsub("loses its state", "")
        assert.is_true(lost <= (keeps and 0 or logged))
      end)
    end

    for _, factors in ipairs { { 1, 2 }, { 2, 1, 2 }, { 3, 2, 1 } } do
      it(("with seed %d, %s keeps states through the factors %s"):format(seed, migration, table.concat(factors, ", ")),
        function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          local oldest = 1
          local function add(factor)
            local node = cluster:add()
            cluster:sleep(50)
            cluster:slow(0, LATENCY)
            node:run(setup, factor, migration, seed % 2 == 0)
            for i = oldest, #cluster do cluster[i]:run(await_peers, #cluster - oldest) end
          end
          for _ = 1, 2 do add(factors[1]) end
          assert.equal(CHILDREN, cluster[1]:run(increment_all, CHILDREN))
          for step = 2, #factors do
            for _ = 1, 2 do
              add(factors[step])
              cluster:sleep(seed * 11 % (4 * LATENCY))
              cluster[oldest]:stop()
              oldest = oldest + 1
            end
          end
          cluster:sleep(15000)
          assert.equal(2 * CHILDREN, cluster[oldest]:run(increment_all, CHILDREN))
        end)
    end
  end
end

-- The second node has the newcomer's strategy, but keeps standbys for as long as the first one is a member.
for _, model in ipairs { "none", "active_active" } do
  it(("a node that joins with the model %s calls no standby before it has met the active replica"):format(model),
    function()
      for seed = FIRST_SEED, FIRST_SEED + size(10, 50) - 1 do
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        local factor = model == "none" and 1 or 2
        cluster:add():run(setup, 2, "hot_swap")
        cluster[1]:run(increment_all, 2)
        cluster:add():run(setup, factor, "hot_swap", false, model)
        cluster:sleep(1000)
        local newcomer = cluster:add()
        cluster:sleep(1000)
        cluster:slow(0, 10 * LATENCY)
        newcomer:run(setup, factor, "hot_swap", false, model)
        assert.equal(2, newcomer:run(function() return phub.call("h", "t1", "add") end), "seed " .. seed)
      end
    end)
end
