-- `phub tail` for servers that are no actors, in simulated clusters.
local json = require "dkjson"
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local ROOM = "spec.support.inspected"
local KINDS = { plain = {}, durable = { durable = true }, once = { durable = true, exactly_once = true } }

local function rooms(nodes)
  return testing.cluster { nodes = nodes, setup = function()
    assert(phub.start_link {
      hub_id = "rooms", migration_strategy = phub.strategy.migration.hot_swap { handover = true },
      partition_tolerance_strategy = phub.strategy.partition_tolerance.majority_quorum { initial_cluster_size = nodes },
    })
  end }
end

local function open(node, ...) node:run(function(...) require(ROOM).open(...) end, ...) end

local function call(node, id, ...) return node:run(function(...) return (phub.call("rooms", id, { ... })) end, ...) end

-- Starts a tail. The result reads its lines so far.
local function tail(node, ...)
  local host = phub_command.start(node, { "tail", "--json", ... })
  host:run(function()
    phub.process.sleep(500)
    _G.lines = {}
    function io.stdout:write(text) return table.insert(_G.lines, text) or self end -- luacheck: ignore 122
  end)
  return function()
    node.cluster:sleep(1500)
    local lines = {}
    for _, text in ipairs(host:run(function() return _G.lines end)) do lines[#lines + 1] = json.decode(text) end
    return lines
  end, host
end

local function summaries(lines)
  local texts = {}
  for i, line in ipairs(lines) do
    local reason = line.reason and ": " .. line.reason:gsub("^.*: ", "") or ""
    texts[i] = ("%s %s%s"):format(line.method, line.outcome, reason)
  end
  return texts
end

describe("phub tail of a plain server", function()
  for kind, fields in pairs(KINDS) do
    it("shows the callbacks of a " .. kind .. " child across a restart, and messages only with --args", function()
      local cluster <close> = rooms(2)
      open(cluster[1], "hall", fields)
      open(cluster[1], "other", fields)
      local brief, detailed = tail(cluster[1], "hall"), tail(cluster[2], "hall", "--args")
      call(cluster[1], "other", "add", 1)
      call(cluster[1], "hall", "add", 4242)
      cluster[2]:run(function() phub.cast("rooms", "hall", { "add", 1 }) end)
      cluster:sleep(100)
      call(cluster[1], "hall", "refuse", "full")
      call(cluster[1], "hall", "fail", "boom")
      cluster:sleep(100)
      call(cluster[1], "hall", "stop", "closing")
      local lines = {}
      for _, line in ipairs(brief()) do lines[#lines + 1] = line.method:find "^handle" and line or nil end
      assert.same({ "handle_call ok", "handle_cast ok", "handle_call refused: full", "handle_call failed: boom",
        "handle_call stopped: closing" }, summaries(lines))
      assert.matches("^<" .. cluster[1].name:gsub("%p", "%%%0"), lines[1].sender)
      assert.equal("a process of " .. cluster[2].name, lines[2].sender)
      assert.same({ "hall", "rooms" }, { lines[1].actor, lines[1].hub })
      assert.is_true(lines[1].ms >= 0)
      assert.is_nil(lines[1].args or lines[1].result)
      assert.same({ { { "add", 4242 } }, 4242 }, { detailed()[1].args, detailed()[1].result })
    end)
  end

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

  it("shows the actors of a node that defines their type after it has joined", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = function()
      phub.process.sleep(200)
      local Counter = phub.actor("counter", { state = {} })
      function Counter.touch() return phub.node.self() end
      assert(phub.actor.start {})
    end }
    cluster[2]:stop()
    local read = tail(cluster[1], "counter")
    cluster[2]:start()
    cluster:sleep(50) -- the new node is asked every 20 ms
    cluster[2]:run(function()
      for i = 1, 20 do assert(phub.actor("counter")(tostring(i)):touch()) end
    end)
    local nodes = {}
    for i, line in ipairs(read()) do nodes[i] = line.node end
    assert.equal(20, #nodes)
    assert.matches(cluster[2].name, table.concat(nodes), 1, true)
  end)

  for kind, fields in pairs(KINDS) do
    it("runs no metamethod of the reply of a " .. kind .. " child", function()
      local cluster <close> = rooms(1)
      open(cluster[1], "hall", fields)
      cluster[1]:run(function()
        local Base = { __eq = function(a, b) return a.x == b.x end }
        local Derived = setmetatable({}, Base)
        require(ROOM).point = function() return setmetatable({ x = 1 }, Derived) end
      end)
      local read = tail(cluster[1], "hall", "--args")
      assert.same({ x = 1 }, call(cluster[1], "hall", "run", "point"))
      assert.same({ "handle_call ok" }, summaries(read()))
    end)
  end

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

  it("names the cause of a refusal, which is not the release", function()
    local cluster <close> = rooms(2)
    cluster[2]:run(function() phub.process.register("plain", phub.process.spawn(phub.process.receive)) end)
    local function refusal(...) return table.concat({ phub_command(cluster[1], { ... }) }, " ") end
    assert.matches("^1 .*plain is no gen_server", refusal("tail", "plain"))
    assert.matches("^1 .*no child or process has that name\n$", refusal("tail", "nobody"))
    assert.matches("^1 .*no node runs actors", refusal "tail")
    assert.matches("^1 .*runs no actors\n$", refusal("history", "room:1"))
  end)
end)
