-- Hubs with a database, on simulated nodes: what each function does, and what happens when the database fails.
-- quick: hubs with a database
local testing = require "phub.testing"
local phub = require "phub"

local fixture = assert(loadfile("spec/database/database_fixture.lua", "t", _ENV))()
local URL = fixture.URL
local start_hub = fixture.start_hub
local spec = fixture.spec
local reason_of = fixture.reason_of
local stop = fixture.stop
local call = fixture.call
local listed = fixture.listed
local cluster_of = fixture.cluster_of

-- ---- On the nodes ------------------------------------------------------------------------------

local function start(child, options)
  options = options or {}
  options.awaitable = true
  return reason_of(phub.start_child("h", child, options))
end

local function pid_of(id) return tostring(phub.get_pid("h", id)) end

local function obstacle() return require "phub.hub.readiness".obstacle() end

local function move_here(id) assert(phub.migrate_child("h", id, phub.node.self())) end

-- ---- In the spec -------------------------------------------------------------------------------

local function restart_all(cluster, how, config)
  for _, node in ipairs(cluster) do node[how](node) end
  for _, node in ipairs(cluster) do
    node:start()
    assert(node:run(start_hub, config))
  end
  cluster:settle()
end

local PLAIN, SLEEPER = { durable = false }, { sleep_after = 1000 }

