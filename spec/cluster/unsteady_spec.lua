-- A node that keeps dropping out gets no children until it is steady.
local command = require "spec.support.simulated_command"
local phub = require "phub"
local testing = require "phub.testing"

local NODE = { heartbeat_timeout = 2000 }
local CHILDREN, STEADY_MS = 30, 65000

local function id_of(i) return "cart:" .. i end

local function start_actors(storage, nodes)
  local cluster = testing.cluster { nodes = nodes, actors = { "spec/support/carts.lua", storage = storage },
    node = NODE }
  cluster[1]:run(function()
    for i = 1, CHILDREN do assert(require "phub.actor" "cart"(i):add()) end
  end)
  return cluster
end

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

-- Wakes all children, and counts those on the node.
local function count_on(node)
  return node:run(function()
    local n = 0
    for i = 1, CHILDREN do
      if package.loaded["phub.actor"] then assert(require "phub.actor" "cart"(i):add()) end
      local pid = assert(phub.get_pid("actors", id_of(i)))
      if pid.node == phub.node.self() then n = n + 1 end
    end
    return n
  end)
end

local function flap(cluster, times, sides, down_ms)
  for _ = 1, times do
    cluster:cut(table.unpack(sides or { { 1, 2 }, { 3 } }))
    cluster:sleep(down_ms or 4000)
    cluster:heal()
    cluster:sleep(8000)
  end
end

local function status(cluster) return (select(2, command(cluster[1], { "status" }))) end

local function with_leases(strategies) return strategies.static_quorum { quorum_size = 2, startup_confirm = true } end

describe("a node that keeps dropping out", function()
  local MEMBERS, DATABASE = "its connection to the other members", "postgresql://db/app"
  local function start_on_database() return start_actors(DATABASE) end
  local function start_with_leases() return start_hub(with_leases) end

  for _, case in ipairs {
    { "of actors with directories", start_actors, MEMBERS },
    { "of actors with PostgreSQL", start_on_database, MEMBERS },
    { "of its database", start_on_database, "its session in the database", { { "database" }, { 3 } }, 6000 },
    { "of a hub without a quorum strategy", start_hub, MEMBERS },
    { "of a hub with leases", start_with_leases, "its" },
  } do
    local name, start, reason, sides, down_ms = table.unpack(case)
    it(name .. " gets no children until it is steady", function()
      local cluster <close> = start()
      flap(cluster, 2, sides, down_ms)
      assert(count_on(cluster[3]) > 0)
      flap(cluster, 1, sides, down_ms)
      assert.equal(0, count_on(cluster[3]))
      local text = status(cluster)
      assert.matches("takes no children, because it keeps losing " .. reason, text, 1, true)
      assert.not_matches("drained", text)
      assert.equal(1, (command(cluster[1], { "ready" })))
      cluster:sleep(STEADY_MS)
      assert(count_on(cluster[3]) > 0)
      assert.equal(0, (command(cluster[1], { "ready" })))
    end)
  end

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

  it("takes the children if an operator has drained the others", function()
    local cluster <close> = start_actors()
    for i = 1, 2 do cluster[i]:run(function() assert(phub.drain "actors") end) end
    flap(cluster, 4)
    assert.equal(CHILDREN, count_on(cluster[3]))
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

  it("leaves the work to most nodes if all links flap", function()
    local cluster <close> = start_actors(nil, 5)
    flap(cluster, 4, { { 1 }, { 2 }, { 3 }, { 4 }, { 5 } })
    local working = 0
    for _, node in ipairs(cluster) do working = working + math.min(count_on(node), 1) end
    assert(working >= 3, working)
  end)
end)

describe("a host that keeps freezing", function()
  local function freeze(cluster, numbers, ms)
    for _ = 1, 4 do
      for _, i in ipairs(numbers) do cluster[i]:pause() end
      cluster:sleep(ms or 4000)
      for _, i in ipairs(numbers) do cluster[i]:resume() end
      cluster:sleep(8000)
    end
  end

  local function was_unsteady(node)
    return node.cluster:log():find(("%%d  %d [^\n]*this node keeps losing"):format(node.number)) ~= nil
  end

  for name, start in pairs {
    ["with directories"] = start_actors,
    ["without a quorum strategy"] = start_hub,
    ["with leases"] = function() return start_hub(with_leases) end,
  } do
    it(name .. " is unsteady", function()
      local cluster <close> = start()
      freeze(cluster, { 3 })
      assert.equal(0, count_on(cluster[3]))
      assert.is_true(was_unsteady(cluster[3]))
      assert.is_false(was_unsteady(cluster[1]) or was_unsteady(cluster[2]))
    end)

    it(name .. " does not make a healthy minority unsteady", function()
      for _, ms in ipairs { 1700, 4000 } do
        local cluster <close> = start()
        freeze(cluster, { 2, 3 }, ms)
        assert.is_false(was_unsteady(cluster[1]))
      end
    end)

    it(name .. " is not unsteady if all nodes freeze together", function()
      local cluster <close> = start()
      freeze(cluster, { 1, 2, 3 })
      assert.not_matches("keeps losing", cluster:log())
    end)
  end
end)
