-- Handed-over states survive a heal or a stop that meets other changes.
local testing = require "phub.testing"
local phub = require "phub"
local size = require "spec.support.size"

local FIRST_SEED = require "spec.support.seed"

local function setup(replicas, is_custom)
  local tally = { init_ms = 500 }
  function tally.start(version)
    if version == tally.refused then return nil, "refused" end
    return phub.gen_server.start_link(tally, version)
  end
  function tally.init(version)
    phub.process.sleep(tally.init_ms)
    return { sum = 0, version = version }
  end
  function tally.alter_handover_state(state, other) return { sum = state.sum + other.sum, version = state.version } end
  function tally.handle_call(state, amount)
    if amount == "node" then return phub.node.self() end
    if tally.call_ms then phub.process.sleep(tally.call_ms) end
    state.sum = state.sum + amount
    return state
  end
  function tally.handle_info(state, message)
    if message == "hang" then phub.process.sleep(1e7) end
    return state
  end
  package.loaded.tally = tally
  local hot_swap = phub.strategy.migration.hot_swap { handover = true }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = is_custom and setmetatable({ name = "custom" }, { __index = hot_swap }) or hot_swap,
    redundancy_strategy = phub.strategy.redundancy.replication {
      replication_factor = replicas,
      replication_model = "active_passive",
    },
  })
end

local function define_plain()
  local process = phub.process
  local function loop()
    local sum = 0
    while true do
      local m = process.receive()
      if m[1] == "sleep" then process.sleep(m[2]) end
      if m[1] == "add" then sum = sum + 1 end
      if m[1] == "get" then process.send(m[2], sum) end
      if m[2] == "send_handover_state" then process.send(m[3], { "process_hub", "handover", m[4], { state = sum } }) end
      if m[2] == "handover" then sum = m[4].state end
    end
  end
  package.loaded.plain = { start = function() return process.spawn_link(loop) end }
end

local function add(amount)
  return assert(phub.call("h", { id = "t", start = { "tally", "start", { "old" } } }, amount, 30000))
end

local function active_node() return assert(phub.call("h", "t", "node")) end

