-- A migration strategy that fails, or that uses phub.distributor by halves, loses no child and no state.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local CHILDREN = 24

local function setup(steps, quorum)
  local distributor, process = phub.distributor, phub.process
  local redist = distributor.children_redist_init
  local tally = { calls = 0, offered = 0, infos = 0, results = {} }
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init() return { sum = 0 } end
  function tally.handle_call(state, amount)
    state.sum = state.sum + amount
    return state.sum
  end
  function tally.handle_info(state, message)
    tally.infos = tally.infos + 1
    if message ~= "end slowly" then return end
    state.is_slow = true
    process.trap_exit(true)
  end
  function tally.terminate(state)
    if state.is_slow then process.sleep(300) end
  end
  package.loaded.tally = tally

  local function map(children, fn)
    local list = {}
    for i, child in ipairs(children) do list[i] = fn(child) end
    return list
  end
  local function ids(children) return map(children, function(child) return child.spec.id end) end
  local function specs(children) return map(children, function(child) return child.spec end) end
  local function as_pairs(children) return map(children, function(child) return { child.spec, child.metadata } end) end
  local function note(value, err) table.insert(tally.results, err and err.code .. ": " .. err.message or value) end

  local step = {
    wait = function() process.sleep(6000) end,
    pause = function() process.sleep(100) end,
    raise = function() error "on purpose" end,
    exit = function() process.exit "normal" end,
    terminate = function(hub, children) distributor.children_terminate(hub, ids(children)) end,
    start = function(hub, children, node) note(redist(hub, node, children)) end,
    pairs = function(hub, children, node) assert(redist(hub, node, as_pairs(children))) end,
    bad_option = function(hub, children, node) redist(hub, node, children, { timeot = 1 }) end,
    bad_node = function(hub, children) pcall(redist, hub, nil, children) end,
    only_ids = function(hub, children, node) redist(hub, node, ids(children)) end,
    only_specs = function(hub, children, node) redist(hub, node, specs(children)) end,
    init_children = function(hub, children) distributor.init_children(hub, specs(children)) end,
    start_children = function(hub, children) hub:start_children(specs(children)) end,
    start_child = function(hub, children)
      for _, spec in ipairs(specs(children)) do hub:start_child(spec, { check_existing = false }) end
    end,
    call = function(hub, children)
      for _, spec in ipairs(specs(children)) do assert(hub:call(spec, 0)) end
    end,
    send = function(hub, children)
      for _, spec in ipairs(specs(children)) do assert(hub:send(spec, "ignored")) end
    end,
    try_send = function(hub, children)
      for _, spec in ipairs(specs(children)) do note(hub:send(spec, "ignored")) end
    end,
    await_successor = function(hub)
      while hub:is_alive() or not phub.is_alive "h" do process.sleep(100) end
      process.sleep(3000)
    end,
    restart = function(hub, children)
      for _, id in ipairs(ids(children)) do note(hub:restart_child(id)) end
    end,
    worker = function(hub, children, node) process.spawn(redist, hub.hub_id, node, children) end,
    ask_again = function(hub) hub:ask_again() end,
    swap_pairs = function(hub, children, node)
      phub.strategy.migration.hot_swap { handover = true }:handle_migration(hub, as_pairs(children), node)
    end,
    migrate = function(hub, children, node) note(hub:migrate_child(children[1].spec.id, node)) end,
    migrate_here = function(hub, children) note(hub:migrate_child(children[1].spec.id, phub.node.self())) end,
    migrate_other = function(hub, children, node) -- the next call moves that one
      local others = hub:process_list "local"
      for _, id in ipairs(ids(children)) do others[id] = nil end
      if tally.calls == 1 then note(hub:migrate_child(next(others), node)) end
      redist(hub, node, children)
    end,
    drain = function(hub) note(hub:drain()) end,
    stop_hub = function(hub) note(hub:stop()) end,
    stop_node = function() note(phub.node.stop()) end,
  }
  local mover = { name = "mover", handover = true, init = function() end }
  function mover.handle_migration(_, hub, children, node)
    tally.calls = tally.calls + 1
    tally.offered = tally.offered + #children
    for name in steps:gmatch "%S+" do step[name](hub, children, node) end
  end
  local tolerance = quorum and phub.strategy.partition_tolerance.static_quorum { quorum_size = quorum }
  function tally.start_hub()
    assert(phub.start_link { hub_id = "h", migration_strategy = mover, partition_tolerance_strategy = tolerance })
  end
  tally.start_hub()
