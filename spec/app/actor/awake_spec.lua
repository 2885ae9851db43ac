-- What keeps an actor, or another child with exactly_once, from falling asleep.
local actor = require "phub.actor"
local phub = require "phub"
local testing = require "phub.testing"
local gen_server, process = phub.gen_server, phub.process

local SLEEP_MS, MINUTE = 1000, 60000

local function declare()
  for _, name in ipairs { "seat", "table" } do
    local Place = actor(name, { state = { visits = 0 }, sleep_after = SLEEP_MS })
    function Place:visit() self.visits = self.visits + 1 end
    function Place:work()
      self:visit()
      actor.step("wait", function() process.sleep(10) end)
      Place "called":visit()
      Place("cast", { cast = true }):visit()
      actor.after(MINUTE, "visit")
      phub.future.async(process.sleep, 10):await()
    end
    function Place.hold() process.spawn_link(process.sleep, MINUTE) end
  end
  actor.start()
end

local function is_awake(cluster, hub, id)
  return cluster[1]:run(function() return phub.get_pid(hub, id) ~= nil end)
end

local function count_warnings(cluster) return select(2, cluster:log():gsub("does not fall asleep", "")) end

describe("an actor", function()
  it("is not kept awake by phub's own processes and timers", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = declare }
    cluster[1]:run(function() actor "seat"("a", { key = "first" }):work() end)
    cluster:sleep(5 * SLEEP_MS)
    for _, id in ipairs { "seat:a", "seat:called", "seat:cast" } do assert.is_false(is_awake(cluster, "actors", id)) end
    assert.equal(0, count_warnings(cluster))
  end)

  it("stays awake while its linked process lives, which is logged once for each type", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = declare }
    cluster[1]:run(function()
      for _, place in ipairs { actor "seat" "a", actor "seat" "b", actor "table" "a" } do place:hold() end
    end)
    cluster:sleep(MINUTE - SLEEP_MS)
    assert.is_true(is_awake(cluster, "actors", "seat:b"))
    cluster:sleep(5 * SLEEP_MS)
    assert.is_false(is_awake(cluster, "actors", "seat:b"))
    assert.equal(2, count_warnings(cluster))
  end)
end)

describe("a child with exactly_once", function()
  it("is not kept awake by the init that follows the end of its state", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local pids = cluster[1]:run(function()
      local cart = {}
      package.loaded.cart = cart
      function cart.start() return gen_server.start_link(cart) end
      function cart.init() return { helper = process.spawn_link(process.sleep, math.huge) ~= nil } end
      function cart.handle_call(_, request)
        if request == "close" then return gen_server.stopping("normal", process.self()) end
        return process.self()
      end
      local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 }
      assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
      local spec = {
        id = "c", start = { "cart", "start" }, restart = "transient",
        durable = true, exactly_once = true, sleep_after = SLEEP_MS,
      }
      -- The key keeps the process.
      return { assert(phub.call("h", spec, "close", { key = "k" })), assert(phub.call("h", spec, "get")) }
    end)
    assert.equal(pids[1], pids[2])
    cluster:sleep(5 * SLEEP_MS)
    assert.is_false(is_awake(cluster, "h", "c"))
  end)
end)
