-- extra: a random suite
-- Random histories of hubs with the simulated database, while nodes, the network and the database fail. Calls have to be
-- linearizable under any partition strategy, each timer fires once, no child vanishes, and no stopped one returns.
--
-- PHUB_SPEC_SEEDS=n: so many seeds of each configuration, from PHUB_SPEC_SEED on.
-- timeout: 900
local testing = require "phub.testing"
local history = require "spec.support.history"
local tenants = require "spec.support.tenants"

local FIRST = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 2
local VICTIMS, MEMBER, OBSERVER = { 1, 2, 3 }, 4, 5 -- the last two keep the journals

-- A node that starts while the database is down tries again, as under a supervisor.
local function start_hub(quorum)
  local phub = require "phub"
  local observes = phub.node.self():find "^n5@" ~= nil
  local strategy = quorum and not observes and phub.strategy.partition_tolerance.static_quorum { quorum_size = 3 }
  local config = { hub_id = "h", storage = "postgresql:///test", runs_children = not observes,
    partition_tolerance_strategy = strategy or nil }
  phub.process.spawn(function()
    while not phub.start_link(config) do phub.process.sleep(1000) end
    phub.process.receive()
  end)
end

local function begin_load(name, now)
  local process, lines = require "phub.process", {}
  local offset = now - process.now()
  package.loaded.journal = lines
  require "spec.support.tenants".record(name, function(line) lines[#lines + 1] = line end,
    function() return math.floor((process.now() + offset) * 1000) end)
  require "spec.support.tenants".load(2, 1500)
end

local function journal() return table.concat(package.loaded.journal) end

local function run(seed, quorum, kinds)
  local cluster <close> = testing.cluster {
    nodes = 5, seed = seed, timeout = 600000, setup = function() start_hub(quorum) end,
  }
  local clients = { cluster[MEMBER], cluster[OBSERVER] }
  for _, node in ipairs(clients) do node:run(begin_load, "n" .. node.number, cluster:now()) end
  cluster:faults { n = 14, kinds = kinds, nodes = VICTIMS }
  for _, node in ipairs(clients) do node:run(function() require "spec.support.tenants".stop_load() end) end
  cluster:sleep(10000)
  cluster:settle()
  local fates = tenants.fates(clients[1]:run(journal) .. clients[2]:run(journal))
  clients[seed % 2 + 1]:run(function(...) require "spec.support.tenants".verify(...) end, fates, 30000)
  local counters = {}
  for _, node in ipairs(clients) do history.parse(counters, node:run(journal):gmatch "[^\n]*\n") end
  assert.is_true(history.check(counters) > 20)
end

describe("a hub with the simulated database", function()
  for _, quorum in ipairs { false, true } do
    for _, kinds in ipairs {
      { "database", "database", "kill", "cut" },
      { "cut", "database", "kill", "pause", "slow", "stop" },
      { "database", "kill", "memory" },
    } do
      for seed = FIRST, FIRST + SEEDS - 1 do
        it(("keeps its promises %s a quorum through %s, seed %d"):format(quorum and "with" or "without",
          table.concat(kinds, ", "), seed), function() run(seed, quorum, kinds) end)
      end
    end
  end
end)
