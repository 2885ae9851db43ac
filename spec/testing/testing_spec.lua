-- phub.testing: a user's program in a simulated cluster.
-- quick: test clusters
local testing = require "phub.testing"
local phub = require "phub"
local eventually = require "spec.support.eventually"

local SETUP = { "spec.support.scores", "start" }

local function add(player, points) return require "spec.support.scores".add(player, points) end

describe("a simulated cluster", function()
  local cluster

  after_each(function()
    if cluster then cluster:close() end
    cluster = nil
  end)

  local function start(options)
    cluster = testing.cluster(options)
    return cluster
  end

  it("takes no real time", function()
    start { nodes = 3, setup = SETUP, timeout = 1e7 }
    local before = os.clock()
    local began, ended = cluster[1]:run(function()
      local began = phub.process.now()
      phub.process.sleep(3600 * 1000)
      return began, phub.process.now()
    end)
    assert.is_true(ended - began >= 3600 * 1000)
    assert.is_true(os.clock() - before < 600)
  end)

  it("collects no garbage while the collector is stopped", function()
    start { nodes = 1 }
    local function is_collected_after(option)
      collectgarbage(option)
      local weak = setmetatable({}, { __mode = "v" })
      for i = 1, 200000 do weak[i] = {} end
      phub.process.sleep(1000)
      return weak[1] == nil, collectgarbage "isrunning"
    end
    assert.same({ false, false }, { cluster[1]:run(is_collected_after, "stop") })
    assert.same({ true, true }, { cluster[1]:run(is_collected_after, "restart") })
  end)

  it("cuts nodes off, and each side goes on", function()
    start { nodes = 3, setup = SETUP }
    local function others() return phub.node.list() end
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(30000)
    assert.same({}, cluster[1]:run(others))
    assert.same({ cluster[3].name }, cluster[2]:run(others))
    cluster:settle()
    cluster:heal()
    cluster:settle()
    assert.same({ cluster[2].name, cluster[3].name }, cluster[1]:run(others))
  end)

  it("pauses a node, which the others miss", function()
    start { nodes = 2 }
    cluster[2]:pause()
    cluster:sleep(60000)
    assert.same({}, cluster[1]:run(phub.node.list))
    cluster[2]:resume()
    cluster:sleep(10000)
    assert.same({ cluster[2].name }, cluster[1]:run(phub.node.list))
  end)

  for _, case in ipairs { { "stop", 1 }, { "kill", 1 }, { "kill", 80 } } do
    local how, latency = table.unpack(case)
    it(("settles with a quorum and all replicas after a restart: %s, %d ms a hop"):format(how, latency), function()
      start { nodes = 3, setup = function()
        local quorum = phub.strategy.partition_tolerance.majority_quorum { initial_cluster_size = 3 }
        assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
      end }
      local function add_to_all(count)
        assert(not phub.is_partitioned "h")
        for _, spec in ipairs(require "spec.support.counter".specs(6)) do
          spec.durable = true
          assert(count == 1 or phub.get_pid("h", spec.id), "the child does not run")
          assert(assert(phub.call("h", spec, "add")) == count, "the child has lost its state")
        end
      end
      cluster[1]:run(add_to_all, 1)
      cluster:slow(latency, latency)
      for _, node in ipairs(cluster) do
        node[how](node)
        node:start()
        cluster:settle()
      end
      cluster[3]:run(add_to_all, 2)
    end)
  end

  it("takes the shortest stall_timeout, since an idle node is not stalled", function()
    start { nodes = 2, node = { heartbeat_interval = 100, stall_timeout = 20 } }
    assert.same({ 1, 0 }, cluster[1]:run(function()
      local events = 0
      phub.node.monitor(function() events = events + 1 end)
      phub.process.sleep(10000)
      return { #phub.node.list(), events }
    end))
  end)

  it("ignores the results of its setup", function()
    for _, setup in ipairs {
      function() return phub.start_link { hub_id = "fleet" } end,
      { "phub", "start_link", { { hub_id = "fleet" } } },
    } do
      local own <close> = testing.cluster { nodes = 1, setup = setup }
      assert.is_true(own[1]:run(phub.is_alive, "fleet"))
    end
  end)

  it("grows", function()
    start { nodes = 1, setup = SETUP }
    local node = cluster:add()
    cluster:settle()
    assert.equal(cluster[2], node)
    assert.same({ cluster[1].name }, node:run(phub.node.list))
  end)

  it("has nodes run out of memory, which go on once there is some", function()
    start { nodes = 2, setup = SETUP }
    cluster[2]:refuse_memory(0.2)
    for i = 1, 30 do cluster[1]:run(add, "p" .. i, 1) end
    assert.matches("2   error: [^\n]*out of memory", cluster:log())
    cluster[2]:refuse_memory(0)
    cluster:settle()
    for i = 1, 30 do assert.is_true(cluster[2]:run(add, "p" .. i, 1) >= 1) end
    assert.error_matches(function() cluster[2]:refuse_memory(2) end, "a number from 0 to 1 expected, got 2")
  end)

  it("ends a node that the program ends", function()
    start { nodes = 2 }
    assert.error_matches(function()
      cluster[1]:run(function()
        pcall(os.exit, 3)
        error "goes on"
      end)
    end, "run: n1@seed1 has ended")
    assert.matches("ends with exit code 3", cluster:log())
    cluster:sleep(1000)
    assert.same({}, cluster[2]:run(phub.node.list))
    assert.error_matches(function() cluster[1]:kill() end, "'kill': n1@seed1 does not run")
    cluster[1]:start()
    cluster:sleep(1000)
    assert.same({ cluster[1].name }, cluster[2]:run(phub.node.list))
  end)

  it("runs no finalizer of a node that is killed, and those of one that stops", function()
    start { nodes = 2 }
    for i = 1, 2 do
      cluster[i]:run(function()
        local log, name = require "phub.core".log, phub.node.self()
        package.loaded.kept = setmetatable({}, { __gc = function() log("warn", "a finalizer runs on " .. name) end })
      end)
    end
    cluster[1]:kill()
    cluster[2]:stop()
    assert.not_matches("a finalizer runs on n1", cluster:log())
    assert.matches("a finalizer runs on n2", cluster:log())
  end)

  it("shares the processor among processes that never wait", function()
    start { nodes = 1 }
    local function turns()
      local process, a, b = phub.process, 0, 0
      process.spawn(function() while true do a = a + 1 end end)
      process.spawn(function() while true do b = b + 1 end end)
      process.spawn(function() coroutine.wrap(function() while true do end end)() end)
      process.sleep(200)
      return a, b
    end
    local a, b = cluster[1]:run(turns)
    assert.is_true(a > 10000 and b > 10000)
  end)

  it("ends what runs too long where Lua cannot yield", function()
    start { nodes = 1, node = { unyieldable_timeout = 100 } }
    local code = cluster[1]:run(function()
      local _, err = pcall(table.sort, { 1, 2, 3 }, function() while true do end end)
      return err.code
    end)
    assert.equal("unyieldable", code)
  end)

  it("says what did not end in time", function()
    start { nodes = 1, timeout = 500 }
    assert.error_matches(function() cluster[1]:run(function() phub.process.sleep(1000) end) end,
      "run: timed out after 500 ms on n1@seed1")
  end)

  it("gives the late result of one run to no other", function()
    start { nodes = 1, timeout = 500 }
    local function echo_after(ms)
      phub.process.sleep(ms)
      return ms
    end
    assert.has_error(function() cluster[1]:run(echo_after, 600) end)
    assert.equal(400, cluster[1]:run(echo_after, 400))
  end)
end)

for _, real in ipairs { false, true } do
  describe(real and "a cluster of OS processes" or "a cluster", function()
    local cluster

    after_each(function() cluster:close() end)

    local function start(nodes) cluster = testing.cluster { nodes = nodes, setup = SETUP, real = real } end

    it("runs the program on each node, and its children go on when one dies", function()
      start(3)
      local node_of = {}
      for i = 1, 20 do
        local points, node = cluster[i % 3 + 1]:run(add, "p" .. i, i)
        assert.equal(i, points)
        node_of[node] = i
      end
      for _, node in ipairs(cluster) do assert.is_truthy(node_of[node.name]) end
      cluster[2]:kill()
      cluster:settle()
      local lost = 0
      for i = 1, 20 do
        local points, node = cluster[1]:run(add, "p" .. i, 0)
        assert.not_equal(cluster[2].name, node)
        if points == 0 then lost = lost + 1 else assert.equal(i, points) end
      end
      assert.is_true(lost > 0 and lost < 20)
    end)

    it("keeps states when a node stops, and gives children back when it starts again", function()
      start(2)
      for i = 1, 10 do cluster[1]:run(add, "p" .. i, i) end
      cluster[2]:stop()
      cluster:settle()
      for i = 1, 10 do assert.same({ i, cluster[1].name }, { cluster[1]:run(add, "p" .. i, 0) }) end
      cluster[2]:start()
      cluster:settle()
      local back = 0
      for i = 1, 10 do
        local points, node = cluster[2]:run(add, "p" .. i, 0)
        assert.equal(i, points)
        if node == cluster[2].name then back = back + 1 end
      end
      assert.is_true(back > 0)
      assert.equal(1, cluster[2]:run(function() return require "spec.support.scores".started end))
    end)

    it("pauses a node, and goes on with it", function()
      start(2)
      cluster[2]:pause()
      assert.error_matches(function() cluster[2]:run(print) end, "'run': n2@%S+ is paused")
      cluster[2]:resume()
      assert.equal(cluster[2].name, cluster[2]:run(phub.node.self))
    end)

    it("raises the errors of a node, and notices its end", function()
      start(1)
      assert.error_matches(function() cluster[1]:run(function() error "boom" end) end, "^boom$")
      assert.error_matches(function() cluster[1]:run(os.exit, 3) end, "run: n1@%S+ has ended")
      assert.error_matches(function() cluster[1]:run(print) end, "'run': n1@%S+ does not run")
    end)
  end)
end

describe("OS processes as nodes", function()
  local function is_alive(pid)
    local file <close> = io.open(("/proc/%d/stat"):format(pid))
    return file ~= nil and file:read "a":match "^.*%) (%S)" ~= "Z"
  end
  local function pid()
    local file <close> = assert(io.open "/proc/self/stat")
    return file:read "n"
  end

  it("have files, and a network that a test cannot cut", function()
    local own, folder
    do
      local cluster <close> = testing.cluster { nodes = 2, real = true }
      own, folder = cluster[1]:run(pid), cluster[1]:run(os.getenv, "XDG_RUNTIME_DIR")
      assert.is_true(is_alive(own))
      assert.error_matches(function() cluster:cut({ 1 }, { 2 }) end, "'cut': the network between OS processes")
      assert.matches("n1@127.0.0.1 is up", cluster:log())
    end
    assert.is_false(is_alive(own))
    assert.is_nil(io.open(folder))
  end)

  it("end when the test's own process does", function()
    local script = [[
      local cluster = require "phub.testing".cluster { nodes = 1, real = true }
      print(cluster[1]:run(function() return io.open "/proc/self/stat":read "n", os.getenv "XDG_RUNTIME_DIR" end))
      io.stdout:flush()
      os.exit(0, false)]]
    local pipe <close> = assert(io.popen(("%s -e '%s'"):format(os.getenv "LUA" or "lua5.4", script)))
    local number, folder = pipe:read("l"):match "^(%d+)\t(%S+)$"
    eventually(function() return not is_alive(tonumber(number)) end)
    assert(os.execute("rm -r " .. folder))
  end)
end)

describe("what a test sends to a node:", function()
  local cluster
  setup(function() cluster = testing.cluster { nodes = 1 } end)
  teardown(function() cluster:close() end)

  local function run(...) return cluster[1]:run(...) end

  it("data, in both directions", function()
    local cycle = { "x", [2.5] = true }
    cycle.self = cycle
    local n, text, back, none, pid = run(function(...)
      local _, t = ...
      return select("#", ...), t[1], t, nil, phub.process.self()
    end, nil, cycle, nil)
    assert.same({ 3, "x" }, { n, text })
    assert.equal(back, back.self)
    assert.is_true(back[2.5])
    assert.is_nil(none)
    assert.equal("n1@seed1", pid.node)
    assert.equal(tostring(pid), run(tostring, pid))
  end)

  it("functions with what they see; those that share a variable go on sharing it", function()
    local count, list = 0, { 1, 2 }
    local function grow(n) count = count + n end
    local function sum(i) return i == 0 and 0 or list[i] + sum(i - 1) end
    assert.same({ 5, 3 }, { run(function()
      grow(2)
      grow(3)
      return count, sum(2)
    end) })
    assert.equal(0, count)
  end)

  it("data of modules and globals, as a copy", function()
    assert.same({ { 1 }, { 2 }, {} }, { run(function()
      package.loaded.some, _G.some = { list = { 1 } }, { 2 }
      local none = {}
      _G.none = none
      return require "some".list, _G.some, none
    end) })
  end)

  it("modules, which are the node's own there", function()
    local process, format, migration = phub.process, string.format, phub.strategy.migration
    assert.same({ "<n1", type(migration.cold_swap) }, { run(function()
      return format("%.3s", tostring(process.self())), type(migration.cold_swap)
    end) })
    assert.equal("nonode@nohost", phub.node.self())
  end)

  it("phub's strategies, with their options", function()
    local strategy = phub.strategy.distribution.consistent_hashing { max_load = 1.1 }
    local back = run(function()
      assert(phub.start_link { hub_id = "strategies", distribution_strategy = strategy })
      assert(phub.stop "strategies")
      return strategy
    end)
    assert.same(strategy, back)
    assert.equal(strategy.belongs_to, back.belongs_to)
  end)

  it("no coroutines, files or objects", function()
    local thread, object = coroutine.create(print), setmetatable({}, { __index = {} })
    assert.error_matches(function() run(function() return thread end) end,
      "argument 1, which uses 'thread': a thread cannot travel between a test and a node")
    assert.error_matches(function() run(print, { a = { b = object } }) end,
      "argument 2, its field a, its field b: a table with a metatable cannot travel")
    assert.error_matches(function() run(print, io.stdout) end, "argument 2: a userdata cannot travel")
    assert.error_matches(function() run(function() return io.stdout end) end, "result 1: a userdata cannot travel")
    assert.error_matches(function() run "x" end, "bad argument #1 to 'run' %(function expected, got string%)")
  end)

  it("errors, as they were raised", function()
    local ok, err = pcall(run, function() error "boom" end)
    assert.is_false(ok)
    assert.matches("^spec/testing/testing_spec.lua:%d+: boom$", err)
    ok, err = pcall(run, function() error { code = 5 } end)
    assert.same({ false, { code = 5 } }, { ok, err })
    ok, err = pcall(run, function() error(select(2, phub.process.unregister "nobody")) end)
    assert.same({ false, "noproc", "phub.error" }, { ok, err.code, getmetatable(err).__name })
  end)

  it("failed assertions, which busted counts as failures", function()
    local ok, failure = pcall(run, function() assert.equal(1, 2) end)
    assert.is_false(ok)
    assert.equal("failure", getmetatable(failure).__type)
    assert.matches("Expected objects to be equal", tostring(failure.message))
  end)
end)

describe("a simulated node", function()
  it("reads files", function()
    local function read(path)
      local file <close> = assert(io.open(path, "rb"))
      local previous, input <close> = io.input(), io.input(path)
      local results = { file:read "l", io.read(), select(3, io.open "/nowhere/x"), io.type(input) }
      io.input(previous)
      for line in io.lines(path) do table.insert(results, line) end
      return results
    end
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same(read "LICENSE", cluster[1]:run(read, "LICENSE"))
  end)
end)

describe("a simulated node refuses", function()
  local cluster
  setup(function() cluster = testing.cluster { nodes = 1 } end)
  teardown(function() cluster:close() end)

  for name, call in pairs {
    ["io.open for writing"] = function() io.open("/nowhere/x", "r+") end,
    ["io.open of /dev/urandom"] = function() io.open "/dev/urandom" end,
    ["io.lines of /proc/uptime"] = function() io.lines "/proc/uptime" end,
    ["io.read of the standard input"] = function() io.read() end,
    ["io.popen"] = function() io.popen "true" end,
    ["os.execute"] = function() os.execute "true" end,
    ["os.remove"] = function() os.remove "/nowhere/x" end,
    ["process.offload"] = function() phub.process.offload("string", "rep", "x", 3) end,
    ["process.wait_fd"] = function() phub.process.wait_fd(0, "r") end,
    ["phub.fd"] = function() phub.fd() end,
    ["phub.turn"] = function() phub.turn() end,
    ["os_process"] = function() assert(phub.os_process.start_link { id = "x", cmd = { "true" } }) end,
    ["socket.tcp"] = function() require "socket".tcp() end,
    ["luv.new_tcp"] = function() require "luv".new_tcp() end,
  } do
    it(name .. ", and names real = true", function()
      assert.error_matches(function() cluster[1]:run(call) end,
        name:gsub("%p", "%%%0") .. " is not simulated: testing.cluster { real = true }")
    end)
  end
end)

describe("faults", function()
  it("come by the seed, and all are mended", function()
    local function story(seed)
      local cluster <close> = testing.cluster { nodes = 4, seed = seed, setup = SETUP }
      cluster:faults { n = 12 }
      cluster:settle()
      for _, node in ipairs(cluster) do assert.equal(3, #node:run(phub.node.list)) end
      return cluster:log()
    end
    local all = story(1) .. story(2) .. story(3)
    for _, what in ipairs { "is killed", "is stopped", "is paused", "gets no memory", "is cut off", "bytes take" } do
      assert.is_truthy(all:find("-- " .. what, 1, true), what)
    end
    assert.equal(story(2), story(2))
  end)

  it("hit some nodes only, in some ways only", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = SETUP }
    cluster:faults { n = 20, kinds = { "kill" }, nodes = { 2, 3 } }
    assert.equal(1, cluster[1]:run(function() return require "spec.support.scores".started end))
    assert.not_matches("is paused", cluster:log())
    assert.matches("3   %-%- is killed", cluster:log())
    for given, expected in pairs {
      [{ n = -1 }] = "n: an integer of at least 0 expected, got -1",
      [{ kinds = { "fire" } }] = "kinds: cut, database, kill, memory, pause, slow or stop expected, got fire",
      [{ nodes = { 4 } }] = "nodes: numbers of nodes expected, got 4",
      [{ kind = "cut" }] = "kind: n, kinds or nodes expected, got cut",
    } do
      assert.error_matches(function() cluster:faults(given) end, expected, 1, true)
    end
  end)
end)

describe("testing.seeds", function()
  local function log_of(fn)
    local stderr, written = io.stderr, {}
    rawset(io, "stderr", { write = function(_, text) written[#written + 1] = text end })
    local ok, err = pcall(fn)
    rawset(io, "stderr", stderr)
    return ok, err, table.concat(written)
  end

  it("names the seed that fails, and says what the nodes did", function()
    local seeds = {}
    local ok, err, said = log_of(function()
      testing.seeds(10, function(seed)
        local cluster <close> = testing.cluster { nodes = 2, setup = SETUP }
        seeds[seed] = cluster.seed
        cluster[1]:run(add, "ann", 1)
        cluster[2]:kill()
        if seed == 4 then error "lost" end
      end, 1)
    end)
    assert.is_false(ok)
    assert.same({ 1, 2, 3, 4 }, seeds)
    assert.matches("lost\n%(seed 4; PHUB_SEED=4 repeats it%)$", err)
    assert.matches("seed 4: what the nodes did last", said)
    assert.matches("hub scores: child ann runs\n.*2   %-%- is killed\n", said)
  end)

  it("repeats what the test itself draws from math.random, and leaves later draws to chance", function()
    local function draws(n, first)
      local drawn = {}
      testing.seeds(n, function(seed) drawn[seed] = math.random(0) end, first)
      drawn.later = math.random(0)
      return drawn
    end
    local both, alone = draws(2, 1), draws(1, 2)
    assert.equal(both[2], alone[2])
    assert.not_equal(both[1], both[2])
    assert.not_equal(both.later, alone.later)
  end)

  it("keeps busted's failures", function()
    local ok, err = pcall(testing.seeds, 1, function() assert.equal(1, 2) end, 1)
    assert.is_false(ok)
    assert.equal("failure", getmetatable(err).__type)
    assert.matches("Expected objects to be equal.*seed 1; ", err.message)
  end)

  it("tries PHUB_SEED alone, and else begins with PHUB_FIRST_SEED", function()
    local function run(seed, first)
      local script = [[
        local testing = require "phub.testing"
        testing.seeds(2, function(seed) print(seed) end)
        print(testing.cluster { nodes = 0 }.seed)]]
      local command = ("PHUB_SEED=%s PHUB_FIRST_SEED=%s %s -e '%s' 2>&1")
        :format(seed, first or "", os.getenv "LUA" or "lua5.4", script)
      local pipe <close> = assert(io.popen(command))
      return pipe:read "a"
    end
    assert.equal("17\n17\n", run("17", "40"))
    assert.equal("40\n41\n1\n", run("", "40"))
    assert.equal("1\n2\n1\n", run "")
    assert.matches('PHUB_SEED: an integer expected, got "seven"', run "seven")
  end)

  it("refuses what is no number, and no function", function()
    assert.error_matches(function() testing.seeds(0, print) end, "bad argument #1 to 'seeds'")
    assert.error_matches(function() testing.seeds(1) end, "bad argument #2 to 'seeds' %(function expected, got nil%)")
  end)
end)

describe("testing.cluster", function()
  for given, expected in pairs {
    [{ nodes = 65 }] = "nodes: an integer from 0 to 64 expected, got 65",
    [{ seed = "x" }] = 'seed: an integer expected, got "x"',
    [{ sed = 1 }] = "sed: an option of testing.cluster expected, got 1",
    [{ setup = { "x" } }] = "setup: a function, or { module, function, { arguments } }, expected",
    [{ timeout = -1 }] = "timeout: a number of milliseconds above 0 expected, got -1",
    [{ node = 3 }] = "node: a table of options for node.start expected, got 3",
  } do
    it("refuses: " .. expected, function()
      local ok, err = pcall(testing.cluster, given)
      assert.is_false(ok)
      assert.is_truthy(err:find(expected, 1, true), err)
    end)
  end
  it("says what is wrong with options of the node, and with the setup", function()
    assert.error_matches(function() testing.cluster { node = { heartbeat = 1 } } end, "heartbeat: unknown option")
    assert.error_matches(function() testing.cluster { node = { status = "127.0.0.1:0" } } end,
      "status is not simulated: see testing.cluster { real = true }", 1, true)
    assert.error_matches(function() testing.cluster { setup = { "no.such", "x" } } end, "module 'no.such' not found")
  end)
end)
