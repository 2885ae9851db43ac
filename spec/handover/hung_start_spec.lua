-- A start that hangs after a move returns the child, and a start that is only slow succeeds in the end.
local phub = require "phub"
local testing = require "phub.testing"

-- `server.delay` is the time of a start on this node, and `server.place` says where that time passes.
local function setup(options)
  local server = { starts = 0, place = "before" }
  local function linger(place)
    if server.delay and place == server.place then phub.process.sleep(server.delay) end
  end
  function server.start()
    server.starts = server.starts + 1
    linger "before"
    local pid = phub.gen_server.start_link(server)
    linger "after"
    return pid
  end
  function server.init()
    linger "init"
    return { n = 0 }
  end
  function server.handle_call(state, by)
    state.n = state.n + by
    return state.n
  end
  function server.handle_cast(state, change)
    state.n = type(change) == "table" and state.n * 10 + change.append or state.n + change
  end
  package.loaded.server = server
  assert(phub.start_link {
    hub_id = "h",
    max_concurrent_starts = options.max_concurrent_starts,
    dsup_shutdown_timeout = options.dsup_shutdown_timeout,
    migration_strategy = options.handover and phub.strategy.migration.cold_swap { handover = true },
  })
end

--- All children begin on the first node.
local function new_cluster(options)
  local nodes = options.nodes or 2
  local cluster = testing.cluster { nodes = nodes, timeout = 3000000, setup = function() setup(options) end }
  cluster[1]:run(function()
    for i = 1, options.children or 1 do
      local spec = { id = "c" .. i, start = { "server", "start" }, durable = options.durable }
      spec.shutdown = options.shutdown
      assert(phub.call("h", spec, 5))
      assert(phub.migrate_child("h", "c" .. i, phub.node.self()))
    end
    package.loaded.server.starts = 0
  end)
  return cluster
end

local function delay_starts(ms, place)
  package.loaded.server.delay = ms
  package.loaded.server.place = place or "before"
  package.loaded.server.starts = 0
end

local function starts() return package.loaded.server.starts end
local function place_of_child() return (phub.get_pid("h", "c1") or {}).node end
local function drain(ms) return assert(phub.drain("h", { timeout = ms })) end

--- Returns the result, and whether the drain has lasted until its timeout.
local function drain_patiently()
  local timeout = 600000
  local began = phub.process.now()
  local result = assert(phub.drain("h", { timeout = timeout }))
  return result, phub.process.now() - began >= timeout
end

describe("a start that hangs on the new node", function()
  for _, place in ipairs { "before", "init", "after" } do
    for _, durable in ipairs { false, true } do
      it(("returns the child for good: %s, durable = %s"):format(place, durable), function()
        local cluster <close> = new_cluster { durable = durable }
        cluster[2]:run(delay_starts, math.huge, place)
        cluster[1]:run(drain, 1000)
        cluster:sleep(65000)
        assert.equal(durable and 6 or 1, cluster[1]:run(function() return phub.call("h", "c1", 1) end))
        assert.matches("child c1 could not be started, it is tried again: the start function has not returned",
          cluster:log())
        cluster:sleep(200000)
        assert.equal(cluster[1].name, cluster[1]:run(place_of_child))
        assert.equal(1, cluster[2]:run(starts))
      end)
    end
  end

  it("is tried again by the next drain", function()
    local cluster <close> = new_cluster { durable = true }
    cluster[2]:run(delay_starts, math.huge)
    assert.equal(1, cluster[1]:run(drain, 70000).kept)
    cluster[2]:run(delay_starts)
    assert.equal(1, cluster[1]:run(drain, 5000).moved)
  end)

  for _, durable in ipairs { false, true } do
    it(("ends each drain before its timeout: durable = %s"):format(durable), function()
      local cluster <close> = new_cluster { durable = durable }
      for _ = 1, 2 do
        cluster[2]:run(delay_starts, math.huge)
        local result, has_timed_out = cluster[1]:run(drain_patiently)
        assert.same({ moved = 0, forced = 0, kept = 1 }, result)
        assert.equal(1, cluster[2]:run(starts))
        assert.equal(durable and 5 or 0, cluster[1]:run(function() return phub.call("h", "c1", 0) end))
        assert.is_false(has_timed_out)
      end
    end)
  end

  it("does not end a drain while a third node still tries", function()
    local cluster <close> = new_cluster { nodes = 3, durable = true }
    cluster[2]:run(delay_starts, math.huge)
    cluster[3]:run(function()
      local server = package.loaded.server
      local start = server.start
      function server.start() error "not ready" end
      phub.process.spawn(function()
        phub.process.sleep(300000)
        server.start = start
      end)
    end)
    assert.equal(1, cluster[1]:run(drain_patiently).moved)
    assert.equal(cluster[3].name, cluster[1]:run(place_of_child))
  end)

  it("also returns the children that are queued behind it", function()
    local cluster <close> = new_cluster { children = 8, max_concurrent_starts = 2 }
    cluster[2]:run(delay_starts, math.huge)
    cluster[1]:run(drain, 1000)
    cluster:sleep(65000)
    assert.equal(8, cluster[1]:run(starts))
  end)

  it("does not use up the time of that node's leave, whose accepted casts arrive", function()
    local cluster <close> = new_cluster { durable = true, shutdown = "infinity" }
    cluster[2]:run(delay_starts, math.huge)
    cluster[1]:run(drain, 1000)
    cluster[2]:run(function() assert(phub.cast("h", "c1", 2)) end)
    cluster[2]:stop()
    assert.equal(7, cluster[1]:run(function() return phub.call("h", "c1", 0) end))
  end)

  it("lets a third node try after the loss of the first", function()
    for hanging = 2, 3 do
      local cluster <close> = new_cluster { nodes = 3, durable = true }
      cluster[hanging]:run(delay_starts, math.huge)
      cluster[1]:kill()
      cluster:sleep(1000)
      assert.equal(5, cluster[2]:run(function() return phub.call("h", "c1", 0, 90000) end))
    end
  end)
end)