describe("a hub with a database", function()
  for _, how in ipairs { "kill", "stop" } do
    it("keeps its children and their states through a " .. how .. " of all nodes", function()
      local cluster <close> = cluster_of(3)
      assert.equal("ok", cluster[1]:run(start, spec("plain", PLAIN), { metadata = { tag = "t" } }))
      assert.equal("ok", cluster[1]:run(start, { id = "keeper", start = { "spec.support.keeper", "start" } }))
      for _, id in ipairs { "keeper", spec "durable", spec "stopped" } do
        assert.equal(1, cluster[2]:run(call, id, "add"))
      end
      assert.equal("ok", cluster[3]:run(stop, "stopped"))
      restart_all(cluster, how)
      assert.same({ "durable", "keeper", "plain" }, cluster[3]:run(listed))
      assert.equal(2, cluster[3]:run(call, "durable", "add"))
      assert.equal(2, cluster[3]:run(call, "keeper", "add"))
      assert.equal("plain", cluster[1]:run(function() return (next(phub.tag_query("h", "t"))) and "plain" end))
    end)
  end

  it("does not deny a child because of an answer that is older than the call", function()
    local cluster <close>, LATENCY, IDS = cluster_of(3), 200, 12
    local function call_all(name, on_demand)
      _G[name] = {}
      for i = 1, IDS do
        phub.process.spawn(function() _G[name][i] = call(on_demand and spec("c" .. i) or "c" .. i, "add", 20000) end)
      end
    end
    local function results(name) return _G[name] end
    cluster:slow(LATENCY, LATENCY)
    cluster[3]:kill()
    cluster:sleep(3 * LATENCY) -- just before the others find that it refuses connections
    cluster[1]:pause()
    cluster:sleep(LATENCY)
    cluster[2]:run(call_all, "early")
    cluster:sleep(2 * LATENCY)
    cluster[1]:resume() -- its new view arrives before its answers, and makes node 2 repeat the questions
    cluster:sleep(LATENCY / 4)
    cluster[1]:run(call_all, "starting", true)
    cluster:sleep(LATENCY / 4)
    local started = cluster[1]:run(results, "starting")
    assert.truthy(next(started))
    cluster[2]:run(call_all, "late")
    cluster:sleep(20000)
    for i in pairs(started) do assert.is_number(cluster[2]:run(results, "late")[i]) end
  end)

  it("starts with one node after an outage, and waits for no other", function()
    local cluster <close> = cluster_of(3)
    for i = 1, 9 do cluster[1]:run(call, spec("c" .. i), "add") end
    for _, node in ipairs(cluster) do node:kill() end
    cluster[2]:start()
    cluster[2]:run(start_hub)
    for i = 1, 9 do assert.equal(2, cluster[2]:run(call, "c" .. i, "add", 10000)) end
  end)

  it("takes over from a killed node without waiting for its session to fall silent", function()
    local cluster <close> = cluster_of(3)
    cluster[1]:run(call, spec "c", "add")
    cluster[1]:run(move_here, "c")
    cluster[1]:kill()
    cluster:sleep(100)
    assert.equal(2, cluster[2]:run(call, "c", "add", 900))
  end)

  it("runs a child on one side of a partition only, and stops it from the other", function()
    local cluster <close> = cluster_of(3)
    cluster[1]:run(call, spec "c", "add")
    cluster[1]:run(move_here, "c")
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    assert.equal("timeout", cluster[2]:run(call, "c", "add"))
    assert.equal(2, cluster[1]:run(call, "c", "add"))
    assert.equal("ok", cluster[2]:run(stop, "c"))
    assert.equal("no_child", cluster[1]:run(call, "c", "add"))
    cluster:heal()
    cluster:sleep(20000)
    assert.same({}, cluster[3]:run(listed))
  end)

  it("leaves nothing behind of a start that fails, or that is rolled back", function()
    local cluster <close> = cluster_of(2)
    local bad = spec("bad", { start = { "alarm", "start_badly" } })
    assert.equal("no", cluster[1]:run(start, bad))
    assert.equal("module_not_found", cluster[1]:run(start, spec("missing", { start = { "missing", "start" } })))
    assert.is_true(cluster[1]:run(function(specs)
      return phub.start_children("h", specs, { awaitable = true, on_failure = "rollback" }):await().rollback
    end, { spec "good", bad }))
    restart_all(cluster, "kill")
    assert.same({}, cluster[1]:run(listed))
    assert.equal("ok", cluster[2]:run(start, spec "bad"))
  end)

  it("lets one of two concurrent starts, and of two concurrent stops, succeed", function()
    local cluster <close> = cluster_of(2)
    local function race(fn, argument)
      for _, node in ipairs(cluster) do
        node:run(function() phub.process.spawn(function() package.loaded.result = fn(argument) end) end)
      end
      cluster:sleep(2000)
      local results = {}
      for i, node in ipairs(cluster) do results[i] = node:run(function() return package.loaded.result end) end
      table.sort(results)
      return results
    end
    assert.same({ "already_started", "ok" }, race(start, spec "c"))
    assert.same({ "not_found", "ok" }, race(stop, "c"))
  end)

  it("stores the spec of a restart", function()
    local cluster <close> = cluster_of(2)
    local changed = spec("c", { start = { "spec.support.counter", "start" }, sleep_after = 1000 })
    cluster[1]:run(call, spec("c", SLEEPER), "add")
    cluster:sleep(3000)
    assert.is_true(cluster[1]:run(function() return phub.restart_child("h", changed) end))
    restart_all(cluster, "kill")
    assert.equal(2, cluster[1]:run(call, "c", "add"))
    assert.same(changed.start, cluster[1]:run(function() return phub.child_lookup("h", "c").start end))
  end)

  it("repeats a restart whose spec was not stored when the child's node failed", function()
    local cluster <close> = cluster_of(2)
    local changed = spec("c", { start = { "spec.support.counter", "start" } })
    cluster[1]:run(call, spec "c", "add")
    cluster[2]:run(move_here, "c")
    cluster:cut({ 2 }, { "database" })
    cluster[1]:run(function() phub.process.spawn(function() _G.restarted = phub.restart_child("h", changed) end) end)
    cluster:sleep(500)
    cluster[2]:kill()
    cluster:sleep(10000)
    assert.is_true(cluster[1]:run(function() return _G.restarted end))
    assert.same(changed.start, cluster[1]:run(function() return phub.child_lookup("h", "c").start end))
  end)

  it("wakes no more than 10,000 due children a second", function()
    local cluster <close> = cluster_of(1)
    local function count() return #listed() end
    cluster[1]:run(function()
      local specs = {}
      for i = 1, 10100 do specs[i] = spec("c" .. i, PLAIN) end
      assert(phub.start_children("h", specs, { awaitable = true, timeout = 60000 }):await(math.huge).status == "ok")
    end)
    cluster[1]:kill()
    cluster[1]:start()
    cluster[1]:run(start_hub)
    cluster:sleep(800)
    assert.equal(10000, cluster[1]:run(count))
    cluster:settle()
    assert.equal(10100, cluster[1]:run(count))
  end)

  it("corrects the spec of a child that no node can start", function()
    local cluster <close> = cluster_of(2)
    cluster[1]:run(call, spec "c", "add")
    for _, node in ipairs(cluster) do node:kill() end
    for _, node in ipairs(cluster) do
      node:start()
      node:run(function() assert(phub.start_link { hub_id = "h", storage = URL }) end)
    end
    cluster:sleep(5000)
    local changed = spec("c", { start = { "spec.support.counter", "start" } })
    assert.is_true(cluster[1]:run(function() return phub.restart_child("h", changed) end))
    assert.equal(2, cluster[2]:run(call, "c", "add"))
  end)

  for _, name in ipairs { "cold_swap", "hot_swap" } do
    it("moves plain children with their states by " .. name, function()
      local cluster <close> = testing.cluster { nodes = 2, setup = function()
        local options = { handover = true }
        assert(start_hub { migration_strategy = phub.strategy.migration[name](options) })
      end }
      cluster[1]:run(start, spec("plain", PLAIN))
      cluster[1]:run(start, { id = "keeper", start = { "spec.support.keeper", "start" } })
      for round = 1, 4 do
        for _, id in ipairs { "plain", "keeper" } do
          assert.equal(round, cluster[1]:run(call, id, "add"))
          cluster[round % 2 + 1]:run(move_here, id)
        end
      end
      assert.equal(4, cluster[1]:run(call, "keeper", "state").unsaved)
      assert.equal("ok", cluster[2]:run(stop, "plain"))
    end)
  end

  it("meets no hub with another database, or without one", function()
    local cluster <close> = testing.cluster { nodes = 4 }
    cluster[1]:run(start_hub)
    cluster[2]:run(start_hub, { storage = "postgresql:///other" })
    cluster[3]:run(start_hub, { storage = false })
    cluster[4]:run(start_hub, { storage = false, runs_children = false })
    cluster:sleep(5000)
    for i = 1, 2 do assert.same({}, cluster[i]:run(function() return phub.nodes "h" end)) end
    assert.same({ cluster[3].name }, cluster[4]:run(function() return phub.nodes "h" end))
    assert.matches("uses another database", cluster:log())
    assert.matches("has no database", cluster:log())
  end)

  it("refuses the strategy replication", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same({ false, "incompatible_strategies" }, { cluster[1]:run(function()
      return start_hub { redundancy_strategy = phub.strategy.redundancy.replication {} }
    end) })
  end)
end)

