-- skip: valgrind (simulated clusters take too long)
-- What the errors of a start say, and what a hub that ends leaves undone.
local phub = require "phub"
local testing = require "phub.testing"

local IDS = { "a", "b", "c", "d", "e", "f", "g", "h" }

local function define_worker()
  local worker = {}
  package.loaded.worker = worker
  function worker.start(takes)
    phub.process.sleep(takes)
    if worker.failure then return nil, worker.failure end
    return phub.gen_server.start_link(worker)
  end
  function worker.init()
    phub.process.trap_exit(true)
    return {}
  end
  function worker.handle_call(_, message) return assert(message ~= "crash") end
  function worker.handle_cast(_, message)
    if message == "hang" then phub.process.sleep(math.huge) end
  end
end

local function spec(id, takes, name) return { id = id, start = { "worker", name or "start", { takes or 0 } } } end

local function start_hub(shutdown_timeout)
  assert(phub.start_link { hub_id = "h", dsup_shutdown_timeout = shutdown_timeout })
end

local function start_guided_hub()
  assert(phub.start_link { hub_id = "h", distribution_strategy = phub.strategy.distribution.guided {} })
end

local function start_cluster(nodes, start, ...)
  local cluster = testing.cluster { nodes = nodes, delays = { network = 2 }, setup = define_worker }
  for _, node in ipairs(cluster) do node:run(start, ...) end
  cluster:settle()
  return cluster
end

local function start_on(node, child)
  local options = { awaitable = true, timeout = 500, child_mapping = { [child.id] = { node } } }
  return assert(phub.start_child("h", child, options)):await().errors
end

describe("the error of a guided start", function()
  it("names the node on which the start function hangs", function()
    local cluster <close> = start_cluster(3, start_guided_hub)
    local target = cluster[2].name
    for _, id in ipairs(IDS) do
      local errors = cluster[1]:run(start_on, target, spec(id, 5000))
      assert.same({ { id = id, node = target, reason = "node_receive_timeout" } }, errors)
    end
  end)

  it("says what the named node lacks", function()
    local cluster <close> = start_cluster(3, start_guided_hub)
    for _, i in ipairs { 1, 3 } do
      cluster[i]:run(function() package.loaded.worker.open = package.loaded.worker.start end)
    end
    for _, id in ipairs(IDS) do
      local errors = cluster[1]:run(start_on, cluster[2].name, spec(id, 0, "open"))
      assert.equal("function_not_found", errors[1].reason)
    end
  end)
end)

describe("a batch that meets a child in backoff", function()
  -- The backoff ends while the second child of the batch starts.
  local function start_batch(takes, is_redistribution)
    local worker = package.loaded.worker
    assert(phub.call("h", spec "a", "get"))
    worker.failure = "not_now"
    assert(not phub.call("h", "a", "crash"))
    phub.process.sleep(10)
    worker.failure = nil
    local future
    if is_redistribution then
      local children = { { spec = spec "a" }, { spec = spec("b", takes) } }
      future = phub.distributor.children_redist_init("h", phub.node.self(), children, { awaitable = true })
    else
      future = phub.start_children("h", { spec "a", spec("b", takes) }, { awaitable = true, check_existing = false })
    end
    local result = future:await()
    local entry = is_redistribution and result.started[1] or result.errors[1]
    local pid = entry.pid or entry.instances and entry.instances[phub.node.self()]
    return pid ~= nil and pid == phub.get_pid("h", "a"), entry.waiting
  end

  it("says why the child waits", function()
    local cluster <close> = start_cluster(1, start_hub)
    assert.same({ false, "backoff" }, { cluster[1]:run(start_batch, 0) })
  end)

  it("has the pid of a child that runs by the time of the result", function()
    local cluster <close> = start_cluster(1, start_hub)
    assert.same({ true }, { cluster[1]:run(start_batch, 4000) })
  end)

  it("lists that instance in the result of children_redist_init", function()
    local cluster <close> = start_cluster(1, start_hub)
    assert.same({ true }, { cluster[1]:run(start_batch, 4000, true) })
  end)
end)

describe("a start that fails because its hub ends", function()
  local function start_and_end(supervisor)
    local specs = {}
    for i, id in ipairs(IDS) do specs[i] = spec(id, 2000) end
    local future = assert(phub.start_children("h", specs, { awaitable = true }))
    phub.process.sleep(100)
    if supervisor then
      assert(phub.supervisor.terminate_child(supervisor, "h"))
    else
      assert(phub.stop "h")
    end
    return #future:await().errors
  end

  local function start_supervised_and_kill()
    local child = phub.child_spec { hub_id = "h" }
    child.shutdown = "brutal_kill"
    assert(phub.stop "h")
    local supervisor = assert(phub.supervisor.start_link { children = { child } })
    while #phub.nodes "h" < 2 do phub.process.sleep(10) end
    return start_and_end(supervisor)
  end

  local function check(cluster, play)
    assert.equal(#IDS, cluster[1]:run(play))
    cluster:sleep(10000)
    assert.same({}, cluster[2]:run(function() return phub.process_list "h" end))
  end

  for _, timeout in ipairs { 0, 50, 1000 } do
    it("runs no child later, with dsup_shutdown_timeout = " .. timeout, function()
      local cluster <close> = start_cluster(3, start_hub, timeout)
      check(cluster, start_and_end)
    end)
  end

  it("runs no child later if the hub is killed", function()
    local cluster <close> = start_cluster(3, start_hub)
    check(cluster, start_supervised_and_kill)
  end)
end)

describe("a call that follows a stop", function()
  it("does not time out with the failure of the stopped child", function()
    local cluster <close> = start_cluster(2, start_hub)
    cluster[2]:run(function()
      assert(phub.call("h", spec "a", "get"))
      assert(phub.migrate_child("h", "a", phub.node.self()))
      package.loaded.worker.failure = "not_now"
      assert(not phub.call("h", "a", "crash"))
      phub.process.sleep(20)
      package.loaded.worker.failure = nil
    end)
    local before, after = cluster[1]:run(function()
      assert(phub.cast("h", "a", "hello"))
      local _, first = phub.call("h", "a", "get", 50)
      assert(phub.stop_child("h", "a"))
      local _, second = phub.call("h", spec("a", 3000), "get", 500)
      return { first.code, first.reason }, { second.code, second.reason }
    end)
    assert.same({ "timeout", "not_now" }, before)
    assert.same({ "timeout" }, after)
  end)
end)

describe("the last node", function()
  for _, timeout in ipairs { 2000, 20000 } do
    it("logs what a stuck child has not read, with dsup_shutdown_timeout = " .. timeout, function()
      local cluster <close> = start_cluster(1, start_hub, timeout)
      cluster[1]:run(function()
        for _ = 1, 4 do assert(phub.cast("h", spec "a", "hang")) end
        assert(phub.stop "h")
      end)
      assert.matches(" 3 messages to its children were not read in time", cluster:log(), 1, true)
    end)
  end

  it("logs the casts that wait for a child whose node is down", function()
    local cluster <close> = start_cluster(2, start_guided_hub)
    assert.same({}, cluster[1]:run(start_on, cluster[2].name, spec "a"))
    cluster[2]:stop()
    cluster[1]:run(function()
      for _ = 1, 3 do assert(phub.cast("h", "a", "hello")) end
      assert(phub.stop "h")
    end)
    assert.matches("3 messages to its children were not read in time", cluster:log(), 1, true)
  end)
end)
