-- skip: valgrind (simulated clusters take too long)
-- A node that leaves finishes what it has accepted, and does not take long for that.
local phub = require "phub"
local testing = require "phub.testing"

-- `worker.opening` delays the starts on a node, and `worker.ending` its `terminate`.
local function define_worker()
  local worker = { replies = {} }
  package.loaded.worker = worker
  function worker.start(options)
    if worker.opening then phub.process.sleep(worker.opening) end
    if worker.failure then return nil, worker.failure end
    return phub.gen_server.start_link(worker, options or {})
  end
  function worker.init(options)
    phub.process.trap_exit(true)
    if options.topic then phub.topic.subscribe(options.topic) end
    return { options = options, count = 0, missed = 0 }
  end
  function worker.handle_call(state) return state end
  function worker.handle_cast(state) state.count = state.count + 1 end
  function worker.handle_info(state, message)
    if message[1] == "topic" then state.count = state.count + 1 else state.missed = state.missed + 1 end
  end
  function worker.terminate(state)
    phub.process.sleep(worker.ending or 0)
    for i, target in ipairs(state.options.calls or {}) do
      local reply, err = phub.call(target.hub, target.child, "get", 20000)
      worker.replies[i] = reply and "ok" or err.code
    end
  end
end

local function start_hubs(...)
  for _, id in ipairs { ... } do assert(phub.start_link { hub_id = id }) end
end

local function spec(id, options) return { id = id, start = { "worker", "start", { options } } } end
local function set(key, value) package.loaded.worker[key] = value end

local function start_here(hub, child)
  assert(phub.call(hub, child, "get"))
  assert(phub.migrate_child(hub, child.id, phub.node.self()))
end

local function start_cluster(nodes)
  local cluster = testing.cluster { nodes = nodes, delays = { network = 1 }, setup = define_worker }
  for _, node in ipairs(cluster) do node:run(start_hubs, "a", "b") end
  cluster:settle()
  return cluster
end

-- Returns the time that the stop took, and the results of the calls from `terminate`.
local function stop_node()
  local began = phub.process.now()
  assert(phub.node.stop())
  return phub.process.now() - began, package.loaded.worker.replies
end

describe("a child of a leaving node", function()
  local function stop_with_calls(cluster, ...)
    local calls = {}
    for i, child in ipairs { ... } do calls[i] = { hub = "b", child = child } end
    cluster[1]:run(start_here, "a", spec("caller", { calls = calls }))
    cluster[1]:run(set, "ending", 500)
    return cluster[1]:run(stop_node)
  end

  it("calls the children of another hub, and starts them on demand", function()
    local cluster <close> = start_cluster(2)
    cluster[1]:run(start_here, "b", spec "moves")
    cluster[2]:run(start_here, "b", spec "stays")
    local _, replies = stop_with_calls(cluster, "stays", "moves", spec "new", "unknown")
    assert.same({ "ok", "ok", "ok", "no_child" }, replies)
  end)

  it("does not wait for a child whose code no remaining node has", function()
    local cluster <close> = start_cluster(2)
    cluster[1]:run(function()
      package.loaded.rare = { start = function() return phub.gen_server.start_link(package.loaded.worker, {}) end }
      assert(phub.call("b", { id = "rare", start = { "rare", "start" } }, "get"))
    end)
    local took, replies = stop_with_calls(cluster, "rare")
    assert.same({ "not_alive" }, replies)
    assert.is_true(took < 2000, took)
  end)

  it("does not wait for a child that fails to start on the remaining nodes", function()
    local cluster <close> = start_cluster(2)
    cluster[1]:run(start_here, "b", spec "fails")
    cluster[1]:run(start_here, "a", spec("caller", { calls = { { hub = "b", child = "fails" } } }))
    cluster[1]:run(set, "ending", 500)
    cluster[2]:run(set, "failure", "no licence")
    local took, replies = cluster[1]:run(stop_node)
    assert.same({ "not_alive" }, replies)
    assert.is_true(took < 2000, took)
  end)

  it("does not wait for another hub on the last node", function()
    local cluster <close> = start_cluster(1)
    cluster[1]:run(start_here, "b", spec "ends")
    local took, replies = stop_with_calls(cluster, "ends")
    assert.not_equal("ok", replies[1])
    assert.is_true(took < 2000, took)
  end)
end)