describe("a node that leaves during a move whose start hangs", function()
  local OPTIONS = { nodes = 3, handover = true, dsup_shutdown_timeout = 1000 }

  --- The child's state leaves the first node for the second, which hangs. The third node casts meanwhile.
  local function cast_during_move(cluster)
    cluster[2]:run(delay_starts, math.huge)
    cluster[1]:run(function(target)
      phub.process.spawn(function() phub.migrate_child("h", "c1", target) end)
    end, cluster[2].name)
    cluster:sleep(1000)
    cluster[3]:run(function()
      for digit = 1, 3 do assert(phub.cast("h", "c1", { append = digit })) end
    end)
  end

  local function count(cluster)
    return cluster[1]:run(function() return phub.call("h", "c1", 0, 300000) end)
  end

  it("passes its accepted casts on, in their order", function()
    local cluster <close> = new_cluster(OPTIONS)
    cast_during_move(cluster)
    cluster[3]:stop()
    assert.equal(5123, count(cluster))
  end)

  it("does so even if a paused member uses up the time of the leave", function()
    local cluster <close> = new_cluster(OPTIONS)
    cast_during_move(cluster)
    cluster[2]:pause()
    cluster[3]:stop()
    cluster[2]:resume()
    assert.matches("not everything could be handed over in time", cluster:log())
    assert.equal(5123, count(cluster))
  end)
end)

describe("a drain whose child returns after a hung start", function()
  local function drain_and_locate()
    local result, has_timed_out = drain_patiently()
    return { result = result, has_timed_out = has_timed_out, place = place_of_child() }
  end

  for _, durable in ipairs { false, true } do
    local function new_cluster_that_hangs()
      local cluster = new_cluster { durable = durable }
      cluster[2]:run(delay_starts, math.huge)
      return cluster
    end

    it(("waits until the child runs again: durable = %s"):format(durable), function()
      local cluster <close> = new_cluster_that_hangs()
      cluster[1]:run(delay_starts, 3000)
      local seen = cluster[1]:run(drain_and_locate)
      assert.same({ moved = 0, forced = 0, kept = 1 }, seen.result)
      assert.equal(cluster[1].name, seen.place)
      assert.is_false(seen.has_timed_out)
    end)

    it(("counts the child as down if that start hangs too: durable = %s"):format(durable), function()
      local cluster <close> = new_cluster_that_hangs()
      cluster[1]:run(delay_starts, math.huge)
      assert.same({ moved = 0, forced = 0, kept = 0, down = 1 }, cluster[1]:run(drain, 70000))
    end)

    it(("counts the child as down if that start fails: durable = %s"):format(durable), function()
      local cluster <close> = new_cluster_that_hangs()
      cluster[1]:run(function() package.loaded.server.start = function() return nil, "not ready" end end)
      local seen = cluster[1]:run(drain_and_locate)
      assert.same({ moved = 0, forced = 0, kept = 0, down = 1 }, seen.result)
      assert.is_false(seen.has_timed_out)
    end)
  end
end)

describe("a start that takes minutes", function()
  it("succeeds although it does so on all nodes", function()
    local cluster <close> = new_cluster { nodes = 3, durable = true }
    for i = 2, 3 do cluster[i]:run(delay_starts, 200000) end
    cluster[1]:stop()
    assert.equal(5, cluster[2]:run(function() return phub.call("h", "c1", 0, 700000) end))
  end)

  it("has no limit where no other node can run the child", function()
    local cluster <close> = new_cluster {}
    cluster[2]:run(delay_starts, 200000)
    cluster[1]:stop()
    cluster:sleep(201000)
    assert.equal(cluster[2].name, cluster[2]:run(place_of_child))
    assert.equal(1, cluster[2]:run(starts))
  end)
end)