describe("a child that both sides of a partition know by different starts", function()
  for requester = 1, 3, 2 do
    it("restarts and sleeps after its requester has crashed, which is node " .. requester, function()
      local cluster <close> = cluster_of(3)
      local other = 4 - requester
      cluster:cut({ requester, 2 }, { other })
      cluster:sleep(30000)
      for _, child in ipairs { spec("durable", { sleep_after = 300000 }), spec("plain", { durable = false }) } do
        assert.equal("ok", cluster[requester]:run(start, child))
        cluster[other]:run(call, child.id, "get", 200)
      end
      cluster[requester]:kill()
      cluster:sleep(20000)
      cluster:heal()
      cluster:sleep(60000)
      for _, id in ipairs { "durable", "plain" } do
        assert(cluster[2]:run(function() return phub.restart_child("h", id) end))
      end
      cluster:sleep(400000)
      assert.same({ "plain" }, cluster[2]:run(listed))
    end)
  end

  it("takes a corrected spec while it cannot start", function()
    local cluster <close> = cluster_of(3)
    for _, node in ipairs(cluster) do
      node:run(function() package.loaded.alarm.start_once = package.loaded.alarm.start end)
    end
    cluster:cut({ 1, 2 }, { 3 })
    cluster:sleep(30000)
    assert.equal("ok", cluster[1]:run(start, spec("a", { start = { "alarm", "start_once" } })))
    cluster[1]:run(move_here, "a")
    cluster[3]:run(call, "a", "get", 200)
    for _, node in ipairs(cluster) do
      node:run(function() package.loaded.alarm.start_once = package.loaded.alarm.start_badly end)
    end
    cluster[1]:kill()
    cluster:heal()
    cluster:sleep(60000)
    assert(cluster[2]:run(function() return phub.restart_child("h", spec "a") end))
  end)
end)

