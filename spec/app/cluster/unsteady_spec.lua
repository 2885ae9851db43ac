-- A node of actors that keeps dropping out gets no children until it is steady.
local command = require "spec.support.simulated_command"
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/cluster/unsteady_fixture.lua", "t", _ENV))()
local NODE = fixture.NODE
local CHILDREN = fixture.CHILDREN
local STEADY_MS = fixture.STEADY_MS
local count_on = fixture.count_on
local flap = fixture.flap
local status = fixture.status
local it_gets_no_children = fixture.it_gets_no_children
local it_freezes = fixture.it_freezes

local MEMBERS, DATABASE = "its connection to the other members", "postgresql://db/app"

local function start_actors(storage, nodes)
  local cluster = testing.cluster { nodes = nodes, actors = { "spec/app/support/carts.lua", storage = storage },
    node = NODE }
  cluster[1]:run(function()
    for i = 1, CHILDREN do assert(require "phub.actor" "cart"(i):add()) end
  end)
  return cluster
end

describe("a node that keeps dropping out", function()
  local function start_on_database() return start_actors(DATABASE) end

  it_gets_no_children("of actors with directories", start_actors, MEMBERS)
  it_gets_no_children("of actors with PostgreSQL", start_on_database, MEMBERS)
  it_gets_no_children("of its database", start_on_database, "its session in the database",
    { { "database" }, { 3 } }, 6000)

  it("keeps its vote", function()
    local cluster <close> = start_actors()
    flap(cluster, 3)
    cluster[2]:kill()
    cluster:sleep(5000)
    assert.equal(0, count_on(cluster[3]))
    assert.equal(CHILDREN, count_on(cluster[1]))
  end)

  it("neither ends an operator's drain, nor is that drain's end its own", function()
    local cluster <close> = start_actors()
    flap(cluster, 3)
    assert.equal(0, (command(cluster[1], { "drain", cluster[3].name })))
    assert.matches("is drained", status(cluster))
    assert.equal(0, (command(cluster[1], { "drain", "--undo", cluster[3].name })))
    cluster:sleep(2000)
    assert.equal(0, count_on(cluster[3]))
    assert.not_matches("drained", status(cluster))
    assert.equal(0, (command(cluster[1], { "drain", cluster[3].name })))
    cluster:sleep(STEADY_MS)
    assert.equal(0, count_on(cluster[3]))
    assert.not_matches("keeps losing", status(cluster))
  end)

  it("takes the children if an operator has drained the others", function()
    local cluster <close> = start_actors()
    for i = 1, 2 do cluster[i]:run(function() assert(phub.drain "actors") end) end
    flap(cluster, 4)
    assert.equal(CHILDREN, count_on(cluster[3]))
  end)

  it("leaves the work to most nodes if all links flap", function()
    local cluster <close> = start_actors(nil, 5)
    flap(cluster, 4, { { 1 }, { 2 }, { 3 }, { 4 }, { 5 } })
    local working = 0
    for _, node in ipairs(cluster) do working = working + math.min(count_on(node), 1) end
    assert(working >= 3, working)
  end)
end)

describe("a host that keeps freezing", function()
  it_freezes("with directories", start_actors)
end)