describe("a stopping hub that no member outlasts", function()
  -- Every node asks for saved children in each way, until its hub has ended.
  local function ask_during_stop(saved)
    local codes = {}
    _G.codes = codes
    for _, target in ipairs { saved[1], saved[1].id, saved[2].id } do
      for _, ask in ipairs { phub.call, phub.cast, phub.send } do
        phub.process.spawn(function()
          repeat
            local _, err = ask("a", target, "get")
            if err then codes[err.code] = true end
            phub.process.sleep(1)
          until not phub.is_alive "a"
        end)
      end
    end
    phub.process.sleep(20)
    phub.process.spawn(phub.stop, "a")
  end

  for _, nodes in ipairs { 1, 3 } do
    it("denies no saved child on " .. nodes .. " nodes", function()
      local cluster <close> = testing.cluster { nodes = nodes, setup = define_worker }
      local saved = { spec "one", spec "two" }
      for _, node in ipairs(cluster) do node:run(start_hubs, "a") end
      cluster:settle()
      for _, child in ipairs(saved) do
        child.durable = true
        cluster[1]:run(function() assert(phub.call("a", child, "get", 20000)) end)
      end
      for _, node in ipairs(cluster) do
        node:run(set, "ending", 500)
        node:run(function() phub.process.spawn(ask_during_stop, saved) end)
      end
      cluster:sleep(60000)
      local was_refused = false
      for _, node in ipairs(cluster) do
        local codes = node:run(function() return _G.codes end)
        assert.is_nil(codes.no_child)
        was_refused = was_refused or codes.not_alive
      end
      assert.is_true(was_refused)
    end)
  end

  it("denies no unknown child either", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = define_worker }
    local code = cluster[1]:run(function()
      start_hubs "a"
      assert(phub.call("a", spec "slow", "get"))
      set("ending", 500)
      phub.process.spawn(phub.stop, "a")
      phub.process.yield()
      return select(2, phub.call("a", "unknown", "get")).code
    end)
    assert.equal("not_alive", code)
  end)
end)

describe("the requests of a leaving node", function()
  it("are completed, while new ones are refused", function()
    local cluster <close> = start_cluster(3)
    for _, node in ipairs(cluster) do node:run(set, "ending", 200) end
    local code = cluster[3]:run(function()
      for i = 1, 12 do assert(phub.call("a", spec("w" .. i, { version = 1 }), "get")) end
      for i = 1, 12 do
        assert(phub.stop_child("a", "w" .. i))
        assert(phub.start_child("a", spec("w" .. i, { version = 2 })))
      end
      local stop = phub.future.async(phub.node.stop)
      phub.process.sleep(20)
      local _, err = phub.start_child("a", spec "late")
      stop:await(math.huge)
      return err.code
    end)
    assert.equal("not_alive", code)
    for i = 1, 12 do
      assert.equal(2, cluster[1]:run(function() return assert(phub.call("a", "w" .. i, "get")).options.version end))
    end
  end)

  it("delay no move, and the stop by at most 5 s", function()
    local cluster <close> = start_cluster(2)
    cluster[1]:run(start_here, "a", spec "moves")
    cluster[2]:run(function()
      package.loaded.slow = { start = function() phub.process.sleep(60000) end }
    end)
    local moved_after, took = cluster[1]:run(function()
      assert(phub.start_child("a", { id = "slow", start = { "slow", "start" } }, { timeout = 60000 }))
      local began = phub.process.now()
      local stop = phub.future.async(stop_node)
      repeat phub.process.sleep(10) until (phub.get_pid("a", "moves") or phub.process.self()).node ~= phub.node.self()
      return phub.process.now() - began, (stop:await(math.huge))
    end)
    assert.is_true(moved_after < 500, moved_after)
    assert.is_true(took > 4000 and took <= 5000, took)
    assert.matches("1 of 1 children may not have started; slow: not_alive", cluster:log())
  end)

  it("do not delay the last node, which cannot start a child", function()
    local cluster <close> = start_cluster(1)
    assert.is_true(cluster[1]:run(function()
      assert(phub.start_child("a", spec "late"))
      return stop_node()
    end) < 1000)
  end)
end)