describe("a sleeper in a database", function()
  local function asleep(nodes)
    local cluster = cluster_of(nodes)
    cluster[1]:run(call, spec("s", SLEEPER), "add")
    cluster:sleep(3000)
    for _, node in ipairs(cluster) do assert.same({}, node:run(listed)) end
    return cluster
  end

  it("wakes for calls and casts by id, and not for a restart of the nodes", function()
    local cluster <close> = asleep(3)
    restart_all(cluster, "kill")
    assert.same({}, cluster[1]:run(listed))
    assert.equal(2, cluster[2]:run(call, "s", "add"))
    cluster:sleep(3000)
    assert.is_true(cluster[3]:run(function() return phub.cast("h", "s", 10) end))
    assert.equal(13, cluster[3]:run(call, "s", "add"))
  end)

  it("needs only the id in a message's spec, which is refused if there is no such child", function()
    local cluster <close> = asleep(3)
    local refused = spec("s", { restart = "sometimes" })
    assert.equal(2, cluster[2]:run(call, refused, "add"))
    cluster:sleep(3000)
    assert.is_true(cluster[3]:run(function() return phub.cast("h", refused, 10) end))
    assert.equal(13, cluster[3]:run(call, "s", "add"))
    assert.equal("ok", cluster[1]:run(stop, "s"))
    for _, node in ipairs(cluster) do
      assert.equal("invalid_child_spec", node:run(call, refused, "add"))
      assert.equal("invalid_child_spec", node:run(function() return select(2, phub.cast("h", refused, 1)).code end))
    end
  end)

  it("is not said to have missed a cast with a refused spec", function()
    local cluster <close> = asleep(2)
    local function cast() phub.cast("h", spec("s", { restart = "sometimes" }), 10) end
    cluster[2]:run(cast)
    assert.not_matches("cast has failed", cluster:log())
    assert.equal("ok", cluster[1]:run(stop, "s"))
    cluster[2]:run(cast)
    assert.matches("database_spec.lua:%d+: cast has failed: invalid_child_spec", cluster:log())
  end)

  it("of a guided hub answers a call with a spec", function()
    local cluster <close> = testing.cluster { nodes = 2 }
    for _, node in ipairs(cluster) do
      assert(node:run(function() return start_hub { distribution_strategy = phub.strategy.distribution.guided() } end))
    end
    cluster:settle()
    assert.equal("ok", cluster[1]:run(start, spec("s", SLEEPER), { child_mapping = { s = { cluster[2].name } } }))
    for count, node in ipairs(cluster) do
      cluster:sleep(3000)
      assert.same({}, node:run(listed))
      assert.equal(count, node:run(call, spec("s", SLEEPER), "add"))
      assert.equal("missing_child_mapping", node:run(call, spec("other", SLEEPER), "add"))
    end
  end)

  it("cannot be started again, and is stopped without waking", function()
    local cluster <close> = asleep(2)
    assert.equal("already_started", cluster[2]:run(start, spec("s", SLEEPER)))
    assert.same({}, cluster[2]:run(listed))
    assert.equal("ok", cluster[2]:run(stop, "s"))
    assert.equal("not_found", cluster[1]:run(stop, "s"))
    assert.equal("no_child", cluster[1]:run(call, "s", "add"))
  end)

  it("wakes for its timer on time, also after all nodes were down", function()
    local cluster <close> = asleep(2)
    local due = cluster[1]:run(function() return call("s", 60000) and os.time() + 60 end)
    cluster:sleep(3000)
    local why = cluster[2]:run(function() return require "phub.inspect.why".of({ "h" }, "s")[1] end)
    assert.equal("asleep", why.waiting)
    assert.near(due, why.wakes, 1)
    restart_all(cluster, "kill")
    cluster:sleep(120000)
    assert.same({}, cluster[1]:run(listed))
    assert.near(due, cluster[1]:run(call, "s", "state").rang, 1)
  end)

  it("loses no cast, whenever it comes", function()
    testing.seeds(3, function()
      local cluster <close> = asleep(2)
      cluster:add():run(start_hub, { runs_children = false })
      cluster:settle()
      cluster:slow(1, 20)
      for round = 1, 60 do
        cluster[round % 3 + 1]:run(function() assert(phub.cast("h", "s", 1)) end)
        cluster:sleep(960 + 3 * round)
      end
      assert.equal(62, cluster[1]:run(call, "s", "add"))
    end)
  end)
end)

