-- update_children when the new spec is bad, when nodes fail, and beside other requests.
-- extra: many simulated faults
local feeds = require "spec.support.feeds"
local folders = require "spec.support.folders"
local phub = require "phub"

local on = feeds.on
local ACME = { tag = "acme" }

local SETTINGS = {
  { name = "cold_swap", configure = function() return {} end },
  { name = "hot_swap", configure = function() return { migration_strategy = phub.strategy.migration.hot_swap {} } end },
  { name = "replicas", configure = function()
    return { redundancy_strategy = phub.strategy.redundancy.replication { replication_model = "active_passive" } }
  end },
  { name = "durable children", durable = true, configure = function() return {} end },
  { name = "PostgreSQL", configure = function() return { storage = "postgresql://db/feeds" } end },
  { name = "durable children in PostgreSQL", durable = true,
    configure = function() return { storage = "postgresql://db/feeds" } end },
}

local function break_second(fault)
  return phub.update_children("feeds", ACME, function(child)
    child.metadata.plan = "gold"
    child.spec.start[3][2] = child.id == "f2" and fault or 2
    if child.id == "f2" and fault == "absent" then child.spec.start[1] = "no_such_module" end
  end, { timeout = 2000 })
end

describe("an update stops at a child that cannot start, which gets its spec, metadata and state back,", function()
  for _, setting in ipairs(SETTINGS) do
    it("with " .. setting.name, function()
      local cluster <close> = feeds.cluster(setting.configure)
      on(cluster[1], "start_all", 3, { durable = setting.durable })
      for i, fault in ipairs { "fails", "hangs", "absent" } do
        local _, err = cluster[i]:run(break_second, fault)
        local code = fault == "absent" and "module_not_found" or "timeout"
        assert.same({ code, "f2", i == 1 and 1 or 0, true }, { err.code, err.id, err.changed, err.restored })
        if fault == "fails" then assert.matches("no such version", err.reason[2]) end
        assert.same(ACME, on(cluster[i], "child", "f2").metadata)
        assert.same({ 2, 1, 1 }, on(cluster[i], "versions", 3))
      end
    end)
  end
end)

describe("an update leaves a child that cannot hand its state over as it is,", function()
  for i = 1, 3 do
    for _, request in ipairs { { withholds = true }, { ms = 150000 } } do
      it(("with %s, if it %s"):format(SETTINGS[i].name, request.ms and "is stuck" or "fails to"), function()
        local cluster <close> = feeds.cluster(SETTINGS[i].configure)
        on(cluster[1], "start_all", 1)
        on(cluster[2], "begin", "call", "f1", request)
        cluster:sleep(100)
        local _, err = on(cluster[1], "set_version", "f1", 2, { timeout = 90000 })
        assert.same({ "timeout", true }, { err.code, err.restored })
        cluster:sleep(100000)
        assert.same({ 1 }, on(cluster[1], "versions", 1))
        on(cluster[1], "call", "f1", { withholds = false })
        assert(on(cluster[1], "set_version", "f1", 2))
        assert.same({ 2 }, on(cluster[1], "versions", 1))
      end)
    end
  end
end)

