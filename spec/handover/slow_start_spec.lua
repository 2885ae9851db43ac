-- extra: over a hundred simulated clusters
-- A state that waits for a slow start survives further joins and graceful stops, and keeps the active role.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"
local CHILDREN = 12
local HANGS = 1e9

local function setup(factor, migration, init_ms, stop_ms, retention)
  local tally = { init_ms = init_ms }
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init()
    assert(tally.init_ms, "cannot start here")
    phub.process.sleep(tally.init_ms)
    return { count = 0 }
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.tally = tally
  local options = { replication_factor = factor, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true, retention = retention },
    dsup_shutdown_timeout = stop_ms,
    redundancy_strategy = factor > 1 and phub.strategy.redundancy.replication(options) or nil,
  })
end

local function set_init(ms) package.loaded.tally.init_ms = ms end

local function set_alter(ms, failure)
  function package.loaded.tally.alter_handover_state(_, given)
    phub.process.sleep(ms)
    if failure then error(failure) end
    return given
  end
end

local function increment_all(count, shutdown)
  local sum = 0
  for i = 1, count do
    local spec = { id = "t" .. i, start = { "tally", "start" }, shutdown = shutdown }
    sum = sum + assert(phub.call("h", spec, "add"))
  end
  return sum
end

local function assert_kept(cluster)
  cluster:sleep(200000)
  assert.equal(2 * CHILDREN, cluster[#cluster]:run(increment_all, CHILDREN))
  assert.is_nil(cluster:log():match "[^\n]*loses[^\n]*")
end

-- The first starts on the second node hang, so that hot_swap sends the states ahead of their starts, too.
local function leave_to_slow_node(cluster, migration, init_ms, alter_ms, factor)
  cluster:add():run(setup, 1, migration, 0)
  cluster[1]:run(increment_all, CHILDREN)
  local is_hot = migration == "hot_swap"
  cluster:add():run(setup, factor or 1, migration, is_hot and HANGS or init_ms)
  cluster[2]:run(set_alter, alter_ms)
  cluster:sleep(200)
  cluster[2]:run(function(ms)
    phub.process.spawn(function()
      phub.process.sleep(1000)
      package.loaded.tally.init_ms = ms
    end)
  end, init_ms)
  cluster[1]:stop()
end

-- A plain process that exits before it confirms a handover.
local function setup_unconfirmed()
  local process = phub.process
  local plain = {}
  function plain.start()
    return process.spawn_link(function()
      local request = process.receive()
      while request[2] ~= "handover" do
        process.send(request[3], { "process_hub", "handover", request[4], { state = 1 } })
        request = process.receive()
      end
      process.sleep(6200)
      error "cannot load"
    end)
  end
  package.loaded.plain = plain
  local options = { handover = true, confirm_handover = true, handover_data_wait = 6500 }
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration.hot_swap(options) })
end