describe("static children in a database", function()
  local function list(version, ...) return { child_specs = { ... }, child_specs_version = version } end
  local OTHER = { start = { "spec.support.counter", "start" } }

  it("stay stopped after an outage, until a list changes them", function()
    local cluster <close> = cluster_of(2, list(1, spec "a", spec "b"))
    assert.equal(1, cluster[1]:run(call, "b", "add"))
    assert.equal("ok", cluster[1]:run(stop, "a"))
    restart_all(cluster, "kill", list(2, spec "a", spec "b"))
    assert.same({ "b" }, cluster[2]:run(listed))
    restart_all(cluster, "kill", list(3, spec("a", OTHER), spec("b", OTHER)))
    assert.equal(1, cluster[2]:run(call, "a", "add"))
    assert.equal(2, cluster[2]:run(call, "b", "add"))
    assert.same(OTHER.start, cluster[1]:run(function() return phub.child_lookup("h", "b").start end))
  end)

  it("are deleted by a later list that lacks them, and never by an earlier one", function()
    local cluster <close> = cluster_of(2, list(2, spec "a", spec "b"))
    cluster[1]:run(call, "b", "add")
    restart_all(cluster, "kill", list(1, spec "a"))
    assert.equal(2, cluster[1]:run(call, "b", "add"))
    restart_all(cluster, "kill", list(3, spec "a"))
    assert.same({ "a" }, cluster[1]:run(listed))
    restart_all(cluster, "kill", list(4, spec "a", spec "b"))
    assert.equal(1, cluster[1]:run(call, "b", "add"))
  end)

  it("are neither changed nor deleted by another list of the same version", function()
    local cluster <close> = cluster_of(2, list(3, spec "a", spec "b"))
    cluster[1]:run(call, "b", "add")
    restart_all(cluster, "kill", list(3, spec("a", OTHER)))
    assert.equal(2, cluster[1]:run(call, "b", "add"))
    assert.same(spec("a").start, cluster[1]:run(function() return phub.child_lookup("h", "a").start end))
    assert.matches("without a higher child_specs_version", cluster:log())
    restart_all(cluster, "kill", list(4, spec("a", OTHER)))
    assert.same({ "a" }, cluster[1]:run(listed))
    assert.same(OTHER.start, cluster[1]:run(function() return phub.child_lookup("h", "a").start end))
  end)

  it("start again after a stop if a list in between has lacked them", function()
    local cluster <close> = cluster_of(1, list(1, spec "a", spec "b"))
    assert.equal("ok", cluster[1]:run(stop, "b"))
    restart_all(cluster, "stop", list(2, spec "a"))
    restart_all(cluster, "stop", list(3, spec "a", spec "b"))
    assert.same({ "a", "b" }, cluster[1]:run(listed))
  end)

  it("stay stopped if they have never run", function()
    local config = list(0, spec("a", { start = { "missing", "start" } }))
    local cluster <close> = cluster_of(1, config)
    assert.equal("ok", cluster[1]:run(stop, "a"))
    cluster[1]:kill()
    cluster[1]:start()
    cluster[1]:run(function() package.loaded.missing = require "spec.support.counter" end)
    cluster[1]:run(start_hub, config)
    cluster:settle()
    assert.same({}, cluster[1]:run(listed))
  end)
end)