local function versions()
  local list = {}
  for _, pid in pairs((select(2, phub.child_lookup("h", "t")))) do
    list[#list + 1] = phub.gen_server.call(pid, 0).version
  end
  return list
end

local function upgrade() return phub.restart_child("h", { id = "t", start = { "tally", "start", { "new" } } }) end

local function configure(key, value) package.loaded.tally[key] = value end

local function begin_slow_add(call_ms)
  package.loaded.tally.call_ms = call_ms
  phub.process.spawn(phub.call, "h", "t", 1)
  phub.process.sleep(100)
  package.loaded.tally.call_ms = nil
end

local function new_cluster(seed, nodes, replicas, is_custom)
  local cluster = testing.cluster { nodes = 0, seed = seed }
  for _ = 1, nodes do cluster:add():run(setup, replicas, is_custom) end
  cluster:settle()
  cluster[1]:run(add, 0)
  cluster:sleep(5000)
  return cluster
end

for seed = FIRST_SEED, FIRST_SEED + size(2, 5) - 1 do
  describe("with seed " .. seed .. ",", function()
    for _, replicas in ipairs { 1, 3 } do
      for _, refused in ipairs { "no", "new" } do
        it(("a heal merges all states: factor %d, two nodes refuse %s specs"):format(replicas, refused), function()
          local cluster <close> = new_cluster(seed, 3, replicas)
          cluster:cut({ 1 }, { 2 }, { 3 })
          cluster:sleep(30000)
          assert(cluster[1]:run(upgrade))
          for i = 2, 3 do cluster[i]:run(configure, "refused", refused) end
          for i, amount in ipairs { 1, 10, 100 } do cluster[i]:run(add, amount) end
          cluster:heal()
          cluster:slow(1, 20)
          cluster:sleep(60000)
          assert.same({ sum = 111, version = "new" }, cluster[1]:run(add, 0))
        end)
      end
    end

    -- Returns the cluster, and the index of the node whose instance will survive the heal.
    local function new_partition(replicas)
      local cluster = new_cluster(seed, 2, replicas)
      local old = cluster[1]:run(active_node) == cluster[1].name and 1 or 2
      cluster:cut({ 1 }, { 2 })
      cluster:sleep(30000)
      return cluster, old
    end

    for replicas = 1, 2 do
      it("a state that the survivor has not read yet moves with it: factor " .. replicas, function()
        local cluster <close>, old = new_partition(replicas)
        cluster[3 - old]:run(add, 10)
        cluster[old]:run(begin_slow_add, 15000)
        cluster[old]:run(function() -- the handover must not wait for a backlog that is ahead of that state
          phub.process.send(select(2, next((select(2, phub.child_lookup("h", "t"))))), "hang")
        end)
        cluster:heal()
        cluster:sleep(13000)
        cluster[old]:stop()
        assert.equal(11, cluster[3 - old]:run(add, 0).sum)
      end)

      for call_ms, sum in pairs { [15000] = 11, [10000000] = 10 } do
        it(("a duplicate has limited time to merge: factor %d, a call of %d ms"):format(replicas, call_ms), function()
          local cluster <close>, old = new_partition(replicas)
          cluster[old]:run(add, 10)
          cluster[3 - old]:run(begin_slow_add, call_ms)
          cluster:heal()
          cluster:sleep(90000)
          assert.equal(sum, cluster[1]:run(add, 0).sum)
          assert.equal(sum == 10, cluster:log():find "child t loses the state" ~= nil)
        end)
      end
    end

    it("a plain process answers only the last request for its state, and so loses no message", function()
      local cluster <close> = new_cluster(seed, 2, 1)
      for _, node in ipairs(cluster) do node:run(define_plain) end
      assert.equal(1, cluster[1]:run(function()
        local process = phub.process
        assert(phub.start_child("h", { id = "p", start = { "plain", "start" } }, { awaitable = true })):await()
        local holder, pid = next((select(2, phub.child_lookup("h", "p"))))
        process.send(pid, { "sleep", 5000 })
        local other = holder == phub.node.self() and phub.node.list()[1] or phub.node.self()
        process.spawn(phub.migrate_child, "h", "p", other)
        process.sleep(1000)
        process.send(pid, { "add" })
        process.sleep(30000)
        local next_holder, next_pid = next((select(2, phub.child_lookup("h", "p"))))
        assert(next_holder ~= holder)
        process.send(next_pid, { "get", process.self() })
        return process.receive(1000)
      end))
    end)

    local function heal_during_call(replicas, call_ms)
      local cluster, old = new_partition(replicas)
      assert(cluster[3 - old]:run(upgrade))
      cluster[old]:run(begin_slow_add, call_ms)
      cluster:heal()
      return cluster, old
    end

    it("a busy active replica keeps its state if the standby that was to take over is killed", function()
      local cluster <close>, old = heal_during_call(2, 15000)
      cluster:sleep(8000)
      cluster[3 - old]:kill()
      cluster:sleep(90000)
      assert.same({ sum = 1, version = "new" }, cluster[old]:run(add, 0))
    end)

    for replicas = 1, 2 do
      for call_ms, sum in pairs { [15000] = 1, [10000000] = 0 } do
        it(("an outdated instance has limited time: factor %d, a call of %d ms"):format(replicas, call_ms), function()
          local cluster <close> = heal_during_call(replicas, call_ms)
          cluster:sleep(90000)
          assert.same({ sum = sum, version = "new" }, cluster[1]:run(add, 0))
          assert.equal(sum == 0, cluster:log():find "child t loses the state" ~= nil)
        end)
      end
    end

    it("the active replica of a stopping node waits for a node that is joining", function()
      local cluster <close> = new_cluster(seed, 2, 2)
      cluster:cut({ 1 }, { 2 })
      cluster:sleep(30000)
      cluster[1]:run(add, 1)
      cluster[2]:run(add, 10)
      cluster:heal()
      cluster:slow(20, 20)
      cluster[1]:run(function()
        while not phub.node.list()[1] do phub.process.sleep(5) end
      end)
      cluster[1]:stop()
      assert.equal(11, cluster[2]:run(add, 0).sum)
    end)

    for strategy, is_custom in pairs { hot_swap = false, custom = true } do
      local function stop_beside_start(init_ms)
        local cluster = new_cluster(seed, 1, 2, is_custom)
        cluster[1]:run(add, 1)
        cluster:add():run(setup, 2, is_custom)
        cluster[2]:run(configure, "init_ms", init_ms)
        cluster:sleep(2000)
        cluster[1]:stop()
        return cluster
      end

      it(strategy .. ": the active replica of a stopping node waits for a standby that is starting", function()
        local cluster <close> = stop_beside_start(4000)
        assert.equal(1, cluster[2]:run(add, 0).sum)
      end)

      it(strategy .. ": it logs the loss, if that start hangs", function()
        local cluster <close> = stop_beside_start(1e7)
        assert.matches("child t loses its state", cluster:log())
        assert.not_matches("could be handed over in time", cluster:log())
      end)
    end

    for replicas = 3, 4 do
      for leaver = 2, 4 do
        it(("a new spec is acknowledged if node %d leaves meanwhile: factor %d"):format(leaver, replicas), function()
          local cluster <close> = new_cluster(seed, 4, replicas)
          for i, node in ipairs(cluster) do node:run(configure, "init_ms", i == leaver and 1e7 or 4000) end
          cluster[1]:run(function()
            phub.process.spawn(function() package.loaded.tally.result = { upgrade() } end)
          end)
          cluster:sleep(5000)
          if seed % 2 == 0 then cluster[leaver]:stop() else cluster[leaver]:run(function() phub.stop "h" end) end
          cluster:sleep(70000)
          assert.same({ true }, cluster[1]:run(function() return package.loaded.tally.result end))
          assert.same({ "new", "new", "new" }, cluster[1]:run(versions))
        end)
      end
    end

    it("a new spec is not acknowledged if a replica is cut off before its restart", function()
      local cluster <close> = new_cluster(seed, 3, 2)
      local holders = cluster[1]:run(function() return (select(2, phub.child_lookup("h", "t"))) end)
      local requester
      for _, node in ipairs(cluster) do
        if not holders[node.name] then requester = node end
        node:run(configure, "init_ms", 15000)
      end
      requester:run(function()
        phub.process.spawn(function() package.loaded.tally.error = select(2, upgrade()) end)
      end)
      cluster:sleep(1000)
      local running = requester:run(function() return (select(2, phub.child_lookup("h", "t"))) end)
      for i, node in ipairs(cluster) do
        if running[node.name] then cluster:cut({ i }, { i % 3 + 1, (i + 1) % 3 + 1 }) end
      end
      cluster:sleep(70000)
      assert.equal("noconnection", requester:run(function() return package.loaded.tally.error.code end))
    end)
  end)
end