end

local function start_all()
  for i = 1, CHILDREN do
    assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, 1, { timeout = 30000 }))
  end
end

local function total()
  local sum = 0
  for i = 1, CHILDREN do sum = sum + (phub.call("h", "t" .. i, 0) or 0) end
  return sum
end

local function count(where)
  local found = 0
  for _ in pairs(phub.process_list("h", where)) do found = found + 1 end
  return found
end

local function read(field) return package.loaded.tally[field] end

local function new_cluster(steps, nodes, quorum)
  local cluster = testing.cluster {
    nodes = nodes or 1, seed = SEED, node = { heartbeat_timeout = 2000 }, timeout = 120000,
    setup = function() setup(steps, quorum) end,
  }
  cluster[1]:run(start_all)
  return cluster
end

describe("a migration strategy", function()
  for _, steps in ipairs {
    "terminate raise", "terminate exit", "start", "start raise", "start exit", "terminate pairs", "swap_pairs",
    "terminate bad_option", "terminate bad_node", "terminate only_ids", "terminate only_specs",
    "terminate init_children", "terminate start_children", "terminate start_child", "terminate worker pause",
    "terminate call", "terminate send",
  } do
    it(("moves the children with their states by the steps '%s'"):format(steps), function()
      local cluster <close> = new_cluster(steps)
      cluster:add()
      cluster:sleep(5000)
      assert.equal(CHILDREN, cluster[2]:run(total))
      assert.is_true(cluster[2]:run(count, "local") > 0)
      assert.equal(cluster[1]:run(read, "offered"), cluster[2]:run(count, "local"))
      cluster[1]:stop()
      assert.equal(CHILDREN, cluster[2]:run(total))
    end)
  end

  it("moves and restarts a child that it has ended and then restarts", function()
    local cluster <close> = new_cluster "terminate restart"
    cluster:add()
    cluster:sleep(5000)
    local results = cluster[1]:run(read, "results")
    for _, result in ipairs(results) do assert.is_true(result) end
    assert.equal(#results, cluster[2]:run(count, "local"))
    assert.equal(CHILDREN - #results, cluster[2]:run(total))
  end)

  it("spares the successor of a child that it gives up", function()
    for ms = 0, 800, 40 do
      local cluster <close> = new_cluster "terminate"
      cluster[1]:run(function()
        for i = 1, CHILDREN do assert(phub.send("h", "t" .. i, "end slowly")) end
      end)
      cluster:set_delays { network = 40 }
      cluster:add()
      cluster:sleep(ms)
      cluster[1]:run(function()
        for i = 1, CHILDREN do
          assert(phub.stop_child("h", "t" .. i))
          assert(phub.send("h", { id = "t" .. i, start = { "tally", "start" } }, "hello"))
        end
      end)
      cluster:sleep(10000)
      assert.equal(2 * CHILDREN, cluster[1]:run(read, "infos") + cluster[2]:run(read, "infos"), ms .. " ms")
    end
  end)

  it("loses no child if its start meets a partition that ends before the method does", function()
    local cluster <close> = new_cluster("terminate wait start wait wait", 3, 3)
    cluster:add()
    cluster:sleep(1000)
    local mover = 1
    while cluster[mover]:run(read, "calls") == 0 do mover = mover + 1 end
    cluster:cut({ mover }, { mover % 3 + 1, (mover + 1) % 3 + 1, 4 })
    repeat cluster:sleep(500) until cluster[mover]:run(read, "results")[1]
    assert.matches("^partitioned", cluster[mover]:run(read, "results")[1])
    cluster:heal()
    cluster:sleep(60000)
    assert.equal(CHILDREN, cluster[4]:run(count, "global"))
  end)

  for _, steps in ipairs { "terminate await_successor try_send", "await_successor terminate try_send" } do
    it(("leaves the next hub of the same id alone, in the steps '%s'"):format(steps), function()
      local cluster <close> = new_cluster(steps)
      cluster:add()
      cluster:sleep(1000)
      cluster[1]:run(function()
        assert(phub.stop "h")
        package.loaded.tally.start_hub()
      end)
      cluster:sleep(10000)
      assert.matches("^not_alive", cluster[1]:run(read, "results")[1])
      assert.equal(CHILDREN, cluster[2]:run(count, "global"))
    end)
  end

  it("is called at growing intervals if it only causes its next call, and holds up no stop", function()
    local cluster <close> = new_cluster "ask_again"
    cluster:add()
    cluster:sleep(100)
    assert.is_true(cluster[1]:run(read, "calls") < 20)
    cluster:sleep(10000)
    assert.is_true(cluster[1]:run(read, "calls") < 40)
    cluster[1]:stop()
    assert.equal(CHILDREN, cluster[2]:run(total))
  end)

  for _, steps in ipairs { "migrate", "terminate migrate start", "terminate migrate_here start" } do
    it(("is refused a migrate_child that would wait for it, in the steps '%s'"):format(steps), function()
      local cluster <close> = new_cluster(steps)
      cluster:add()
      cluster:sleep(1000)
      assert.matches("^incompatible_strategies: .*handle_migration", cluster[1]:run(read, "results")[1])
      assert.equal(CHILDREN, cluster[2]:run(total))
    end)
  end

  for _, stop in ipairs { "stop_hub", "stop_node" } do
    for _, form in ipairs { "%s", "start %s", "terminate %s", "%s terminate start" } do
      local steps = form:format(stop)
      it(("does not hold up its own stop, in the steps '%s'"):format(steps), function()
        local cluster <close> = new_cluster(steps)
        cluster:add()
        repeat cluster:sleep(500) until not cluster[1]:run(function() return phub.is_alive "h" end)
        assert.is_nil(cluster:log():match "[^\n]*dsup_shutdown_timeout[^\n]*")
        assert.equal(CHILDREN, cluster[2]:run(total))
      end)
    end
  end

  for _, steps in ipairs { "drain start", "terminate drain start" } do
    it(("is refused a drain that would wait for it, in the steps '%s'"):format(steps), function()
      local cluster <close> = new_cluster(steps)
      cluster:add()
      repeat cluster:sleep(500) until cluster[1]:run(read, "results")[1]
      assert.matches("^incompatible_strategies: .*handle_migration", cluster[1]:run(read, "results")[1])
      assert.equal(CHILDREN, cluster[2]:run(total))
    end)
  end

  it("can drain its node once it has moved its children", function()
    local cluster <close> = new_cluster "swap_pairs drain"
    cluster:add()
    repeat cluster:sleep(500) until cluster[1]:run(read, "results")[1]
    assert.is_table(cluster[1]:run(read, "results")[1])
    assert.equal(CHILDREN, cluster[2]:run(count, "local"))
  end)

  it("can pin a child that it was given to its present node", function()
    local cluster <close> = new_cluster "migrate_here"
    cluster:add()
    cluster:sleep(1000)
    assert.is_true(cluster[1]:run(read, "results")[1])
  end)

  it("can move another child by migrate_child", function()
    local cluster <close> = new_cluster "migrate_other"
    cluster:add()
    cluster:sleep(5000)
    assert.same({ true }, cluster[1]:run(read, "results"))
  end)
end)
