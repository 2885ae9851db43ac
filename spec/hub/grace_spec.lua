-- nodedown_grace_period: the plain children of a lost node wait for its return.
-- extra: it takes 2 s of CPU time
local command = require "spec.support.simulated_command"
local operated = require "spec.support.operated"
local phub = require "phub"
local testing = require "phub.testing"
local workspace = require "spec.support.workspace"

local GRACE_MS, NOTICE_MS, CHILDREN = 30000, 4000, 40
local ALL, OTHERS = { 1, 2, 3, 4 }, { 1, 2, 3 }

-- ---- On the nodes

local function serve(configure)
  local poller = { starts = 0, seen = {} }
  function poller.start() return phub.gen_server.start_link(poller) end
  function poller.init()
    poller.starts = poller.starts + 1
    return { casts = 0 }
  end
  function poller.handle_cast(state) state.casts = state.casts + 1 end
  function poller.handle_call(state, request)
    if request == "save" then assert(phub.process.save { saved = true }) end
    return { casts = state.casts, node = phub.node.self() }
  end
  package.loaded.poller = poller
  local config = { hub_id = "h", storage = false, nodedown_grace_period = GRACE_MS }
  if configure then configure(config, phub.node.self()) end
  assert(phub.start_link(config))
end

local function spec_of(id, durable) return { id = id, start = { "poller", "start" }, durable = durable } end

local function waiting(id) return (select(4, phub.child_lookup("h", id, { with_metadata = true }))) end

-- What a test has noted on this node.
local function seen() return package.loaded.poller.seen end

-- ---- In the test

-- How many children these nodes have started since the last count.
local function new_starts(cluster, numbers)
  local sum = 0
  for _, i in ipairs(numbers) do
    sum = sum + cluster[i]:run(function()
      local starts = package.loaded.poller.starts
      package.loaded.poller.starts = 0
      return starts
    end)
  end
  return sum
end