describe("trouble with the database", function()
  it("stops no child, and calls go on afterwards", function()
    local cluster <close> = cluster_of(3)
    cluster[1]:run(start, spec("plain", PLAIN))
    cluster[1]:run(call, spec "durable", "add")
    local pids = { cluster[1]:run(pid_of, "plain"), cluster[1]:run(pid_of, "durable") }
    cluster.database:stop()
    assert.equal("timeout", cluster[1]:run(call, "durable", "state"))
    assert.equal("timeout", cluster[1]:run(call, "unknown", "state"))
    assert.equal("storage_failed", cluster[1]:run(start, spec "new"))
    assert.equal("storage_failed", cluster[2]:run(stop, "durable"))
    assert.equal(1, cluster[2]:run(call, "plain", "add"))
    assert.equal("storage_failed", cluster[3]:run(function() return require "phub.core".storage_error "h" end))
    assert.is_nil(cluster[3]:run(obstacle))
    cluster.database:start()
    assert.equal(2, cluster[3]:run(call, "durable", "add"))
    cluster:sleep(10000)
    assert.same(pids, { cluster[1]:run(pid_of, "plain"), cluster[1]:run(pid_of, "durable") })
  end)

  it("of one node alone moves its children, and makes it not ready", function()
    local cluster <close> = cluster_of(3)
    for i = 1, 9 do cluster[1]:run(call, spec("c" .. i, i > 6 and PLAIN or nil), "add") end
    cluster[1]:run(move_here, "c1")
    cluster:cut({ 1 }, { "database" })
    cluster:sleep(6000)
    assert.equal("hub h has lost its database", cluster[1]:run(obstacle))
    assert.is_nil(cluster[2]:run(obstacle))
    for i = 1, 9 do assert.not_equal(cluster[1].name, cluster[1]:run(call, "c" .. i, "where")) end
    for i = 1, 6 do assert.equal(2, cluster[1]:run(call, "c" .. i, "add")) end
    cluster:heal()
    cluster:sleep(10000)
    assert.is_nil(cluster[1]:run(obstacle))
    cluster[1]:run(move_here, "c1")
    assert.equal(3, cluster[1]:run(call, "c1", "add"))
  end)

  it("leaves a node that has lost its session unable to answer from an old state", function()
    local cluster <close> = cluster_of(2)
    cluster[1]:run(call, spec "c", "add")
    cluster[1]:run(move_here, "c")
    cluster:cut({ 1 }, { 2, "database" })
    cluster:sleep(20000)
    assert.equal(2, cluster[2]:run(call, "c", "add"))
    assert.equal("timeout", cluster[1]:run(call, "c", "state"))
  end)

  it("of a full disk is reported, and loses nothing", function()
    local cluster <close> = cluster_of(2)
    cluster[1]:run(call, spec "c", "add")
    cluster.database:fill(true)
    assert.equal("storage_full", cluster[1]:run(start, spec("new", PLAIN)))
    cluster.database:fill(false)
    cluster:sleep(10000)
    assert.equal(2, cluster[1]:run(call, "c", "add"))
    assert.same({ "c" }, cluster[1]:run(listed))
  end)

  it("keeps a hub from starting, but not from leaving", function()
    local cluster <close> = cluster_of(1)
    cluster[1]:run(call, spec "c", "add")
    cluster.database:stop()
    cluster[1]:stop()
    cluster[1]:start()
    assert.same({ false, "storage_failed" }, { cluster[1]:run(start_hub) })
    cluster.database:start()
    cluster[1]:run(start_hub)
    assert.equal(2, cluster[1]:run(call, "c", "add"))
  end)
end)