describe("an update", function()
  after_each(folders.remove)

  it("is acknowledged only when a slow disk has it", function()
    local storage = folders.new()
    local function configure() return { storage = storage } end
    local cluster <close> = feeds.cluster(configure, { nodes = 1, delays = { sync = 3000 } })
    on(cluster[1], "start_all", 1)
    assert(on(cluster[1], "set_version", "f1", 2))
    cluster[1]:kill()
    cluster[1]:start()
    cluster:sleep(20000)
    assert.equal(2, on(cluster[1], "call", "f1").version)
    assert.equal("timeout", select(2, on(cluster[1], "set_version", "f1", 3, { timeout = 1000 })).code)
  end)

  it("is undone before a state that the new instances refuse is dropped", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    local _, err = on(cluster[1], "set_version", "f1", "refuses", { timeout = 120000 })
    assert.same({ "start_failed", true }, { err.code, err.restored })
    assert.matches("no such state", err.reason[2])
    assert.same({ 1 }, on(cluster[1], "versions", 1))
  end)

  it("stops at the first child whose standby refuses the state", function()
    local cluster <close> = feeds.cluster(SETTINGS[3].configure)
    on(cluster[1], "start_all", 2)
    local _, err = on(cluster[1], "set_version", ACME, "refuses")
    assert.same({ "start_failed", "f1", 0, true }, { err.code, err.id, err.changed, err.restored })
    assert.matches("which is lost", err.message)
    assert.equal(2, on(cluster[1], "call", "f2").count)
    assert.equal(2, assert(on(cluster[1], "set_version", ACME, 2)).changed)
  end)

  it("is undone on a drained node whose replica no other node takes", function()
    local cluster <close> = feeds.cluster(function()
      return { redundancy_strategy = phub.strategy.redundancy.replication { replication_model = "active_active" } }
    end, { nodes = 2 })
    on(cluster[1], "start_all", 1)
    on(cluster[2], "begin", "set_version", "f1", "fails", { timeout = 3000 })
    cluster:sleep(500)
    cluster[1]:run(phub.drain, "feeds", { timeout = 100 })
    local _, err = on(cluster[2], "await_outcome")
    assert.same({ "timeout", true }, { err.code, err.restored })
  end)

  it("moves the state to a node that has the new module", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    local _, other = feeds.nodes_of(cluster, "f1")
    assert(other:run(function()
      package.loaded.new_feeds = require "spec.support.feeds"
      return phub.update_children("feeds", "f1", function(child) child.spec.start[1] = "new_feeds" end)
    end))
    assert.same({ count = 1, version = 1, node = other.name }, on(other, "call", "f1"))
  end)

  it("is undone by the child's node if the caller dies", function()
    local cluster <close> = feeds.cluster(function() return { runs_children = not phub.node.self():find "^n3@" } end)
    on(cluster[1], "start_all", 3)
    on(cluster[3], "begin", "set_version", ACME, "fails", { max_down = 2 })
    cluster:sleep(2000)
    assert.equal("backoff", on(cluster[1], "child", "f2").waiting)
    cluster[3]:kill()
    cluster:sleep(20000)
    assert.same({ 1, 1, 1 }, on(cluster[1], "versions", 3))
  end)

  it("begins no further child once the calling process has ended", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 2)
    feeds.nodes_of(cluster, "f1"):run(function()
      local caller = phub.process.spawn(require "spec.support.feeds".set_version, ACME, "slow")
      phub.process.sleep(500)
      phub.process.kill(caller, "kill")
    end)
    cluster:sleep(10000)
    assert.same({ "slow", 1 }, on(cluster[1], "versions", 2))
  end)

  for _, fault in ipairs { "kill", "stop" } do
    for _, version in ipairs { "slow", "fails" } do
      for _, storage in ipairs { false, "postgresql://db/feeds" } do
        local name = "to the version %q goes on after a %s of the child's node, %s a database"
        it(name:format(version, fault, storage and "with" or "without"), function()
          local cluster <close> = feeds.cluster(function() return { storage = storage or nil } end)
          on(cluster[1], "start_all", 1, { durable = fault == "kill" })
          local holder, caller = feeds.nodes_of(cluster, "f1")
          on(caller, "begin", "set_version", "f1", version)
          cluster:sleep(500)
          holder[fault](holder)
          local result, err = on(caller, "await_outcome")
          assert.equal(version == "slow" and 1 or true, result and result.changed or err.restored)
          assert.same({ version == "slow" and "slow" or 1 }, on(caller, "versions", 1))
        end)
      end
    end
  end

  it("is not undone by a stalled node after another one has finished it", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1, { durable = true })
    local holder, caller = feeds.nodes_of(cluster, "f1")
    on(caller, "begin", "set_version", "f1", "slow")
    cluster:sleep(500)
    holder:pause()
    assert(on(caller, "await_outcome"))
    cluster:sleep(10000)
    holder:resume()
    cluster:sleep(30000)
    assert.same({ "slow" }, on(caller, "versions", 1))
  end)

  it("gives busy while another one changes the child", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    on(cluster[1], "begin", "set_version", "f1", "slow")
    cluster:sleep(500)
    assert.equal("busy", select(2, on(cluster[2], "set_metadata", "f1", "plan", "gold")).code)
    assert(on(cluster[1], "await_outcome"))
    assert.same({ "slow" }, on(cluster[1], "versions", 1))
  end)

  it("gives busy also if the other one's spec has driven the child to a third node", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1, { durable = true })
    on(cluster[1], "begin", "set_version", "f1", "fails")
    for _ = 1, 8 do
      cluster:sleep(1000)
      assert.equal("busy", select(2, on(cluster[2], "set_metadata", "f1", "plan", "gold")).code)
    end
    assert.is_true(select(2, on(cluster[1], "await_outcome")).restored)
  end)

  it("gives busy also if the other one's node is leaving", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    local holder, caller = feeds.nodes_of(cluster, "f1")
    holder:run(function()
      local spec = require "spec.support.feeds".spec "busy"
      assert(assert(phub.start_child("feeds", spec, { awaitable = true })):await())
      assert(phub.migrate_child("feeds", "busy", phub.node.self()))
      phub.process.spawn(phub.call, "feeds", "busy", { ms = 5000 }, 10000)
    end)
    on(caller, "begin", "set_version", "f1", "fails")
    cluster:sleep(100)
    holder:run(function() phub.process.spawn(phub.stop, "feeds") end)
    cluster:sleep(1500)
    assert.equal("busy", select(2, on(caller, "set_metadata", "f1", "plan", "gold")).code)
    assert.is_true(select(2, on(caller, "await_outcome")).restored)
  end)

  it("waits for a child that asks to stay in its last callback", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    on(cluster[2], "begin", "call", "f1", { ms = 500, stays_afterwards = true })
    cluster:sleep(100)
    local _, err = on(cluster[1], "set_version", "f1", 2, { timeout = 2000 })
    assert.same({ "timeout", true }, { err.code, err.restored })
    assert.same({ 1 }, on(cluster[1], "versions", 1))
  end)

  it("gives busy if the child has changed since the function got it", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    local _, err = cluster[1]:run(function()
      return phub.update_children("feeds", "f1", function(child)
        assert(require "spec.support.feeds".set_version("f1", 2))
        child.metadata.plan = "gold"
      end)
    end)
    assert.equal("busy", err.code)
    assert.same({ 2 }, on(cluster[1], "versions", 1))
  end)

  for _, which in ipairs { "f1", ACME } do
    it("yields to a stop, and " .. (which == ACME and "goes on" or "reports a child that it names"), function()
      local cluster <close> = feeds.cluster()
      on(cluster[1], "start_all", 2)
      on(cluster[1], "begin", "set_version", which, "slow")
      cluster:sleep(500)
      cluster[2]:run(function() assert(phub.stop_child("feeds", "f1", { awaitable = true }):await():format()) end)
      local result, err = on(cluster[1], "await_outcome")
      assert.equal(which == ACME and 1 or "no_child", result and result.changed or err.code)
      cluster:sleep(15000)
      assert.is_nil(on(cluster[1], "child", "f1"))
    end)
  end

  it("on both sides of a partition leaves one whole version", function()
    local cluster <close> = feeds.cluster(nil, { nodes = 2 })
    on(cluster[1], "start_all", 1)
    cluster:cut({ 1 }, { 2 })
    cluster:sleep(20000)
    for side, node in ipairs(cluster) do
      assert(node:run(function()
        return phub.update_children("feeds", "f1", function(child)
          child.spec.start[3][2] = 10 * side
          child.metadata.side = side
        end)
      end))
    end
    cluster:heal()
    cluster:sleep(60000)
    local child = on(cluster[1], "child", "f1")
    assert.same(child.metadata, on(cluster[2], "child", "f1").metadata)
    assert.same({ 10 * child.metadata.side }, on(cluster[2], "versions", 1))
  end)

  it("fails with partitioned on a node without a quorum", function()
    local cluster <close> = feeds.cluster(function()
      return { partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 } }
    end)
    on(cluster[1], "start_all", 1)
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    assert.equal("partitioned", select(2, on(cluster[1], "set_version", "f1", 2)).code)
    cluster:heal()
    cluster:sleep(60000)
    assert.equal(1, on(cluster[1], "call", "f1").version)
  end)
end)
