-- Requests take one path whoever makes them, mean the same in each state of a child, and report what has happened.
local distributor = require "phub.distributor"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"

local fixture = assert(loadfile("spec/children/distributor_results_fixture.lua", "t", _ENV))()
local DATABASE = fixture.DATABASE
local new_cluster = fixture.new_cluster

local function get(name) return package.loaded.seat[name] end

local function set(name, value) package.loaded.seat[name] = value end

local function start(fields, metadata)
  local future = phub.start_child("h", package.loaded.seat.spec("a", fields), { awaitable = true, metadata = metadata })
  return assert(future:await():format())
end

local function restart(fields) return phub.restart_child("h", package.loaded.seat.spec("a", fields)) end

local function redistribute(node, fields)
  local children = { { spec = package.loaded.seat.spec("a", fields), metadata = { tag = "t" } } }
  local result, err = phub.future.await(distributor.children_redist_init("h", node, children, { awaitable = true }))
  return result and { status = result.status, nodes = result:nodes() }, err
end

local function terminate() return assert(distributor.children_terminate("h", { "a" }))[1].result end

local function count_instances() return phub.child_lookup("h", "a") and #phub.get_pids("h", "a") end

local function break_instance()
  package.loaded.seat.is_broken = true
  phub.process.kill(phub.process_list("h", "local").a, "kill")
  phub.process.sleep(200)
end

