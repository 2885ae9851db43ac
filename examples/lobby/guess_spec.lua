-- Tests the lobbies of guess.lua in simulated clusters. Run with: busted --lua=lua5.4 examples/lobby/guess_spec.lua
package.path = "examples/lobby/?.lua;" .. package.path
local testing = require "phub.testing"
local phub = require "phub"

-- Starts the hub on each node, with the same options as lobby.lua.
local function serve() assert(phub.start_link { hub_id = "lobbies" }) end

local lobby = { id = "/chess", start = { "guess", "start", { "/chess" } }, durable = true, sleep_after = 5000 }

-- Adds a player who stays in the lobby. Returns the points of all players.
local function enter(player)
  phub.process.spawn(function()
    phub.topic.subscribe("/chess", { info = player })
    phub.process.sleep(math.huge)
  end)
  return assert(phub.call("lobbies", lobby, "enter")).points
end

-- Makes a player try all numbers, and so win at least one point.
local function play(player)
  for number = 1, 100 do assert(phub.call("lobbies", lobby, { player = player, text = tostring(number) })) end
end

describe("a lobby", function()
  it("keeps the points of its players in a rolling restart", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = serve }
    cluster[1]:run(enter, "ann")
    cluster[1]:run(play, "ann")
    local points = cluster[1]:run(enter, "bob")
    for _, node in ipairs(cluster) do
      node:stop()
      node:start()
      cluster:settle()
    end
    assert.same(points, cluster[1]:run(enter, "ann"))
  end)
end)

describe("a lobby on a node that crashes or stops at random, and a slow network", function()
  it("keeps the points with each of 100 seeds", function()
    testing.seeds(100, function()
      local cluster <close> = testing.cluster { nodes = 3, setup = serve }
      cluster[1]:run(enter, "ann")
      cluster[1]:run(play, "ann")
      local points = cluster[1]:run(enter, "ann")
      cluster:faults { n = 10, kinds = { "kill", "stop", "slow" }, nodes = { 2 } }
      cluster:settle()
      assert.same(points, cluster[3]:run(enter, "bob"))
    end)
  end)
end)

describe("an empty lobby", function()
  it("sleeps, and has the points when a player returns ten minutes later", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = serve }
    cluster[1]:run(play, "ann")
    local points = cluster[1]:run(phub.call, "lobbies", lobby, "enter").points
    cluster:sleep(600000)
    assert.equal("asleep", select(4, cluster[2]:run(phub.child_lookup, "lobbies", "/chess", { with_metadata = true })))
    assert.same(points, cluster[2]:run(enter, "ann"))
  end)
end)
