-- What the console's view of a hub gets from the nodes.
local phub = require "phub"
local testing = require "phub.testing"

local function read_map(text) return assert(require "phub.inspect.hub_map".read("rooms", text)) end

describe("the map of a hub", function()
  it("has the moves and restarts of all nodes, also for a node without that hub", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    for i = 1, 2 do
      cluster[i]:run(function()
        local strategy = phub.strategy.migration.hot_swap { handover = true }
        assert(phub.start_link { hub_id = "rooms", migration_strategy = strategy })
      end)
    end
    cluster:settle()
    local from, to = cluster[1]:run(function(one, two)
      for i = 1, 200 do require "spec.support.inspected".open("room" .. i) end
      local home = phub.get_pid("rooms", "room1").node
      local other = home == one and two or one
      assert(phub.migrate_child("rooms", "room1", other))
      phub.process.sleep(1000)
      phub.process.kill(phub.get_pid("rooms", "room2"), "kill")
      phub.process.sleep(1000)
      return home, other
    end, cluster[1].name, cluster[2].name)
    for _, node in ipairs(cluster) do
      local map = node:run(read_map, "")
      local restart, move = table.unpack(map.events)
      assert.same({ 1, 1, 2 }, { map.moves, map.restarts, #map.events })
      assert.same({ "restarted", "room2" }, { restart.kind, restart.id })
      assert.same({ "moved", "room1", from, to }, { move.kind, move.id, move.from, move.node })
      assert.same({ 200, 60 }, { map.places[1].count + map.places[2].count, #map.places[1].ids })
    end
    local places = cluster[3]:run(read_map, "room200").places
    assert.equal("room200", places[1].ids[1] or places[2].ids[1])
  end)
end)