-- Starts children unless they exist. Returns the ids of those on that node.
local function fill(cluster, node, prefix, durable, request)
  local ids = cluster[1]:run(function(name)
    local there = {}
    for i = 1, CHILDREN do
      local reply = assert(phub.call("h", spec_of(prefix .. i, durable), request or "read", 20000))
      if reply.node == name then table.insert(there, prefix .. i) end
    end
    return there
  end, node.name)
  assert(#ids > 2)
  return ids
end

-- Returns four nodes, and the ids of the children on the last one.
local function start(configure)
  local cluster = testing.cluster { nodes = 4, node = { heartbeat_timeout = 2000 }, timeout = 100000,
    setup = function() serve(configure) end }
  local ids = fill(cluster, cluster[4], "c")
  cluster:sleep(100)
  new_starts(cluster, ALL)
  return cluster, ids
end

local function cut_off(cluster)
  cluster:cut(OTHERS, { 4 })
  cluster:sleep(NOTICE_MS)
end

local function heal(cluster)
  cluster:heal()
  cluster:sleep(2 * GRACE_MS)
end

describe("a grace period", function()
  local RIDES_OUT = {
    ["by default"] = function() end,
    ["with gossip"] = function(config)
      config.synchronization_strategy = phub.strategy.synchronization.gossip { recipients = 1 }
    end,
    ["with hot_swap"] = function(config)
      config.migration_strategy = phub.strategy.migration.hot_swap { handover = true }
    end,
    ["with the load balancer"] = function(config)
      config.distribution_strategy = phub.strategy.distribution.centralized_load_balancer
    end,
    ["with static children"] = function(config)
      config.child_specs = {}
      for i = 1, CHILDREN do config.child_specs[i] = spec_of("c" .. i) end
    end,
  }
  for _, name in ipairs(require "phub.internal.sorted_keys"(RIDES_OUT)) do
    it("rides out a partition without a start on either side, " .. name, function()
      local cluster <close> = start(RIDES_OUT[name])
      cut_off(cluster)
      cluster:sleep(GRACE_MS // 2)
      heal(cluster)
      assert.equal(0, new_starts(cluster, ALL))
    end)
  end

  it("keeps children waiting under max_load", function()
    local cluster <close>, ids = start(function(config)
      config.distribution_strategy = phub.strategy.distribution.consistent_hashing { max_load = 1.25 }
    end)
    cut_off(cluster)
    for _, id in ipairs(ids) do assert.equal("node_down", cluster[1]:run(waiting, id)) end
    heal(cluster)
    for _, id in ipairs(ids) do assert.is_nil(cluster[1]:run(waiting, id)) end
  end)

  it("ends after its time, and the log says so", function()
    local cluster <close>, ids = start()
    cluster[4]:kill()
    cluster:sleep(GRACE_MS - 1000)
    assert.equal(0, new_starts(cluster, OTHERS))
    cluster:sleep(NOTICE_MS)
    assert.equal(#ids, new_starts(cluster, OTHERS))
    assert.matches(cluster[4].name .. " has not returned", cluster:log(), 1, true)
  end)

  it("gives a restarted node its children back", function()
    local cluster <close>, ids = start()
    cluster[4]:kill()
    cluster:sleep(2000)
    cluster[4]:start()
    cluster:sleep(NOTICE_MS)
    assert.same({ 0, #ids }, { new_starts(cluster, OTHERS), new_starts(cluster, { 4 }) })
  end)

  local ENDS = {
    ["is forgotten"] = function(cluster) assert.equal(0, (command(cluster[1], { "forget", cluster[4].name }))) end,
    ["is replaced under another name"] = function(cluster) cluster:add() end,
  }
  for _, name in ipairs(require "phub.internal.sorted_keys"(ENDS)) do
    it("ends when the node " .. name, function()
      local cluster <close>, ids = start()
      cluster[4]:kill()
      cluster:sleep(NOTICE_MS)
      ENDS[name](cluster)
      cluster:sleep(NOTICE_MS)
      for _, id in ipairs(ids) do assert.is_nil(cluster[1]:run(waiting, id)) end
    end)
  end

  it("does not apply to a node that leaves", function()
    local cluster <close>, ids = start()
    cluster[4]:stop()
    cluster:sleep(1000)
    assert.equal(#ids, new_starts(cluster, OTHERS))
  end)

  it("does not apply to a node that is lost while it is drained", function()
    local cluster <close>, ids = start(function(config)
      config.migration_strategy = phub.strategy.migration.hot_swap {}
    end)
    for _, i in ipairs(OTHERS) do
      cluster[i]:run(function() package.loaded.poller.init = function() phub.process.sleep(2000) return {} end end)
    end
    cluster[4]:run(function() phub.process.spawn(function() phub.drain "h" end) end)
    cluster:sleep(100)
    cluster[4]:kill()
    cluster:sleep(2 * NOTICE_MS)
    for _, id in ipairs(ids) do assert.is_nil(cluster[1]:run(waiting, id)) end
  end)

  it("with directories delays plain children, but none that save", function()
    local folder <close> = workspace.new()
    local path = folder.path
    local cluster <close>, plain = start(function(config, node) config.storage = path .. "/" .. node end)
    local savers = { fill(cluster, cluster[4], "durable", true), fill(cluster, cluster[4], "saves", nil, "save") }
    cluster:sleep(NOTICE_MS)
    cluster[4]:kill()
    cluster:sleep(NOTICE_MS)
    assert.equal("node_down", cluster[1]:run(waiting, plain[1]))
    for _, ids in ipairs(savers) do
      for _, id in ipairs(ids) do assert.is_nil(cluster[1]:run(waiting, id)) end
    end
  end)

  it("keeps casts, and names the node in the timeout of a call", function()
    local cluster <close>, ids = start()
    cut_off(cluster)
    local err = cluster[1]:run(function(id)
      phub.cast("h", id, "add")
      phub.process.spawn(function() seen().reply = phub.call("h", id, "read", 60000) end)
      return select(2, phub.call("h", id, "read", 100))
    end, ids[1])
    assert.same({ "timeout", "node_down" }, { err.code, err.waiting })
    assert.matches(cluster[4].name, err.message, 1, true)
    heal(cluster)
    assert.same({ casts = 1, node = cluster[4].name }, cluster[1]:run(seen).reply)
  end)

  it("lets new children start, and another node leave with the casts that it has kept", function()
    local cluster <close>, ids = start()
    cut_off(cluster)
    fill(cluster, cluster[2], "new")
    cluster[2]:run(function() for _, id in ipairs(ids) do phub.cast("h", id, "add") end end)
    local began = cluster:now()
    cluster[2]:stop()
    assert.is_true(cluster:now() - began < NOTICE_MS)
    fill(cluster, cluster[3], "new")
    assert.equal("node_down", cluster[1]:run(waiting, ids[1]))
    heal(cluster)
    for _, id in ipairs(ids) do
      assert.equal(1, cluster[1]:run(function() return phub.call("h", id, "read").casts end))
    end
  end)

  it("refuses a second start of a waiting child, and lets it be stopped and started anew", function()
    local cluster <close>, ids = start()
    cut_off(cluster)
    cluster[1]:run(function(id)
      local function request(name, child) return phub[name]("h", child, { awaitable = true }):await() end
      assert(select(2, phub.start_child("h", spec_of(id))).code == "already_started")
      assert(request("stop_child", id).status == "ok")
      assert(request("start_child", spec_of(id)).status == "ok")
    end, ids[1])
    assert.is_nil(cluster[1]:run(waiting, ids[1]))
  end)

  it("makes restarts and migrations wait, and performs them when the node is back", function()
    local cluster <close>, ids = start()
    cut_off(cluster)
    cluster[1]:run(function()
      local results, options = seen(), { timeout = 60000 }
      local changed = { id = ids[2], start = { "poller", "start", { "changed" } } }
      phub.process.spawn(function() results.by_id = phub.restart_child("h", ids[1], options) end)
      phub.process.spawn(function() results.by_spec = phub.restart_child("h", changed, options) end)
      phub.process.spawn(function() results.moved = phub.migrate_child("h", ids[3], phub.node.self(), options) end)
    end)
    cluster:sleep(NOTICE_MS)
    assert.same({}, cluster[1]:run(seen))
    assert.equal(0, new_starts(cluster, ALL))
    heal(cluster)
    assert.same({ by_id = true, by_spec = true, moved = true }, cluster[1]:run(seen))
    assert.same({ 2, 1 }, { new_starts(cluster, { 4 }), new_starts(cluster, { 1 }) })
  end)

  it("makes updates wait, and gives its reason in their timeouts", function()
    local cluster <close>, ids = start(function(config)
      config.migration_strategy = phub.strategy.migration.cold_swap { handover = true }
    end)
    local function update(timeout)
      return phub.update_children("h", ids[1], function(child) child.spec.shutdown = 1234 end, { timeout = timeout })
    end
    cluster[4]:run(phub.cast, "h", ids[1], "count")
    cut_off(cluster)
    local _, err = cluster[1]:run(update, 1000)
    assert.same({ "timeout", "node_down", true }, { err.code, err.waiting, err.restored })
    cluster[1]:run(function() phub.process.spawn(function() seen().updated = update(60000) end) end)
    cluster:sleep(NOTICE_MS)
    assert.equal(0, new_starts(cluster, ALL))
    heal(cluster)
    assert.equal(1, cluster[1]:run(seen).updated.changed)
    assert.same({ casts = 1, node = cluster[4].name }, cluster[1]:run(phub.call, "h", ids[1], "read"))
  end)

  it("shows in `phub status` and `phub why`, and does not fail `phub ready`", function()
    local cluster <close>, ids = start()
    cut_off(cluster)
    local by_kind, list = operated.problems(cluster[1])
    assert.same({ 2, 1, #ids }, { #list, by_kind.absent_members.count, by_kind.waiting_children.count })
    local _, why = command(cluster[1], { "why", ids[1] })
    assert.matches("waits for the lost node " .. cluster[4].name, why, 1, true)
    assert.equal(0, (command(cluster[1], { "ready" })))
  end)

  it("hides the loss and the return neither from hooks nor from topics", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      for _, key in ipairs { "post_cluster_leave", "post_cluster_join" } do
        local function note() table.insert(seen(), key) end
        phub.register_hook_handlers("h", phub.hook[key], { { id = "note", fn = note } })
      end
    end)
    cluster[4]:run(function()
      phub.process.spawn(function()
        phub.topic.subscribe "news"
        while true do table.insert(seen(), phub.json.encode(phub.process.receive())) end
      end)
    end)
    cut_off(cluster)
    assert.same({ "post_cluster_leave" }, cluster[1]:run(seen))
    cluster[1]:run(function() phub.topic.publish("news", "missed") end)
    heal(cluster)
    assert.same({ "post_cluster_leave", "post_cluster_join" }, cluster[1]:run(seen))
    cluster[1]:run(function() phub.topic.publish("news", "heard") end)
    cluster:sleep(100)
    local news = table.concat(cluster[4]:run(seen))
    assert.not_matches('"missed"', news)
    assert.matches("heard", news)
  end)

  it("does not keep a flapping node from draining itself", function()
    local cluster <close> = start()
    for _ = 1, 3 do
      cut_off(cluster)
      cluster:heal()
      cluster:sleep(2 * NOTICE_MS)
    end
    assert.same({}, cluster[4]:run(function() return phub.process_list("h", "local") end))
  end)

  it("has no effect while the strategies of an older hub give children a quorum", function()
    local cluster <close>, ids = start(function(config, node)
      if not node:find "^n1@" then return end
      config.nodedown_grace_period = nil
      config.partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 3 }
    end)
    cluster[4]:kill()
    cluster:sleep(2 * NOTICE_MS)
    assert.equal(#ids, new_starts(cluster, OTHERS))
  end)
end)

describe("nodedown_grace_period", function()
  local function refusal(config)
    config.hub_id = "h"
    config.nodedown_grace_period = config.nodedown_grace_period or GRACE_MS
    local hub, err = phub.start_link(config)
    assert.is_nil(hub)
    assert.equal("nodedown_grace_period", err.key)
    return err.code
  end

  it("is a time from 0 to an hour", function()
    local replication = phub.strategy.redundancy.replication { replication_factor = 2 }
    assert(phub.start_link { hub_id = "h", nodedown_grace_period = 0, redundancy_strategy = replication }):stop()
    for _, wrong in ipairs { -1, 3600001, math.huge, 0 / 0, "1000", true } do
      assert.equal("invalid_config", refusal { nodedown_grace_period = wrong })
    end
  end)

  it("is refused with a quorum, PostgreSQL or replication", function()
    local tolerance = phub.strategy.partition_tolerance
    for _, config in ipairs {
      { partition_tolerance_strategy = tolerance.static_quorum { quorum_size = 2 } },
      { partition_tolerance_strategy = tolerance.dynamic_quorum { quorum_size = 51 } },
      { partition_tolerance_strategy = tolerance.majority_quorum { initial_cluster_size = 3 } },
      { redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = 2 } },
      { storage = "postgresql:///app?host=/nonexistent" },
    } do
      assert.equal("incompatible_strategies", refusal(config))
    end
  end)
end)
