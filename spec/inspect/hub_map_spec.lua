-- What the console's view of a hub gets from the nodes.
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local function read_map(text) return assert(require "phub.inspect.hub_map".read("rooms", text)) end

local function wall() return require "phub.core".wall() end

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
      assert.same({ "moved", "room1", from, to, "request" }, { move.kind, move.id, move.from, move.node, move.cause })
      assert.same({ 200, 60 }, { map.places[1].count + map.places[2].count, #map.places[1].ids })
    end
    local places = cluster[3]:run(read_map, "room200").places
    assert.equal("room200", places[1].ids[1] or places[2].ids[1])
  end)

  for _, kind in ipairs { "plain", "durable" } do
    it(("names the source and the cause of each move of a %s child, whatever went before"):format(kind), function()
      finally(folders.remove)
      local cluster <close> = testing.cluster { nodes = 5, timeout = 300000 }
      for _, node in ipairs(cluster) do
        node:run(function(storage) assert(phub.start_link { hub_id = "rooms", storage = storage }) end, folders.new())
      end
      cluster:settle()
      local function read_homes()
        local homes = {}
        for i = 1, 15 do homes["room" .. i] = phub.get_pid("rooms", "room" .. i).node end
        return homes
      end
      cluster[1]:run(function(fields)
        for i = 1, 15 do require "spec.support.inspected".open("room" .. i, fields) end
      end, { durable = kind == "durable" or nil })

      local function check(cause, act)
        local before, began, moved = cluster[1]:run(read_homes), cluster[1]:run(wall), 0
        act()
        cluster:sleep(4000)
        local after = cluster[1]:run(read_homes)
        for id, node in pairs(after) do moved = moved + (node ~= before[id] and 1 or 0) end
        assert.is_true(moved > 0)
        for _, event in ipairs(cluster[1]:run(read_map, "").events) do
          if event.time >= began then
            assert.same({ before[event.id], after[event.id], cause }, { event.from, event.node, event.cause })
            moved = moved - 1
          end
        end
        assert.equal(0, moved)
      end
      check("loss", function() cluster[5]:kill() end)
      check("drain", function() cluster[4]:run(function() assert(phub.drain "rooms") end) end)
      check("placement", function() cluster[4]:run(function() assert(phub.undrain "rooms") end) end)
      check("stop", function() cluster[3]:stop() end)
    end)
  end
end)
