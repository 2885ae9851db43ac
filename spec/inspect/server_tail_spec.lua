-- `phub tail` for servers that are no actors, in simulated clusters.
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/inspect/server_tail_fixture.lua", "t", _ENV))()
local ROOM = fixture.ROOM
local rooms = fixture.rooms
local open = fixture.open
local tail = fixture.tail
local summaries = fixture.summaries
local it_shows_callbacks = fixture.it_shows_callbacks
local it_runs_no_metamethod = fixture.it_runs_no_metamethod

describe("phub tail of a plain server", function()
  it_shows_callbacks("plain", {})
  it_shows_callbacks("durable", { durable = true })

  it("misses no call while the child moves", function()
    testing.seeds(3, function()
      local cluster <close> = rooms(3)
      open(cluster[1], "hall")
      local read = tail(cluster[1], "hall", "--args")
      cluster[1]:run(function()
        phub.process.spawn(function()
          for _ = 1, 200 do
            assert(phub.call("rooms", "hall", { "add", 1 }))
            phub.process.sleep(10)
          end
        end)
        for _, node in ipairs(phub.nodes("rooms", { include_local = true })) do
          phub.process.sleep(400)
          local moved = phub.migrate_child("rooms", "hall", node)
          assert(moved or phub.get_pid("rooms", "hall").node == node)
        end
      end)
      cluster:sleep(2000)
      local results, nodes = {}, {}
      for _, line in ipairs(read()) do
        if line.method == "handle_call" then results[line.result] = true end
        nodes[line.node] = true
      end
      for i = 1, 200 do assert.is_true(results[i], i) end
      for _, node in ipairs(cluster) do assert.is_true(nodes[node.name]) end
    end)
  end)

  it("misses no call when the child moves to a node that has just joined, and when that node leaves", function()
    testing.seeds(3, function()
      local cluster <close> = rooms(3)
      cluster[3]:stop()
      open(cluster[1], "hall")
      local read = tail(cluster[1], "hall", "--args")
      cluster[1]:run(function()
        phub.process.spawn(function()
          for _ = 1, 300 do
            assert(phub.call("rooms", "hall", { "add", 1 }))
            phub.process.sleep(10)
          end
        end)
      end)
      cluster:sleep(630)
      cluster[3]:start()
      cluster[3]:run(function()
        while not phub.migrate_child("rooms", "hall", phub.node.self()) do
          local pid = phub.get_pid("rooms", "hall")
          if pid and pid.node == phub.node.self() then break end
          phub.process.sleep(5)
        end
      end)
      cluster:sleep(1250)
      cluster[3]:stop()
      cluster:sleep(5000)
      local nodes = {}
      for _, line in ipairs(read()) do
        if line.method == "handle_call" then nodes[line.result] = line.node end
      end
      for i = 1, 300 do assert.is_string(nodes[i], i) end
      assert.matches(cluster[3].name, table.concat(nodes), 1, true)
    end)
  end)

  it_runs_no_metamethod("plain", {})
  it_runs_no_metamethod("durable", { durable = true })

  it("takes a name or a pid, shows timers and a killed callback, and leaves no tap behind", function()
    local cluster <close> = rooms(2)
    local pid = cluster[2]:run(function()
      require(ROOM).tick = function() return phub.gen_server.timer("tick", 10) end
      return tostring(assert(phub.gen_server.start(require(ROOM), nil, { name = "named" })))
    end)
    local by_name, first = tail(cluster[1], "named")
    local by_pid, second = tail(cluster[1], pid)
    cluster[2]:run(function()
      phub.gen_server.call("named", { "run", "tick" })
      phub.process.sleep(100)
      phub.gen_server.get_state "named"
      phub.gen_server.cast("named", { "hang" })
      phub.process.sleep(100)
      phub.process.kill(phub.process.whereis "named", "kill")
    end)
    assert.same({ "handle_call ok", "handle_info ok", "handle_cast killed" }, summaries(by_name()))
    assert.same(summaries(by_name()), summaries(by_pid()))
    assert.equal("timer", by_name()[2].sender)
    cluster.world:kill(first.number)
    cluster.world:kill(second.number)
    cluster:sleep(80000)
    assert.is_nil(cluster[2]:run(function() return require "phub.internal.taps".begin and true end))
  end)
end)