describe("a bad row", function()
  local MESSAGES = { locked = "locked by another transaction", failing = "row fails", unsavable = "row fails" }

  local function why(id) return require "phub.inspect.why".text(require "phub.inspect.answers".why(id, "h")[1]) end

  -- The results of concurrent calls to c1 ... c20, which therefore share requests.
  local function add_to_all()
    local results, left = {}, 20
    for i = 1, left do
      phub.process.spawn(function()
        results[i] = call(spec("c" .. i), "add", 20000)
        left = left - 1
      end)
    end
    while left > 0 do phub.process.sleep(10) end
    return table.concat(results, " ")
  end

  local function pids()
    local list = {}
    for i = 1, 20 do list[i] = pid_of("c" .. i) end
    return list
  end

  local function cluster_with(condition)
    local cluster = cluster_of(3)
    cluster[1]:run(add_to_all)
    cluster[2]:run(move_here, "c1")
    cluster:settle()
    cluster.database:set_row("c1", condition)
    return cluster
  end

  for condition, message in pairs(MESSAGES) do
    it(("that is %s delays only its child, and restarts none"):format(condition), function()
      local cluster <close> = cluster_with(condition)
      local before = cluster[1]:run(pids)
      assert.equal("timeout" .. (" 2"):rep(19), cluster[1]:run(add_to_all))
      assert.matches(message, cluster[1]:run(why, "c1"))
      assert.is_nil(cluster[2]:run(function() return (require "phub.core".storage_error "h") end))
      cluster.database:set_row("c1", "healthy")
      assert.equal(("3"):rep(20, " "), cluster[1]:run(add_to_all))
      assert.same(before, cluster[1]:run(pids))
      assert.not_matches(message, cluster[1]:run(why, "c1"))
    end)

    for _, how in ipairs { "kill", "stop" } do
      it(("that is %s keeps no other child on a node after a %s"):format(condition, how), function()
        local cluster <close> = cluster_with(condition)
        assert.equal("timeout", cluster[1]:run(call, "c1", "add"))
        cluster[2][how](cluster[2])
        cluster:sleep(1000)
        assert.equal("timeout" .. (" 2"):rep(19), cluster[1]:run(add_to_all))
        assert.matches(message, cluster[1]:run(why, "c1"))
        cluster.database:set_row("c1", "healthy")
        assert.is_true(cluster[1]:run(call, "c1", "add") >= 2)
      end)
    end
  end

  it("that cannot be read keeps no other child from starting", function()
    local cluster <close> = cluster_with "unreadable"
    restart_all(cluster, "kill")
    assert.equal("timeout" .. (" 2"):rep(19), cluster[1]:run(add_to_all))
    assert.matches("row fails", cluster[1]:run(why, "c1"))
    cluster.database:set_row("c1", "healthy")
    assert.equal(2, cluster[1]:run(call, "c1", "add"))
  end)

  it("that cannot be read is not taken for a deleted one", function()
    local cluster <close> = cluster_with "unreadable"
    cluster:cut({ 1, 3 }, { 2 })
    cluster[2]:pause()
    assert.equal("storage_failed", cluster[1]:run(function()
      return reason_of(phub.stop_child("h", "c1", { awaitable = true, timeout = 500 }))
    end))
  end)

  it("whose state is rejected can be stopped", function()
    local cluster <close> = cluster_with "unsavable"
    assert.equal("timeout", cluster[1]:run(call, "c1", "add"))
    assert.equal("ok", cluster[2]:run(stop, "c1"))
    assert.equal("no_child", cluster[1]:run(call, "c1", "add"))
  end)

  it("is not freed by a late release after its node has claimed it again", function()
    local cluster <close> = cluster_of(1)
    local node = cluster[1]
    node:run(call, spec("c", { sleep_after = 3000 }), "add")
    cluster.database:set_row("c", "locked")
    cluster:sleep(10000)
    assert.same({}, node:run(listed))
    cluster.database:set_row("c", "healthy")
    assert.equal(2, node:run(call, "c", "add"))
    cluster:sleep(1500)
    assert.is_false(node:run(function() return require "phub.hub.rows".find("h", "c").sleeps end))
  end)
end)

describe("a child with many records", function()
  it("keeps them all when its saves have piled up, and lets other children start while it is loaded", function()
    local once = require "spec.support.once"
    local cluster <close> = once.cluster(function(code)
      function code.init(id) once.node.last = id end
      function code.set(_, round)
        for i = 1, 500 do phub.gen_server.timer(("%099d"):format(round * 1000 + i), 36000000) end
      end
      function code.cancel()
        local count = 0
        for i = 1, 11000 do count = count + (phub.gen_server.cancel_timer(("%099d"):format(i)) and 1 or 0) end
        return count
      end
    end, { nodes = 1, hub = function(config) config.storage = URL end })
    cluster:place({ a = 1, b = 1, c = 1, d = 1, e = 1 }, { exactly_once = false })
    cluster.database:set_row("c", "locked")
    for round = 1, 10 do cluster:cast("c", "set", round) end
    cluster:sleep(1000)
    cluster.database:set_row("c", "healthy")
    cluster:state "c"
    cluster[1]:kill()
    cluster[1]:start()
    cluster:sleep(10000)
    assert.equal("c", cluster[1]:run(function() return once.node.last end))
    assert.equal(5000, cluster:call("c", "cancel"))
  end)
end)

describe("a save that sets a timer", function()
  it("sends the state and that timer, and no removal of a record that is absent", function()
    local cluster <close> = cluster_of(1)
    cluster[1]:run(call, spec "a", "add")
    local function count_operations(work)
      local before = cluster.world:costs().operations
      cluster[1]:run(work)
      return cluster.world:costs().operations - before
    end
    local SAVES = 100
    local operations = count_operations(function()
      for i = 1, SAVES do call("a", 60000 + i) end
    end)
    assert.equal(2, operations // SAVES) -- the rest is for the session
  end)
end)
