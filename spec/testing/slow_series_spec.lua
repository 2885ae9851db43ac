-- Random series of joins and graceful stops keep every state, although starts and handovers are slow.
-- All delays are within the limits of doc/hubs/moving.md. slow_start_spec.lua has the directed tests.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 40
local CHILDREN, STEPS = 12, 7
local STOP_MS = 62000 -- dsup_shutdown_timeout, and the time to close the links

local function setup(factor, migration, delays)
  local tally = { delays = delays }
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init()
    phub.process.sleep(math.random(0, tally.delays.init))
    return { count = 0 }
  end
  function tally.alter_handover_state(_, given)
    phub.process.sleep(math.random(0, tally.delays.alter))
    return given
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.tally = tally
  local options = { replication_factor = factor, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    redundancy_strategy = factor > 1 and phub.strategy.redundancy.replication(options) or nil,
  })
end

local function set_delays(delays) package.loaded.tally.delays = delays end

local function await_peers(count)
  while #phub.nodes "h" ~= count do phub.process.sleep(5) end
end

local function increment_all(children, expected)
  for i = 1, children do
    local count = assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, "add"))
    assert(count == expected, ("t%d has the count %d"):format(i, count))
  end
end

local function pick(list) return list[math.random(#list)] end

local QUICK = { init = 0, alter = 0 }

for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
  it(("with seed %d, joins and graceful stops keep all states"):format(seed), function()
    math.randomseed(seed)
    local old_factor, new_factor = table.unpack(pick { { 1, 1 }, { 2, 2 }, { 2, 2 }, { 3, 3 }, { 1, 2 }, { 2, 1 } })
    local migration, latency_ms = pick { "hot_swap", "cold_swap" }, pick { 2, 30, 200 }
    local cluster <close> = testing.cluster { nodes = 0, seed = seed, timeout = STOP_MS }
    local members, alter_ms = {}, pick { 2500, 9000, 55000, 55000 }
    local function random_delays() return { init = pick { 0, 50, 3000, 8000 }, alter = alter_ms } end
    local function join(factor, delays)
      members[#members + 1] = cluster:add()
      cluster:slow(0, latency_ms)
      members[#members]:run(setup, factor, migration, delays)
      for _, member in ipairs(members) do member:run(await_peers, #members - 1) end
    end

    for _ = 1, pick { 1, 2 } do join(old_factor, QUICK) end
    cluster:settle()
    members[1]:run(increment_all, CHILDREN, 1)
    cluster:sleep(1000)
    for _, member in ipairs(members) do member:run(set_delays, random_delays()) end
    for _ = 1, STEPS do
      if #members == 1 or pick { true, false } then
        join(new_factor, random_delays())
      else
        table.remove(members, pick { 1, 1, 2 }):stop()
      end
      cluster:sleep(pick { 0, 30, 300, 2000, 6000, 25000 })
    end

    for _, member in ipairs(members) do member:run(set_delays, QUICK) end
    cluster:sleep(200000)
    assert.is_nil(cluster:log():match "[^\n]*loses its state[^\n]*")
    members[1]:run(increment_all, CHILDREN, 2)
  end)
end
