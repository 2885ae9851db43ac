-- The owner of a state keeps it through refusals, and reports its loss at a limit. Also the hooks of a handover.
-- quick: handovers
local on = require "spec.handover.on"
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local ID = "server1"
local FOR_EVER = 1e9

-- The first node has the diary. The others join while it defers its move.
local function start(nodes, settings)
  local cluster = testing.cluster { nodes = 1, seed = SEED, timeout = 200000 }
  on(cluster[1], "start", settings)
  on(cluster[1], "open", { ID })
  cluster[1]:run(function() assert(phub.send("h", ID, { stays = true })) end)
  for _ = 2, nodes do
    on(cluster:add(), "start", settings)
  end
  cluster:sleep(1000)
  return cluster
end

local function drain(node)
  return node:run(function()
    assert(phub.send("h", ID, { stays = false }))
    return assert(phub.drain "h")
  end)
end

local function losses(node)
  return node:run(function()
    return tonumber(require "phub.inspect.prometheus".text():match 'lost_handovers_total{hub="h"} (%d+)')
  end)
end

local function assert_kept(node)
  assert.same({ entries = { "opened" }, has_timer = true, is_subscribed = true }, on(node, "read", { ID })[ID])
  assert.equal(0, losses(node))
end

local function listen(node, hook)
  node:run(function()
    _G.heard = {}
    local handler = { id = "spec", fn = function(data) table.insert(_G.heard, data) end }
    assert(phub.hook_manager.register_handler("h", phub.hook[hook], handler))
  end)
  return function() return node:run(function() return _G.heard end) end
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  describe("with " .. migration, function()
    for _, callback in ipairs { "init", "alter" } do
      it(("a state outlasts its node's stop, while %s fails for 55 s"):format(callback), function()
        local cluster <close> = start(2, { migration = migration, stop_ms = 2000 })
        on(cluster[2], "break_callback", callback, 55000)
        cluster[1]:stop()
        cluster:sleep(70000)
        assert_kept(cluster[2])
      end)

      it(("a drain keeps a state, while %s fails everywhere for 50 s"):format(callback), function()
        local cluster <close> = start(2, { migration = migration })
        for _, node in ipairs(cluster) do on(node, "break_callback", callback, 50000) end
        assert.is_nil(drain(cluster[1]).lost)
        assert_kept(cluster[1])
      end)
    end

    for replicas = 1, 2 do
      it(("a stop waits for a capture that fails for 20 s, with %d replicas"):format(replicas), function()
        local cluster <close> = start(2, { migration = migration, replicas = replicas })
        on(cluster[1], "break_callback", "prepare", 20000)
        cluster[1]:stop()
        assert_kept(cluster[2])
        local _, tries = cluster:log():gsub("server1 does not move", "")
        assert(tries > 1 and tries < 40, "the retries do not back off")
      end)
    end

    for healthy = 2, 3 do
      it(("a refused state finds node %d, which alone accepts it"):format(healthy), function()
        local cluster <close> = start(3, { migration = migration })
        on(cluster[5 - healthy], "break_callback", "alter", FOR_EVER)
        cluster[1]:stop()
        cluster:sleep(5000)
        assert_kept(cluster[healthy])
      end)
    end

    it("a child starts fresh after a minute of refusals, and the loss is reported once", function()
      local cluster <close> = start(2, { migration = migration })
      on(cluster[2], "break_callback", "alter", FOR_EVER)
      cluster[1]:stop()
      cluster:sleep(59000)
      assert.equal(0, losses(cluster[2]))
      cluster:sleep(4000)
      assert.equal(1, losses(cluster[2]))
      assert.same({}, on(cluster[2], "read", { ID })[ID].entries)
      assert.equal(1, select(2, cluster:log():gsub("server1 loses its state: [^\n]*alter is out of order", "")))
    end)

    it("a drain waits for a standby that is starting, which takes the subscriptions over", function()
      local cluster <close> = start(1, { migration = migration, replicas = 2 })
      on(cluster:add(), "break_callback", "init", 10000)
      on(cluster[2], "start", { migration = migration, replicas = 2 })
      cluster:sleep(1000)
      assert.same({ moved = 1, forced = 0, kept = 0 }, drain(cluster[1]))
      assert_kept(cluster[2])
    end)

    it("a drain names the state that a running standby refuses", function()
      local cluster <close> = start(2, { migration = migration, replicas = 2 })
      on(cluster[2], "break_callback", "alter", FOR_EVER)
      assert.same({ ID }, drain(cluster[1]).lost)
      assert.equal(1, losses(cluster[1]) + losses(cluster[2]))
    end)

    it("the drain of another node does not name that state", function()
      local cluster <close> = start(3, { migration = migration, replicas = 3 })
      on(cluster[2], "break_callback", "alter", FOR_EVER)
      cluster[3]:run(function()
        local pid = assert(phub.get_pid("h", ID))
        phub.process.send(pid, { stays = true })
        phub.process.sleep(100)
        phub.process.spawn(function() _G.drained = phub.drain("h", { timeout = 30000 }) end)
      end)
      cluster:sleep(1000)
      assert.same({ ID }, drain(cluster[1]).lost)
      cluster:sleep(40000)
      assert.same({ moved = 0, forced = 1, kept = 0 }, cluster[3]:run(function() return _G.drained end))
    end)

    it("handover_delivered names the new owner once, and no failed try", function()
      local cluster <close> = start(2, { migration = migration })
      local heard = listen(cluster[1], "handover_delivered")
      on(cluster[2], "break_callback", "alter", 3000)
      drain(cluster[1])
      assert.equal(1, #heard())
      assert.equal(cluster[2].name, heard()[1].node)
      assert.equal(ID, heard()[1].children[1].spec.id)
    end)

    it("migration_deferred names a child once, when it is due to move", function()
      local cluster <close> = start(1, { migration = migration })
      local heard = listen(cluster[1], "migration_deferred")
      on(cluster:add(), "start", { migration = migration })
      cluster:sleep(1000)
      assert.equal(1, cluster[1]:run(function() return phub.drain("h", { timeout = 20000 }).forced end))
      assert.equal(1, #heard())
      assert.equal(ID, heard()[1].children[1].spec.id)
    end)
  end)
end

it("a leaving node hands over the states that a custom strategy has not moved", function()
  local function setup()
    local idle = { name = "idle", handover = true, init = function() end, handle_migration = function() end }
    assert(phub.start_link { hub_id = "h", migration_strategy = idle })
  end
  local cluster <close> = testing.cluster { nodes = 1, seed = SEED, setup = setup }
  on(cluster[1], "open", { ID })
  cluster:add()
  cluster:sleep(1000)
  cluster[1]:stop()
  assert_kept(cluster[2])
end)

describe("cold_swap", function()
  it("lets a drain name the state that every node refuses for a minute", function()
    local cluster <close> = start(2, { migration = "cold_swap" })
    for _, node in ipairs(cluster) do on(node, "break_callback", "alter", FOR_EVER) end
    assert.same({ ID }, drain(cluster[1]).lost)
    assert.equal(1, losses(cluster[1]))
  end)

  for _, case in ipairs { { 5000, nil, 0 }, { 5000, 6000, 1 }, { 70000, math.huge, 1 }, { 1000, 500, 0 } } do
    local callback_ms, limit, moved = table.unpack(case, 1, 3)
    it(("applies handover_data_wait = %s to callbacks of %d ms"):format(limit, callback_ms), function()
      local cluster <close> = start(2, { migration = "cold_swap", data_wait = limit })
      for _, node in ipairs(cluster) do
        node:run(function() rawset(math, "random", function(_, most) return most end) end)
        on(node, "set_delays", { prepare = callback_ms, alter = callback_ms })
      end
      assert.equal(moved, cluster[1]:run(function()
        assert(phub.send("h", ID, { stays = false }))
        return phub.drain("h", { timeout = 150000 }).moved
      end))
      for _, node in ipairs(cluster) do on(node, "set_delays", {}) end
      assert_kept(cluster[2])
    end)
  end
end)
