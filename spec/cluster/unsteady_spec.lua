-- A node that keeps dropping out gets no children until it is steady.
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/cluster/unsteady_fixture.lua", "t", _ENV))()
local NODE = fixture.NODE
local CHILDREN = fixture.CHILDREN
local id_of = fixture.id_of
local count_on = fixture.count_on
local flap = fixture.flap
local it_gets_no_children = fixture.it_gets_no_children
local it_freezes = fixture.it_freezes

local MEMBERS = "its connection to the other members"

local function start_hub(choose_strategy)
  local cluster = testing.cluster { node = NODE, setup = function()
    local strategy = choose_strategy and choose_strategy(phub.strategy.partition_tolerance)
    assert(phub.start_link { hub_id = "actors", partition_tolerance_strategy = strategy })
  end }
  cluster[1]:run(function()
    for i = 1, CHILDREN do
      local spec = { id = id_of(i), start = { "spec.support.ballast", "start_link", { {} } } }
      assert(phub.start_child("actors", spec, { awaitable = true }):await().status == "ok")
    end
  end)
  return cluster
end

local function with_leases(strategies) return strategies.static_quorum { quorum_size = 2, startup_confirm = true } end

describe("a node that keeps dropping out", function()
  local function start_with_leases() return start_hub(with_leases) end

  it_gets_no_children("of a hub without a quorum strategy", start_hub, MEMBERS)
  it_gets_no_children("of a hub with leases", start_with_leases, "its")

  it("is not one whose quorum is lost by the restarts of others", function()
    for _, ending in ipairs { "stop", "kill" } do
      local cluster <close> = start_with_leases()
      for _ = 1, 4 do
        for i = 2, 3 do cluster[i][ending](cluster[i]) end
        cluster:sleep(3000)
        for i = 2, 3 do cluster[i]:start() end
        cluster:sleep(8000)
      end
      assert.not_matches("keeps losing", cluster:log())
    end
  end)

  it("takes children if no other node has their code", function()
    local cluster <close> = start_hub(with_leases)
    cluster[3]:run(function()
      package.loaded.rare = { start_link = require "spec.support.ballast".start_link }
      local spec = { id = "rare", start = { "rare", "start_link", { {} } } }
      assert(phub.start_child("actors", spec, { awaitable = true }):await().status == "ok")
    end)
    flap(cluster, 4)
    assert.equal(0, cluster[1]:run(function() return phub.call("actors", "rare", 0) end))
  end)

  it("takes a child that its strategy places nowhere else, and no other child", function()
    local cluster <close> = testing.cluster { node = NODE, setup = function()
      local hashing = phub.strategy.distribution.consistent_hashing
      local on_gpu = setmetatable({ name = "on_gpu" }, { __index = hashing })
      function on_gpu.belongs_to(_, hub, ids, instances, nodes)
        local places = hashing:belongs_to(hub, ids, instances, nodes)
        places.render = { nodes[#nodes]:match "^n3@.*" }
        return places
      end
      assert(phub.start_link { hub_id = "actors", distribution_strategy = on_gpu,
        partition_tolerance_strategy = with_leases(phub.strategy.partition_tolerance) })
    end }
    cluster:sleep(3000)
    cluster[1]:run(function()
      for i = 0, CHILDREN do
        local id = i == 0 and "render" or id_of(i)
        assert(phub.call("actors", { id = id, start = { "spec.support.ballast", "start_link", { {} } } }, 0))
      end
    end)
    flap(cluster, 3)
    assert.equal(0, count_on(cluster[3]))
    assert.equal(cluster[3].name, cluster[1]:run(function() return phub.get_pid("actors", "render").node end))
  end)
end)

describe("a host that keeps freezing", function()
  it_freezes("without a quorum strategy", start_hub)
  it_freezes("with leases", function() return start_hub(with_leases) end)
end)
