-- Durable children with sleep_after, on simulated nodes.
-- quick: sleeping children
local folders = require "spec.support.folders"
local phub = require "phub"
local sleeper = require "spec.support.sleeper"
local testing = require "phub.testing"
local process = phub.process

local HOUR = 3600000

local function inits(cluster)
  local sum = 0
  for _, node in ipairs(cluster) do sum = sum + node:run(function() return sleeper.inits end) end
  return sum
end

local function open(node, id, options) return node:run(sleeper.call, sleeper.spec(id, options), "add", 100) end

local function is_asleep(node, id) return node:run(sleeper.waiting, id or "w") == "asleep" end

local function holder(cluster, id)
  for _, node in ipairs(cluster) do
    if node:run(function() return sleeper.inits > 0 and phub.get_pid("h", id) == nil end) then return node end
  end
end

after_each(folders.remove)

for _, mode in ipairs { "memory", "storage", "quorum and storage" } do
  local folder
  local function serve(node)
    node:run(sleeper.start_hub, mode:find "storage" and folder .. "/" .. node.name, mode:find "quorum" and 2)
  end

  local function new_cluster(options)
    local cluster = testing.cluster { nodes = 0, timeout = HOUR, node = options }
    folder = folders.new()
    for _ = 1, 3 do serve(cluster:add()) end
    cluster:settle()
    return cluster
  end

  local function restart(node, how)
    node[how](node)
    node.cluster:sleep(how == "kill" and 12000 or 100)
    node.cluster:settle()
    node:start()
    serve(node)
    node.cluster:sleep(1000)
    node.cluster:settle()
  end

  describe("a child with sleep_after (" .. mode .. ")", function()
    it("falls asleep when it has been idle for that long, and wakes with its state from any node", function()
      local cluster <close> = new_cluster()
      open(cluster[1], "w", { after = 5000 })
      for i, node in ipairs(cluster) do
        cluster:sleep(4000)
        assert.equal(100 * i, node:run(sleeper.call, "w", "add", 0))
        cluster:sleep(4900)
        assert.is_false(is_asleep(node))
        cluster:sleep(200)
        assert.is_true(is_asleep(node))
        assert.equal(100 * (i + 1), node:run(sleeper.call, "w", "add", 100))
      end
      assert.equal(4, inits(cluster))
    end)

    it("hears every cast in order and answers every call, whenever they come", function()
      local cluster <close> = new_cluster()
      cluster:slow(1, 20)
      local front = cluster:add()
      front:run(sleeper.start_hub, nil, nil, true)
      open(cluster[1], "w", { linger = 30 })
      local sent = {}
      for pause = 940, 1100, 4 do
        local node = cluster[pause // 4 % #cluster + 1]
        node:run(function(first)
          for value = first, first + 3 do
            assert(phub.cast("h", "w", value))
            process.sleep(value % 3 * 4)
          end
          if first % 8 == 1 then sleeper.call("w", "add", 0) end
        end, #sent + 1)
        for _ = 1, 4 do sent[#sent + 1] = #sent + 1 end
        cluster:sleep(pause)
        if pause % 3 == 0 then
          node:run(sleeper.call, "w", "add", 1)
          cluster:sleep(pause)
        end
      end
      assert.same(sent, front:run(sleeper.call, "w", "get").casts)
      assert.is_true(inits(cluster) > 10)
    end)

    it("is not woken by leaves, joins, drains and crashes, and keeps its state and its timer", function()
      local cluster <close> = new_cluster()
      for i = 1, 12 do
        open(cluster[1], "w" .. i)
        cluster[1]:run(sleeper.call, "w" .. i, "alarm", 300000)
      end
      local due = cluster:now() + 300000
      cluster:sleep(2000)
      for _, how in ipairs { "stop", "kill" } do
        for _, node in ipairs(cluster) do
          local own, all = node:run(function() return sleeper.inits end), inits(cluster)
          restart(node, how)
          assert.equal(all - own, inits(cluster))
        end
      end
      assert.is_true(cluster[1]:run(function() return assert(phub.drain "h").moved > 0 end))
      serve(cluster:add())
      cluster:sleep(due - 1000 - cluster:now())
      assert.equal(0, inits(cluster))
      cluster:sleep(5000)
      assert.equal(12, inits(cluster))
      for i = 1, 12 do
        assert.is_true(is_asleep(cluster[2], "w" .. i))
        local state = cluster[2]:run(sleeper.call, "w" .. i, "get")
        assert.same({ 100, 1 }, { state.sum, state.fired })
      end
    end)

    it("is deleted by a stop, without waking", function()
      local cluster <close> = new_cluster()
      open(cluster[1], "w")
      cluster[1]:run(sleeper.call, "w", "alarm", 30000)
      cluster:sleep(2000)
      assert.equal("ok", cluster[2]:run(function()
        return phub.stop_child("h", "w", { awaitable = true }):await().status
      end))
      assert.equal(1, inits(cluster))
      for _, node in ipairs(cluster) do restart(node, "kill") end
      assert.is_nil((cluster[3]:run(function() return (phub.child_lookup("h", "w")) end)))
      assert.equal(100, open(cluster[3], "w"))
    end)

    if mode == "memory" then
      it("ends with { shutdown, sleep }, and is listed without a process", function()
        local cluster <close> = new_cluster()
        open(cluster[1], "w")
        assert.same({ "shutdown", "sleep" }, cluster[2]:run(function()
          process.monitor(phub.get_pid("h", "w"))
          local down = process.receive()
          return down[#down]
        end))
        cluster:sleep(100)
        assert.same({ { "shutdown", "sleep" } }, holder(cluster, "w"):run(function() return sleeper.ends end))
        cluster[3]:run(function()
          local spec, instances = phub.child_lookup("h", "w")
          assert(spec.sleep_after == 1000 and next(instances) == nil and not phub.get_pid("h", "w"))
          local _, err = phub.start_child("h", sleeper.spec "w")
          assert(err.code == "already_started")
        end)
        assert.is_true(is_asleep(cluster[1]))
      end)

      it("stays awake while it works, stays, subscribes or owes a reply", function()
        local cluster <close> = new_cluster()
        open(cluster[1], "w")
        for _, node in ipairs(cluster) do
          for _, request in ipairs { "stay", "subscribe" } do
            node:run(sleeper.call, "w", request, true)
            cluster:sleep(5000)
            assert.is_false(is_asleep(node))
            node:run(sleeper.call, "w", request, false)
            cluster:sleep(1100)
            assert.is_true(is_asleep(node))
          end
          assert.is_true(node:run(sleeper.call, "w", "work", 5000))
          assert.equal("timeout", node:run(function() return select(2, phub.call("h", "w", { "hang" }, 5000)).code end))
          assert.is_false(is_asleep(node))
          cluster:sleep(1100)
          assert.is_true(is_asleep(node))
        end
      end)

      it("wakes for each tick of a timer that init has set, and for an alarm that is hours away", function()
        local cluster <close> = new_cluster { heartbeat_interval = 60000, heartbeat_timeout = 600000 }
        open(cluster[1], "w", { tick = HOUR })
        cluster[1]:run(sleeper.call, "w", "alarm", 2.5 * HOUR)
        cluster:sleep(3.5 * HOUR)
        assert.equal(5, inits(cluster))
        assert.equal(4, cluster[2]:run(sleeper.call, "w", "get").fired)
      end)

      it("stays awake for a timer that is due within a second", function()
        local cluster <close> = new_cluster()
        open(cluster[1], "w", { tick = 1900 })
        cluster:sleep(20000)
        assert.equal(1, inits(cluster))
      end)

      it("can be moved while it sleeps, and restarted with another spec", function()
        local cluster <close> = new_cluster()
        open(cluster[1], "w")
        cluster:sleep(2000)
        for _, node in ipairs(cluster) do
          node:run(function() assert(phub.migrate_child("h", "w", phub.node.self())) end)
        end
        assert.equal(1, inits(cluster))
        cluster[1]:run(function()
          local spec = sleeper.spec "w"
          spec.sleep_after = nil
          assert(phub.restart_child("h", spec))
        end)
        cluster:sleep(5000)
        assert.is_false(is_asleep(cluster[1]))
        cluster[1]:run(function() assert(phub.restart_child("h", sleeper.spec "w")) end)
        cluster:sleep(2500)
        assert.is_true(is_asleep(cluster[1]))
        assert.equal(100, cluster[2]:run(sleeper.call, "w", "add", 0))
      end)

      it("is restarted on another node if it cannot start where it sleeps", function()
        local cluster <close> = new_cluster()
        open(cluster[1], "w")
        cluster:sleep(2000)
        holder(cluster, "w"):run(function() sleeper.start = function() return nil, "broken" end end)
        assert.is_true(cluster[1]:run(function() return assert(phub.restart_child("h", "w")) end))
        assert.equal(100, cluster[2]:run(sleeper.call, "w", "add", 0))
      end)

      it("loses no timer that was set on the other side of a partition", function()
        local cluster <close> = new_cluster()
        for i = 1, 9 do open(cluster[1], "w" .. i) end
        cluster:sleep(2000)
        cluster:cut({ 1 }, { 2, 3 })
        cluster:sleep(20000)
        for i = 1, 9 do cluster[2]:run(sleeper.call, "w" .. i, "alarm", 60000) end
        cluster:sleep(2000)
        cluster:heal()
        cluster:sleep(70000)
        for i = 1, 9 do assert.is_true(is_asleep(cluster[1], "w" .. i)) end
        for i = 1, 9 do assert.equal(1, cluster[1]:run(sleeper.call, "w" .. i, "get").fired) end
      end)
    else
      it("sleeps on after all nodes were killed, and fires the timers that became due", function()
        local cluster <close> = new_cluster()
        for i = 1, 12 do open(cluster[1], "w" .. i) end
        cluster[1]:run(sleeper.call, "w1", "alarm", 10000)
        cluster:sleep(3000)
        for _, node in ipairs(cluster) do node:kill() end
        cluster:sleep(20000)
        for _, node in ipairs(cluster) do
          node:start()
          serve(node)
        end
        cluster:sleep(15000)
        assert.equal(1, inits(cluster))
        assert.equal(1, cluster[3]:run(sleeper.call, "w1", "get").fired)
        for i = 1, 12 do assert.equal(100, cluster[3]:run(sleeper.call, "w" .. i, "add", 0)) end
      end)
    end
  end)
end

describe("a sleeper that has begun something", function()
  local MINUTE = 60000
  local WAYS = {
    "send_after", "send_after_by_name", "spawn_link", "spawn_then_link", "worker_links", "server", "supervisor",
  }

  local function new_cluster() return testing.cluster { nodes = 1, timeout = HOUR, setup = sleeper.start_hub } end

  local function count_warnings(cluster) return select(2, cluster:log():gsub("does not fall asleep", "")) end

  local function run_in_callback(cluster, action)
    open(cluster[1], "w")
    cluster[1]:run(function()
      sleeper.action = action
      sleeper.call("w", "run")
    end)
  end

  for _, how in ipairs(WAYS) do
    it("by " .. how .. " in a callback stays awake until that is over", function()
      local cluster <close> = new_cluster()
      cluster[1]:run(sleeper.call, sleeper.spec "w", "begin", { how = how, ms = MINUTE })
      cluster:sleep(MINUTE - 1000)
      assert.is_false(is_asleep(cluster[1]))
      cluster:sleep(5000)
      assert.is_true(is_asleep(cluster[1]))
      assert.equal(1, inits(cluster))
      assert.matches(how:find "send_after" and "pending process.send_after" or "a linked process", cluster:log())
    end)

    it("by " .. how .. " in init falls asleep", function()
      local cluster <close> = new_cluster()
      for _ = 1, 2 do
        open(cluster[1], "w", { begins = how, ms = HOUR })
        cluster:sleep(2000)
        assert.is_true(is_asleep(cluster[1]))
      end
      assert.equal(0, count_warnings(cluster))
    end)
  end

  it("falls asleep despite what was cancelled, is not linked, is not its own, or is for others", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(function() process.register("stranger", process.spawn(process.sleep, HOUR)) end)
    run_in_callback(cluster, function()
      process.cancel_timer(process.send_after(HOUR, process.self(), "never"))
      process.send_after(HOUR, "stranger", "later")
      process.spawn(process.sleep, HOUR)
      process.unlink(process.spawn_link(process.sleep, HOUR))
      process.link(process.whereis "stranger")
    end)
    cluster:sleep(2000)
    assert.is_true(is_asleep(cluster[1]))
    assert.equal(0, count_warnings(cluster))
  end)

  it("remembers one long timer among many short ones", function()
    local cluster <close> = new_cluster()
    run_in_callback(cluster, function()
      for i = 1, 200 do
        process.send_after(i == 7 and MINUTE or i % 20, process.self(), { "timer" })
        process.sleep(1)
      end
    end)
    cluster:sleep(2 * MINUTE)
    assert.is_true(is_asleep(cluster[1]))
    assert.equal(200, cluster[1]:run(sleeper.call, "w", "get").fired)
  end)

  it("is logged once for its module, also after all of its children have slept", function()
    local cluster <close> = new_cluster()
    for _, id in ipairs { "v", "w", "w" } do
      cluster[1]:run(sleeper.call, sleeper.spec(id), "begin", { how = "send_after", ms = 5000 })
      cluster:sleep(10000)
    end
    assert.equal(1, count_warnings(cluster))
    assert.matches("sleeper.lua:%d+: child v of hub h does not fall asleep", cluster:log())
  end)
end)

describe("sleep_after", function()
  local function refusal(change)
    local cluster <close> = testing.cluster { nodes = 1, setup = sleeper.start_hub }
    return cluster[1]:run(function()
      local spec = sleeper.spec "w"
      for key, value in pairs(change) do spec[key] = value end
      local _, err = phub.call("h", spec, { "get" })
      assert(not phub.child_lookup("h", "w"))
      return err.code, tostring(err)
    end)
  end

  it("needs durable", function()
    local code, message = refusal { durable = false }
    assert.equal("invalid_child_spec", code)
    assert.matches("sleep_after needs durable = true", message)
  end)

  it("is a number of at least 1,000", function()
    for _, value in ipairs { 999, 0, -1, 0 / 0, "5000", true, {} } do
      assert.matches("a number of milliseconds, at least 1,000", (select(2, refusal { sleep_after = value })))
    end
  end)

  it("needs a gen_server", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = sleeper.start_hub }
    assert.matches("must be a gen_server", cluster[1]:run(function()
      package.loaded.plain = { start = function() return process.spawn_link(process.sleep, math.huge) end }
      local spec = { id = "w", start = { "plain", "start" }, durable = true, sleep_after = 1000 }
      return tostring(select(2, phub.call("h", spec, 1)))
    end))
  end)

  it("is refused for a static child", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.matches("a static child cannot have sleep_after", cluster[1]:run(function()
      return tostring(select(2, phub.start_link { hub_id = "h", child_specs = { sleeper.spec "w" } }))
    end))
  end)

  it("lets the last node's sleepers read the casts that it has accepted", function()
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 1, setup = function() sleeper.start_hub(folder) end }
    open(cluster[1], "w")
    cluster:sleep(2000)
    cluster[1]:run(function()
      assert(phub.cast("h", "w", "last"))
      assert(phub.stop "h")
      sleeper.start_hub(folder)
    end)
    assert.same({ "last" }, cluster[1]:run(sleeper.call, "w", "get").casts)
  end)

  it("calls the hooks of a start when a sleeper wakes on a new node, not when it moves", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = sleeper.start_hub }
    cluster[1]:run(function()
      sleeper.call(sleeper.spec "w", "add", 1)
      assert(phub.migrate_child("h", "w", phub.node.self()))
    end)
    cluster:sleep(2000)
    assert.same({ "moved", "pre_children_start", "post_children_start" }, cluster[2]:run(function()
      local seen = {}
      for _, key in ipairs { "pre_children_start", "post_children_start" } do
        local handler = { id = key, fn = function() seen[#seen + 1] = key end }
        assert(phub.register_hook_handlers("h", phub.hook[key], { handler }))
      end
      assert(phub.migrate_child("h", "w", phub.node.self()))
      seen[#seen + 1] = "moved"
      sleeper.call("w", "add", 1)
      return seen
    end))
  end)
end)

describe("a sleeper whose start was accepted just before another node joined", function()
  it("stays asleep when it moves to the node that accepted the start", function()
    testing.seeds(8, function()
      local cluster <close> = testing.cluster { nodes = 5, timeout = HOUR }
      local first, joiner = cluster[1], cluster[2]
      first:run(sleeper.start_hub)
      for i = 3, 5 do cluster[i]:run(sleeper.start_hub, nil, nil, true) end
      cluster:sleep(1000)
      first:pause() -- It then reads the requests and the joiner's greeting in one turn, in an order that the seed picks.
      for i = 1, 30 do
        cluster[3 + i % 3]:run(function() process.spawn(sleeper.call, sleeper.spec("w" .. i), "add", 1) end)
      end
      joiner:run(sleeper.start_hub)
      cluster:sleep(50)
      first:resume()
      cluster:sleep(10000)
      local before = first:run(function() return sleeper.inits end)
      assert.is_true(before < 30)
      joiner:stop()
      cluster:sleep(3000)
      for i = 1, 30 do assert.is_true(is_asleep(first, "w" .. i)) end
      assert.equal(before, first:run(function() return sleeper.inits end))
    end)
  end)
end)