for seed = FIRST_SEED, FIRST_SEED + 1 do
  it(("with seed %d, a node survives a child that exits during an early commit"):format(seed), function()
    local cluster <close> = testing.cluster { nodes = 0, seed = seed }
    for _ = 1, 3 do cluster:add():run(setup_unconfirmed) end
    cluster:settle()
    local function start_all()
      for i = 1, 36 do assert(phub.start_child("h", { id = "p" .. i, start = { "plain", "start" } })) end
    end
    cluster[1]:run(start_all)
    cluster:sleep(1000)
    cluster[1]:run(function() phub.process.spawn(phub.stop, "h") end)
    cluster:sleep(5900)
    cluster[3]:pause()
    cluster:sleep(3000)
    cluster[3]:resume()
    cluster:sleep(100000)
    assert.truthy(cluster:log():find "loses its state: its process has ended")
    cluster[2]:run(function()
      for i = 1, 36 do assert(phub.get_pid("h", "p" .. i)) end
    end)
  end)

  it(("with seed %d, a long retention keeps a state that takes over a minute to install"):format(seed), function()
    local cluster <close> = testing.cluster { nodes = 0, seed = seed }
    for _ = 1, 2 do cluster:add():run(setup, 1, "hot_swap", 0, 350000, 70000) end
    cluster:settle()
    cluster[1]:run(increment_all, CHILDREN)
    cluster[2]:run(set_alter, 65000)
    cluster[1]:run(function() phub.process.spawn(phub.stop, "h") end)
    cluster:sleep(200000)
    assert_kept(cluster)
  end)

  for _, times in ipairs { { 5000, 4400 }, { 10000, 7500 }, { 13000, 9500 } } do
    local stop_ms, init_ms = table.unpack(times)
    it(("with seed %d, two stops of %d ms outlast starts of %d ms"):format(seed, stop_ms, init_ms), function()
      local cluster <close> = testing.cluster { nodes = 0, seed = seed }
      for _ = 1, 3 do cluster:add():run(setup, 2, "hot_swap", 0, stop_ms) end
      cluster:settle()
      cluster[1]:run(increment_all, CHILDREN)
      cluster:sleep(1000)
      for i = 1, 3 do cluster[i]:run(set_init, init_ms) end
      cluster[1]:stop()
      cluster[2]:stop()
      cluster:sleep(30000)
      assert.equal(2 * CHILDREN, cluster[3]:run(increment_all, CHILDREN))
    end)
  end

  it(("with seed %d, a short stop gives the state to the standby if a start fails"):format(seed), function()
    local cluster <close> = testing.cluster { nodes = 0, seed = seed }
    for _ = 1, 3 do cluster:add():run(setup, 2, "hot_swap", 0, 1000) end
    cluster:settle()
    cluster[1]:run(increment_all, CHILDREN)
    cluster:sleep(1000)
    for i = 2, 3 do cluster[i]:run(set_init, false) end
    cluster[1]:run(function()
      function package.loaded.tally.prepare_handover_state(state)
        phub.process.sleep(200)
        return state
      end
    end)
    cluster[1]:stop()
    assert.equal(2 * CHILDREN, cluster[3]:run(increment_all, CHILDREN))
  end)

  it(("with seed %d, a restore that hangs once is soon tried again"):format(seed), function()
    local cluster <close> = testing.cluster { nodes = 0, seed = seed }
    cluster:add():run(setup, 1, "hot_swap", 0)
    cluster[1]:run(function(ms)
      local tally = package.loaded.tally
      assert(phub.call("h", { id = "d", start = { "tally", "start" }, durable = true }, "add") == 1)
      function tally.alter_handover_state()
        tally.alter_handover_state = nil
        phub.process.sleep(ms)
      end
      phub.process.spawn(phub.restart_child, "h", "d")
      phub.process.sleep(15000)
      assert(not tally.alter_handover_state, "no restore has begun")
      assert(assert(phub.call("h", "d", "add")) == 2)
    end, HANGS)
  end)

  for _, migration in ipairs { "hot_swap", "cold_swap" } do
    describe(("with seed %d and %s"):format(seed, migration), function()
      for _, init_ms in ipairs { 20000, HANGS } do
        it(("a later standby does not overtake a start of %d ms"):format(init_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          cluster:add():run(setup, 1, migration, 0)
          cluster[1]:run(increment_all, CHILDREN)
          cluster:add():run(setup, 2, migration, init_ms)
          cluster:sleep(1000)
          cluster[1]:run(set_init, HANGS)
          cluster[1]:stop()
          cluster:add():run(setup, 2, migration, 0)
          assert_kept(cluster)
        end)
      end

      it("a node that leaves passes on the states that wait for its starts", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN, seed % 2 == 0 and "infinity" or nil)
        cluster:add():run(setup, 1, migration, HANGS)
        cluster:sleep(1000)
        cluster[1]:stop()
        cluster:add():run(setup, 1, migration, 0)
        cluster:sleep(1000)
        cluster[2]:stop()
        assert_kept(cluster)
      end)

      it("a node that leaves does not wait for the start of an incoming child", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 1, migration, HANGS)
        cluster:sleep(1000)
        local before = cluster:now()
        cluster[2]:stop()
        assert.is_true(cluster:now() - before < 10000) -- simulated time
        cluster:add():run(setup, 1, migration, 0)
        assert_kept(cluster)
      end)

      it("a standby that moves slowly makes room for the active replica of a leaving node", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 2 do cluster:add():run(setup, 2, migration, 0) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN)
        for _ = 1, 2 do
          cluster:add():run(setup, 2, migration, 100000)
          cluster:sleep(100)
        end
        cluster[1]:stop()
        for i = 3, 4 do cluster[i]:run(set_init, 0) end
        assert_kept(cluster)
      end)

      it("a standby that moves slowly ends with replication", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 2, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        for _, init_ms in ipairs { 0, 100000 } do
          cluster:add():run(setup, 1, migration, init_ms)
          cluster:sleep(1000)
        end
        local before = cluster:now()
        cluster[1]:stop()
        assert.is_true(cluster:now() - before < 30000) -- simulated time
        cluster[3]:run(set_init, 0)
        assert_kept(cluster)
      end)

      it("an active replica keeps its state if a standby that is starting leaves too", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 2, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        for _, init_ms in ipairs { HANGS, 0 } do
          cluster:add():run(setup, 2, migration, init_ms)
          cluster:sleep(1000)
        end
        cluster[2]:run(function() phub.process.spawn(phub.stop, "h") end)
        cluster:sleep(100)
        cluster[1]:stop()
        assert_kept(cluster)
      end)

      it("a hub stops although starts outlast its time limit", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 2, migration, 0)
        cluster[1]:run(increment_all, CHILDREN, "infinity")
        cluster:add():run(setup, 2, migration, HANGS)
        cluster:sleep(1000)
        cluster[2]:run(function() phub.process.spawn(phub.stop, "h") end)
        cluster:add():run(setup, 2, migration, 0)
        assert_kept(cluster)
        assert.equal(1, #cluster[1]:run(function() return phub.nodes "h" end))
      end)

      it("an active replica waits for a standby whose first start has failed", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 2, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 2, migration, false)
        cluster:sleep(4000)
        cluster[2]:run(set_init, 0)
        cluster[1]:stop()
        assert_kept(cluster)
      end)

      it("a move that fails for a slow alter_handover_state keeps the state", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 1, migration, 1000)
        for _, node in ipairs(cluster) do node:run(set_alter, 4000) end
        cluster:sleep(20000)
        for _, node in ipairs(cluster) do node:run(set_alter, 0) end
        assert_kept(cluster)
      end)

      for _, init_ms in ipairs { 100, 4000, 7000 } do
        for _, alter_ms in ipairs { 4000, 12000 } do
          it(("a state survives a start of %d ms and a handover of %d ms"):format(init_ms, alter_ms), function()
            local cluster <close> = testing.cluster { nodes = 0, seed = seed }
            leave_to_slow_node(cluster, migration, init_ms, alter_ms)
            assert_kept(cluster)
          end)
        end
      end

      it("a rolling restart keeps states that every node is slow to install", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        for i = 1, 3 do
          cluster:add():run(setup, 1, migration, 100)
          cluster[i + 1]:run(set_alter, 8000)
          cluster:sleep(1000)
          cluster[i]:stop()
        end
        assert_kept(cluster)
      end)

      it("the log names each child whose standby refuses the state", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 2, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 2, migration, 0)
        cluster[2]:run(function() package.loaded.tally.alter_handover_state = function() error "refused" end end)
        cluster:sleep(2000)
        cluster[1]:stop()
        assert.equal(CHILDREN, select(2, cluster:log():gsub("child t%d+ loses its state: its standby", "")))
      end)

      it("a node that leaves passes on the states that it is still installing", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        leave_to_slow_node(cluster, migration, 7000, HANGS)
        cluster:add():run(setup, 1, migration, 0)
        cluster:sleep(4000)
        local before = cluster:now()
        cluster[2]:stop()
        assert.is_true(cluster:now() - before < 30000) -- simulated time
        assert_kept(cluster)
      end)

      it("a state that is installed after a minute is logged as at risk, and kept", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        leave_to_slow_node(cluster, migration, 100, 70000)
        assert_kept(cluster)
        assert.truthy(cluster:log():find "may lose its state")
      end)

      it("a refusal of a state after a minute is logged as an error", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        cluster:add():run(setup, 1, migration, 0)
        cluster[1]:run(increment_all, CHILDREN)
        cluster:add():run(setup, 1, migration, 100)
        cluster[2]:run(set_alter, 70000, "refused late")
        cluster:sleep(200)
        cluster[1]:stop()
        cluster:sleep(100000)
        assert.truthy(cluster:log():find "%d +error: [^\n]*refused late")
        assert.truthy(cluster:log():find "loses its state: it cannot take it over")
      end)

      for _, gap_ms in ipairs { 1000, 7000, 20000 } do
        it(("a standby's slow state does not block the active one that follows in %d ms"):format(gap_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          cluster:add():run(setup, 2, migration, 0)
          cluster[1]:run(increment_all, CHILDREN)
          cluster:add():run(setup, 2, migration, 0)
          cluster:sleep(2000)
          cluster:add():run(setup, 2, migration, 100)
          cluster[3]:run(set_alter, 55000)
          cluster:sleep(1000)
          cluster[2]:run(function() phub.process.spawn(phub.stop, "h") end)
          cluster:sleep(gap_ms)
          cluster[1]:stop()
          cluster:sleep(200000)
          assert.equal(2 * CHILDREN, cluster[3]:run(increment_all, CHILDREN))
          assert.is_nil(cluster:log():match "[^\n]*loses? its state[^\n]*")
        end)
      end

      local function leave_while_busy(cluster, busy_ms)
        cluster:add():run(setup, 1, migration, 0, 30000)
        cluster[1]:run(increment_all, CHILDREN)
        cluster[1]:run(function(ms)
          function package.loaded.tally.handle_cast() phub.process.sleep(ms) end
          for id in pairs(phub.process_list("h", "local")) do assert(phub.cast("h", id, "work")) end
        end, busy_ms)
        cluster:add():run(setup, 1, migration, 0)
        cluster[2]:run(set_alter, 8000)
        cluster:sleep(200)
        cluster[1]:stop()
      end

      for _, busy_ms in ipairs { 27000, 29700 } do
        it(("a state that is handed over after %d of a stop's 30000 ms is kept"):format(busy_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          leave_while_busy(cluster, busy_ms)
          assert_kept(cluster)
          assert.is_nil(cluster:log():find "not everything could be handed over")
        end)
      end

      it("the log names each child that is still busy at the deadline of a stop", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        leave_while_busy(cluster, HANGS)
        assert.equal(CHILDREN, select(2, cluster:log():gsub("child t%d+ [may ]*loses? its state", "")))
      end)

      it("the log names each child that had no place to move to by the deadline of a stop", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 2 do cluster:add():run(setup, 1, migration, 0, 1000) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN)
        local children = cluster[1]:run(function() return phub.process_list("h", "local") end)
        assert.truthy(next(children))
        cluster[2]:pause()
        cluster[1]:stop()
        for id in pairs(children) do assert.matches("child " .. id .. " [may ]*loses? its state", cluster:log()) end
      end)

      it("a state survives a start that outlasts the whole stop", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 2 do cluster:add():run(setup, 1, migration, 0, 5000) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN)
        cluster[2]:run(set_init, 7000)
        cluster[1]:stop()
        assert_kept(cluster)
      end)

      it("the active state avoids a standby whose node leaves too", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 4 do cluster:add():run(setup, 2, migration, 0, 20000) end
        cluster:settle()
        cluster[1]:run(increment_all, 5 * CHILDREN)
        for i = 1, 4 do cluster[i]:run(set_alter, 25000) end
        cluster[1]:run(function() phub.process.spawn(phub.stop, "h") end)
        cluster:sleep(1000)
        cluster[2]:stop()
        cluster:sleep(200000)
        assert.equal(10 * CHILDREN, cluster[4]:run(increment_all, 5 * CHILDREN))
      end)

      it("a durable child comes back although it is slow to install its saved state", function()
        local function increment(children)
          local sum = 0
          for i = 1, children do
            sum = sum + assert(phub.call("h", { id = "d" .. i, start = { "tally", "start" }, durable = true }, "add"))
          end
          return sum
        end
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 3 do cluster:add():run(setup, 1, migration, 0) end
        cluster:settle()
        cluster[1]:run(increment, CHILDREN)
        for i = 2, 3 do cluster[i]:run(set_alter, 8000) end
        cluster[1]:kill()
        cluster:sleep(30000)
        assert.equal(2 * CHILDREN, cluster[2]:run(increment, CHILDREN))
      end)

      it("an unconfirmed start that holds the only state is tried again", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        for _ = 1, 2 do cluster:add():run(setup, 1, migration, 0) end
        cluster:settle()
        cluster[1]:run(increment_all, CHILDREN) -- only this node can confirm the starts
        cluster[2]:run(function()
          function package.loaded.tally.init()
            phub.process.sleep(15000)
            error "cannot start yet"
          end
        end)
        cluster[1]:stop()
        cluster[2]:run(function() package.loaded.tally.init = function() return { count = 0 } end end)
        assert_kept(cluster)
        assert.truthy(cluster:log():find "it is tried again: [^\n]*cannot start yet")
      end)

      it("a standby gets the state that the active replica cannot install in time", function()
        local cluster <close> = testing.cluster { nodes = 0, seed = seed }
        leave_to_slow_node(cluster, migration, 7000, HANGS, 2)
        cluster:add():run(setup, 2, migration, 0)
        assert_kept(cluster)
      end)

      for _, init_ms in ipairs { 3000, HANGS, false } do
        it(("a leaving node avoids a node where starts fail, with its own init_ms %s"):format(init_ms), function()
          local cluster <close> = testing.cluster { nodes = 0, seed = seed }
          cluster:add():run(setup, 1, migration, 0)
          cluster[1]:run(increment_all, CHILDREN)
          cluster:add():run(setup, 1, migration, 3000)
          cluster:sleep(20000)
          cluster[2]:run(set_init, init_ms)
          cluster:add():run(setup, 2, migration, false)
          cluster:sleep(500)
          cluster:add():run(setup, 2, migration, 0)
          cluster:sleep(500)
          cluster[1]:stop()
          cluster[2]:stop()
          assert_kept(cluster)
        end)
      end
    end)
  end
end