-- The node that runs the child, and one that does not.
local function find_holder(cluster)
  for number, node in ipairs(cluster) do
    local is_here = node:run(function() return phub.process_list("h", "local").a ~= nil end)
    if is_here then return node, cluster[number % #cluster + 1] end
  end
end

describe("the new spec of a restart", function()
  for name, options in pairs { single = {}, replicated = { factor = 2 }, database = { storage = DATABASE } } do
    it("is altered and admitted once, on the requesting node: " .. name, function()
      options.marks, options.admits = true, true
      local cluster <close> = new_cluster(3, options)
      local requester = cluster[3]
      cluster[1]:run(start, nil, { tag = "first" })
      cluster:settle()
      assert(requester:run(restart, { shutdown = 1000 }))
      cluster:sleep(5000)
      for number, count in ipairs { 1, 0, 1 } do
        assert.same({ count, count }, { cluster[number]:run(get, "altered"), cluster[number]:run(get, "admitted") })
      end
      assert.same({ tag = "first" }, requester:run(get, "metadata"))
      assert.equal(options.factor or 1, requester:run(get, "ends"))
      requester:run(function(mark)
        for _, pid in ipairs(phub.get_pids("h", "a")) do
          assert(table.concat(phub.gen_server.call(pid, "marks")) == mark)
        end
      end, requester.name .. " 1")
      assert.equal("unlucky", select(2, requester:run(restart, { shutdown = 13 })).code)
    end)
  end

  it("does not undo a concurrent one in a database", function()
    local cluster <close> = new_cluster(3, { storage = DATABASE })
    cluster[1]:run(start, { durable = true })
    for _, shutdown in ipairs { 2000, 1000 } do -- in the second round, one node repeats a spec of the first
      for number = 1, 2 do
        cluster[number]:run(function(fields)
          phub.process.spawn(function() set("result", restart(fields)) end)
        end, { durable = true, shutdown = number * shutdown })
      end
      cluster:sleep(5000)
      assert.same({ true, true }, { cluster[1]:run(get, "result"), cluster[2]:run(get, "result") })
    end
    assert.is_true(cluster[3]:run(get, "ends") <= 4)
  end)
end)

describe("children_redist_init", function()
  it("is admitted like a start", function()
    local cluster <close> = new_cluster(1, { admits = true })
    assert.equal("unlucky", select(2, cluster[1]:run(redistribute, "x", { shutdown = 13 })).code)
    assert.is_nil(cluster[1]:run(count_instances))
    local options = { awaitable = true, check_existing = false, child_metadata = { a = { tag = "t" } } }
    assert.same(options, cluster[1]:run(get, "options"))
  end)

  it("waits for the commit of a durable caller", function()
    local cluster <close> = new_cluster(2, {})
    cluster[1]:run(start, { durable = true })
    cluster:sleep(3000)
    cluster:set_delays { network = 200 }
    assert.is_true(find_holder(cluster):run(function()
      local seat = package.loaded.seat
      function seat.handle_cast(state, what)
        state.last = what
        local began = phub.process.now()
        if what == "act" then distributor.children_redist_init("h", "x", { { spec = seat.spec "b" } }) end
        seat.waited = phub.process.now() - began
      end
      phub.cast("h", "a", "intend")
      phub.cast("h", "a", "act")
      phub.process.sleep(3000)
      return seat.waited > 300
    end))
  end)

  it("lists all replicas of a child that exists, and forwards it only from a node without one", function()
    local cluster <close> = new_cluster(3, { factor = 2 })
    local nodes = cluster[1]:run(redistribute, "x").nodes
    cluster:settle()
    assert.equal(2, #nodes)
    for _, node in ipairs(cluster) do
      cluster[1]:run(set, "forwarded", {})
      assert.same({ status = "ok", nodes = nodes }, cluster[1]:run(redistribute, node.name))
      cluster:sleep(100)
      local has_replica = node.name == nodes[1] or node.name == nodes[2]
      assert.equal(has_replica and 0 or 1, #cluster[1]:run(get, "forwarded"))
    end
  end)
end)

describe("a child without a process", function()
  local SLEEPS = { durable = true, sleep_after = 1000 }
  local STATES = {
    { name = "sleeps", fields = SLEEPS },
    { name = "sleeps in a database", fields = SLEEPS, storage = DATABASE },
    { name = "backs off", is_broken = true },
  }

  local function prepare(state)
    local cluster = new_cluster(2, { storage = state.storage })
    cluster[1]:run(start, state.fields)
    if state.is_broken then find_holder(cluster):run(break_instance) else cluster:sleep(10000) end
    assert.is_nil(cluster[1]:run(function() return phub.get_pid("h", "a") end))
    return cluster
  end

  for _, state in ipairs(STATES) do
    it("counts as started for a redistribution if it " .. state.name, function()
      local cluster <close> = prepare(state)
      assert.same({ status = "ok", nodes = {} }, cluster[1]:run(redistribute, "x", state.fields))
    end)

    it("causes no rollback without check_existing if it " .. state.name, function()
      local cluster <close> = prepare(state)
      local result = cluster[1]:run(function()
        local specs = { package.loaded.seat.spec "a", { id = "b", start = { "spec.support.children", "start" } } }
        local options = { awaitable = true, check_existing = false, on_failure = "rollback" }
        local result = phub.start_children("h", specs, options):await()
        return { result.rollback, result.errors[1].reason, phub.get_pid("h", "b") ~= nil }
      end)
      assert.same({ false, "already_started", true }, result)
    end)

    it("is terminated by exactly one node if it " .. state.name, function()
      local cluster <close> = prepare(state)
      local results = { cluster[1]:run(terminate), cluster[2]:run(terminate) }
      table.sort(results)
      assert.same({ "not_found", "ok" }, results)
      assert.equal("no_child", cluster[1]:run(function() return select(2, phub.call("h", "a", "marks")).code end))
    end)
  end
end)

describe("children_terminate", function()
  local TROUBLES = {
    ["the local replica backs off"] = function(cluster) cluster[1]:run(break_instance) end,
    ["the other replica backs off"] = function(cluster) cluster[2]:run(break_instance) end,
    ["the other replica is starting"] = function(cluster)
      cluster[2]:run(set, "start_ms", 3000)
      assert.equal("ok", cluster[2]:run(terminate))
    end,
    ["the local replica is starting"] = function(cluster)
      cluster[1]:run(set, "start_ms", 3000)
      assert.equal("ok", cluster[1]:run(terminate))
      cluster:sleep(100)
    end,
  }
  for name, cause in pairs(TROUBLES) do
    it("keeps a replicated child while " .. name, function()
      local cluster <close> = new_cluster(2, { factor = 2 })
      cluster[1]:run(start)
      cause(cluster)
      assert.equal("ok", cluster[1]:run(terminate))
      for _, node in ipairs(cluster) do node:run(set, "is_broken", false) end
      cluster:sleep(10000)
      assert.equal(2, cluster[1]:run(count_instances))
    end)
  end

  for name, options in pairs { single = {}, replicated = { factor = 2 }, database = { storage = DATABASE } } do
    it("follows a start that the same node has just requested: " .. name, function()
      local cluster <close> = new_cluster(2, options)
      cluster[1]:run(start)
      local holder = find_holder(cluster)
      holder:run(function() assert(phub.stop_child("h", "a", { awaitable = true }):await():format()) end)
      cluster:settle()
      assert.equal("ok", holder:run(function()
        assert(phub.start_child("h", package.loaded.seat.spec "a"))
        return terminate()
      end))
      cluster:sleep(5000)
      assert.equal(options.factor, holder:run(count_instances))
    end)
  end

  local function is_listed(pid, factor)
    local spec, instances = phub.child_lookup("h", "a")
    for _, listed in pairs(instances or {}) do
      if tostring(listed) == pid then return true end
    end
    return factor == 1 and spec ~= nil
  end

  for factor = 1, 2 do
    it(("returns when no registry lists the instance, of %d"):format(factor), function()
      for seed = FIRST_SEED, FIRST_SEED + 4 do
        local cluster <close> = new_cluster(4, { factor = factor, seed = seed, has_slow_sync = true })
        cluster[1]:run(start)
        cluster:sleep(1000)
        local holder = find_holder(cluster)
        if factor == 1 then -- away from its arbiter, which writes the end
          holder = cluster[holder.number % 4 + 1]
          assert(holder:run(function() return phub.migrate_child("h", "a", phub.node.self()) end))
        end
        local pid = holder:run(function() return tostring(phub.get_pid("h", "a")) end)
        holder:run(set, "sync_ms", 0)
        assert.equal("ok", holder:run(terminate))
        for _, node in ipairs(cluster) do assert.is_false(node:run(is_listed, pid, factor)) end
      end
    end)
  end
end)

describe("a migration strategy", function()
  it("passes on specs that are not altered again, also if a worker stops and starts the children", function()
    local cluster <close> = new_cluster(1, { marks = true, has_worker = true })
    local function marks_of_all()
      local counts = {}
      for i = 1, 10 do counts[i] = #assert(phub.call("h", package.loaded.seat.spec("c" .. i), "marks")) end
      return counts
    end
    local counts = cluster[1]:run(marks_of_all)
    cluster:add()
    cluster:sleep(10000)
    assert.is_true(cluster[2]:run(function() return next(phub.process_list("h", "local")) ~= nil end))
    assert.same(counts, cluster[1]:run(marks_of_all))
  end)
end)

describe("the log", function()
  local function start_unawaited(on_failure)
    local spec = package.loaded.seat.spec
    local specs = { spec "a", spec "b", spec("c", { start = { "seat", "start", { "broken" } } }) }
    assert(phub.start_children("h", specs, { on_failure = on_failure }))
    phub.process.sleep(3000)
  end

  it("mentions a rollback", function()
    local cluster <close> = new_cluster(2, {})
    cluster[1]:run(start_unawaited, "rollback")
    local line = "1 of 3 children did not start, and a rollback has stopped the 2 that did; c: broken"
    assert.matches(line, tostring(cluster:log()), 1, true)
  end)

  it("counts children, and not their instances", function()
    local cluster <close> = new_cluster(3, { factor = 3 })
    for number = 2, 3 do cluster[number]:run(set, "is_broken", true) end
    cluster[1]:run(start_unawaited, "continue")
    local line = "3 of 3 children did not start on every node, but 2 of these run on other nodes; a: broken"
    assert.matches(line, tostring(cluster:log()), 1, true)
  end)

  it("names a failed start whose future nobody reads", function()
    local cluster <close> = new_cluster(1, {})
    cluster[1]:run(function()
      local function fail(id, option)
        return phub.start_child("h", { id = id, start = { "seat", "start", { "broken" } } }, { [option] = true })
      end
      local kept = { fail("kept", "awaitable"), fail("formatted", "async_wait") }
      local late = fail("late", "awaitable")
      assert(fail("read", "awaitable"):await().errors[1])
      phub.process.sleep(1000)
      assert(late:await().errors[1])
      phub.process.sleep(10000)
      assert(kept[1]:is_done())
      phub.start_child("h", package.loaded.seat.spec "fine", { awaitable = true })
      fail("left", "awaitable")
    end)
    cluster:sleep(100)
    local ids = {}
    for id in tostring(cluster:log()):gmatch "nobody has read the error: hub h: 1 of 1 [^\n]*; (%a+): broken" do
      table.insert(ids, id)
    end
    table.sort(ids)
    assert.same({ "formatted", "kept", "left" }, ids)
  end)

  it("refuses a hub whose handler lets a static child sleep", function()
    assert.error_matches(function() new_cluster(1, { static = true, sleep_after = 1000 }):close() end,
      "a static child cannot have sleep_after")
  end)
end)
