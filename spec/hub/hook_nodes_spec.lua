-- skip: valgrind (simulated clusters take too long)
-- The nodes that the data of hooks names.
local phub = require "phub"
local testing = require "phub.testing"

local function start_hub(config, hook)
  local events = {}
  package.loaded.recorder = { events = events }
  package.loaded.idle = { start = function() return phub.gen_server.start_link { init = os.time } end }
  config.hub_id = "h"
  config.hooks = { [phub.hook[hook]] = { { id = "record", fn = function(data) table.insert(events, data) end } } }
  assert(phub.start_link(config))
end

local function seen() return package.loaded.recorder.events end

it("pre_children_start names the node at which a child arrives, also under max_load", function()
  local cluster <close> = testing.cluster { nodes = 3, setup = function()
    start_hub({
      distribution_strategy = phub.strategy.distribution.consistent_hashing { max_load = 1.05 },
      migration_strategy = phub.strategy.migration.hot_swap {},
    }, "pre_children_start")
  end }
  cluster[1]:run(function()
    local specs = {}
    for i = 1, 200 do specs[i] = { id = "idle" .. i, start = { "idle", "start" } } end
    assert(phub.start_children("h", specs, { awaitable = true }):await():format())
  end)
  local new = cluster:add()
  cluster:settle()
  local events = new:run(seen)
  assert.truthy(events[1])
  for _, event in ipairs(events) do
    for _, child in ipairs(event.children) do assert.same({ new.name }, child.nodes) end
  end
end)

it("scoreboard_updated lists no observer", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = function()
    start_hub({
      distribution_strategy = phub.strategy.distribution.centralized_load_balancer {},
      runs_children = phub.node.self():find "^n1" ~= nil,
    }, "scoreboard_updated")
  end }
  cluster:sleep(25000)
  local scoreboard = table.remove(cluster[2]:run(seen)).scoreboard
  assert.truthy(scoreboard[cluster[1].name])
  assert.is_nil(scoreboard[cluster[2].name])
end)