describe("a leaving node with a durable subscriber", function()
  local function play(opening)
    local cluster <close> = start_cluster(2)
    local child = spec("reader", { topic = "news" })
    child.durable = true
    cluster[1]:run(start_here, "a", child)
    cluster[2]:run(set, "opening", opening)
    cluster[2]:run(function()
      phub.process.spawn(function()
        for i = 1, 50 do
          phub.process.sleep(100)
          phub.topic.publish("news", i)
        end
      end)
    end)
    cluster:sleep(50)
    local took = cluster[1]:run(stop_node)
    cluster:sleep(opening + 5000)
    return took, cluster[2]:run(function() return assert(phub.call("a", "reader", "get")) end)
  end

  it("keeps its messages until it runs again", function()
    local took, state = play(3000)
    assert.same({ 50, 0 }, { state.count, state.missed })
    assert.is_true(took < 3500, took)
  end)

  it("waits for at most 5 s", function()
    local took, state = play(20000)
    assert.equal(1, state.missed)
    assert.is_true(took <= 5000, took)
  end)
end)

describe("a node that stops before it has connected", function()
  it("delivers the casts that it has accepted", function()
    local folder = os.tmpname()
    assert(os.remove(folder) and os.execute(("mkdir '%s'"):format(folder)))
    finally(function() os.execute(("rm -rf '%s'"):format(folder)) end)
    local function start_hub(path) assert(phub.start_link { hub_id = "a", storage = path }) end
    local cluster <close> = testing.cluster { nodes = 2, delays = { network = 1 }, setup = define_worker }
    for i = 1, 2 do cluster[i]:run(start_hub, folder .. "/" .. i) end
    cluster:settle()
    local child = spec "counter"
    child.durable = true
    cluster[1]:run(start_here, "a", child)
    cluster[2]:stop()
    cluster[2]:start()
    cluster[2]:run(start_hub, folder .. "/2")
    assert.is_true(cluster[2]:run(function() return phub.cast("a", "counter", "add") end))
    cluster[2]:stop()
    cluster:sleep(5000)
    assert.equal(1, cluster[1]:run(function() return assert(phub.call("a", "counter", "get")).count end))
  end)

  for _, swap in ipairs { "hot_swap", "cold_swap" } do
    it("hands over the states of children that it has started alone, with " .. swap, function()
      local function start_hub(name)
        local migration = phub.strategy.migration[name] { handover = true }
        assert(phub.start_link { hub_id = "a", migration_strategy = migration })
      end
      local cluster <close> = testing.cluster { nodes = 2, delays = { network = 1 }, setup = define_worker }
      cluster[1]:run(start_hub, swap)
      cluster[2]:run(function() assert(phub.node.stop()) end)
      cluster[2]:run(start_hub, swap)
      cluster[2]:run(function(child, name, other)
        assert(phub.cast("a", child, "add"))
        assert(phub.call("a", child, "get").count == 1)
        assert(phub.node.start { name = name, join = { other } })
        assert(phub.node.stop())
      end, spec "counter", cluster[2].name, cluster[1].name)
      cluster:sleep(5000)
      assert.equal(1, cluster[1]:run(function() return assert(phub.call("a", "counter", "get")).count end))
    end)
  end
end)

describe("a node that leaves as a busy child begins to move", function()
  local function define_counter()
    local counter = {}
    package.loaded.counter = counter
    function counter.start() return phub.gen_server.start_link(counter) end
    function counter.init() return { read = {} } end
    function counter.handle_call(state) return state.read end
    function counter.handle_cast(state, message)
      if message == "work" then phub.process.sleep(counter.work or 500) end
      table.insert(state.read, message)
    end
  end

  local function start_hub(swap)
    local migration = phub.strategy.migration[swap] { handover = true }
    assert(phub.start_link { hub_id = "a", migration_strategy = migration })
  end

  local function move_later(target, after, id)
    phub.process.spawn(function()
      phub.process.sleep(after or 100)
      assert(phub.migrate_child("a", id or "counter", target))
    end)
  end

  local function cast_and_stop(stops_after)
    for _, message in ipairs { "work", "first", "second" } do assert(phub.cast("a", "counter", message)) end
    phub.process.sleep(stops_after)
    assert(phub.node.stop())
  end

  local function play(swap, stops_after)
    local cluster <close> = testing.cluster { nodes = 3, delays = { network = 5 }, setup = define_counter }
    for _, node in ipairs(cluster) do node:run(start_hub, swap) end
    cluster:settle()
    cluster[1]:run(start_here, "a", { id = "counter", start = { "counter", "start" } })
    cluster:settle()
    cluster[1]:run(move_later, cluster[2]:run(function() return phub.node.self() end))
    cluster[3]:run(cast_and_stop, stops_after)
    cluster:sleep(3000)
    return cluster[1]:run(function() return assert(phub.call("a", "counter", "get")) end)
  end

  for _, swap in ipairs { "hot_swap", "cold_swap" } do
    it("loses none of its unread casts with " .. swap, function()
      for stops_after = 60, 140, 4 do
        assert.same({ "work", "first", "second" }, play(swap, stops_after), stops_after)
      end
    end)
  end

  it("does not wait for the loss of that child's node, if it is an observer", function()
    local cluster <close> = testing.cluster { nodes = 3, node = { heartbeat_timeout = 30000 }, setup = define_counter }
    for i = 1, 2 do cluster[i]:run(start_hub, "cold_swap") end
    cluster[3]:run(function() assert(phub.start_link { hub_id = "a", runs_children = false }) end)
    cluster:settle()
    cluster[1]:run(start_here, "a", { id = "counter", start = { "counter", "start" } })
    cluster[1]:run(function() assert(phub.cast("a", "counter", "work")) end)
    cluster[1]:run(move_later, cluster[2].name)
    cluster:sleep(300)
    cluster[1]:pause()
    local began = cluster:now()
    cluster[3]:run(function() assert(phub.node.stop()) end)
    assert.is_true(cluster:now() - began < 5000)
  end)

  -- A hub ends only in one of its turns.
  local function keep_hub_busy()
    phub.process.spawn(function()
      while phub.ask_again "a" do phub.process.sleep(2) end
    end)
  end

  local function play_beside_slow_move(moves_after)
    local cluster <close> = testing.cluster { nodes = 3, delays = { network = 20 }, setup = define_counter }
    for _, node in ipairs(cluster) do node:run(start_hub, "cold_swap") end
    cluster:settle()
    for _, id in ipairs { "counter", "slow" } do
      cluster[1]:run(start_here, "a", { id = id, start = { "counter", "start" } })
    end
    cluster:settle()
    cluster[1]:run(function()
      package.loaded.counter.work = 2500
      assert(phub.cast("a", "slow", "work"))
    end)
    cluster[1]:run(move_later, cluster[2].name, 1, "slow")
    cluster[1]:run(move_later, cluster[2].name, moves_after)
    cluster[3]:run(keep_hub_busy)
    cluster[3]:run(cast_and_stop, 50)
    cluster:sleep(5000)
    return cluster[1]:run(function() return assert(phub.call("a", "counter", "get")) end)
  end

  it("loses none of them while another child takes long to move", function()
    for _, first in ipairs { 10, 920 } do
      for moves_after = first, first + 180, 15 do
        assert.same({ "work", "first", "second" }, play_beside_slow_move(moves_after), moves_after)
      end
    end
  end)
end)

describe("a supervised hub that node.stop has stopped", function()
  -- The sibling crashes once, while the hub's child is in `terminate`.
  local function play(is_nested, crashes_after)
    local cluster <close> = testing.cluster { nodes = 1, setup = define_worker }
    return cluster[1]:run(function()
      local function idle() return phub.process.spawn_link(phub.process.sleep, math.huge) end
      local inner = { strategy = "one_for_all", max_restarts = is_nested and 0 or 3,
        children = { phub.child_spec { hub_id = "a" }, { id = "sibling", start = idle } } }
      local outer = assert(phub.supervisor.start_link { children = {
        { id = "inner", type = "supervisor", start = { phub.supervisor.start_link, inner } } } })
      local function child_of(sup, id)
        for _, child in ipairs(phub.supervisor.which_children(sup)) do
          if child.id == id then return child.pid end
        end
      end
      assert(phub.call("a", spec "slow", "get"))
      package.loaded.worker.ending = 500
      local stop = phub.future.async(phub.node.stop)
      phub.process.sleep(crashes_after)
      local sibling = child_of(child_of(outer, "inner"), "sibling")
      phub.process.kill(sibling, "crash")
      stop:await(math.huge)
      phub.process.sleep(1000)
      local sup = child_of(outer, "inner")
      local seen = { hub_runs = phub.is_alive "a", sibling_runs = phub.process.alive(child_of(sup, "sibling")) }
      assert(phub.supervisor.restart_child(sup, "a"))
      seen.restarts = phub.is_alive "a"
      return seen
    end)
  end

  local STOPPED = { hub_runs = false, sibling_runs = true, restarts = true }
  it("is not restarted with a sibling during the stop", function() assert.same(STOPPED, play(false, 100)) end)
  it("is not restarted with a sibling after the stop", function() assert.same(STOPPED, play(false, 5000)) end)
  it("is not restarted with its supervisor during the stop", function() assert.same(STOPPED, play(true, 100)) end)
end)
