-- Where phub.meter and phub.log meet commits, replays, tasks and the tools for actors.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local deployed_task = require "spec.app.support.deployed_task"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local seed = require "spec.support.seed"
local simulate = require "spec.app.simulate.support"
local testing = require "phub.testing"

local APP = [[
local future, log, meter = require "phub.future", require "phub.log", require "phub.meter"
local counter = meter.counter("runs_total", { labels = { "how" }, max_series = 10 })
local level, sizes = meter.gauge "level", meter.histogram("sizes", { buckets = { 10 } })
local function count(how) counter:add(1, { how = how }) log.info(how) end
local Box = actor("box", { state = { n = 0 }, reads = { "peek" }, sleep_after = 5000, public = { add = "" } })
function Box:add() self.n = self.n + 1 count "add" return self.n end
function Box:get() count "get" return self.n end
function Box:peek() count "peek" return self.n end
function Box:refuse() count "refuse" return nil, "no" end
function Box:fail(how) count(how) error "rolled back" end
function Box:remove(erase) count "remove" actor.delete { erase = erase } end
function Box:kinds() level:set(9) level:remove() level:set(3) sizes:observe(4) sizes:observe(40) counter:add(-1) end
function Box:raise_level() level:add(10) end
function Box:grow() self.n = self.n + 1 level:set(self.n) return true end
local guests = meter.gauge("guests", { labels = { "box" }, max_series = 2 })
function Box:host(n, label) self.n = n guests:set(n, { box = label or actor.name() }) end
function Box:host_last(erase) guests:set(1, { box = actor.name() }) actor.delete { erase = erase } end
function Box:close(fails) guests:remove { box = actor.name() } assert(not fails) end
function Box:tally() actor.task "tally" end
function Box.tasks.tally() guests:set(1, { box = "task" }) guests:add(2, { box = "task" }) end
function Box:tags(n) for i = 1, n do counter:add(1, { how = i }) end end
function Box:pay()
  count "before"
  actor.step("pay", function() count "step" end)
  future.async(count, "async"):await()
  count "after"
  assert(actor.step("check", function() return _G.is_mended or error "the bug" end))
  count "end"
end
function Box:plain_step() count "before" actor.step("pay", function() count "step" end) count "after" end
function Box:begin() actor.task "work" end
function Box.tasks.work(box)
  count "began"
  box:add()
  process.sleep(60000)
  count "woke"
  process.sleep(60000)
end
]]

local function start(options)
  options = options or {}
  options.actors, options.nodes = { checked.program(APP), storage = options.storage }, options.nodes or 1
  options.storage = nil
  return testing.cluster(options)
end

local function call(node, name, method, ...)
  return node:run(function(...)
    local box = actor "box"(name)
    return box[method](box, ...)
  end, ...)
end

-- The counts with these labels, as a list.
local function counts(node, ...)
  return node:run(function(hows)
    for i, how in ipairs(hows) do hows[i] = require "phub.meter".value("runs_total", { how = how }) end
    return hows
  end, { ... })
end

local function total(cluster, how)
  local sum = 0
  for _, node in ipairs(cluster) do sum = sum + counts(node, how)[1] end
  return sum
end

local function lines(cluster, ...)
  local numbers = {}
  for i, message in ipairs { ... } do numbers[i] = select(2, cluster:log():gsub("app info: " .. message .. " ", "")) end
  return numbers
end

local function scrape(node) return node:run(function() return require "phub.inspect.prometheus".text() end) end

local function owner_of(cluster, name)
  local owner = cluster[1]:run(function() return require "phub".get_pid("actors", "box:" .. name).node end)
  for number, node in ipairs(cluster) do
    if node.name == owner then return node, number end
  end
end

after_each(gateway.finish)

describe("a method's measurements", function()
  it("count with a commit, also of a refusal, a read or a deletion, and not after an error", function()
    local cluster <close> = start()
    for _, method in ipairs { "add", "get", "refuse", "remove", "add" } do call(cluster[1], "a", method) end
    call(cluster[1], "a", "remove", true)
    call(cluster[1], "a", "fail", "fail")
    assert.same({ 2, 1, 1, 2, 0 }, counts(cluster[1], "add", "get", "refuse", "remove", "fail"))
    assert.not_matches('how="fail"', scrape(cluster[1]))
    assert.matches('app info: fail {"child":"box:a"}', cluster:log(), 1, true)
  end)

  it("do not count before the commit, and have counted when the caller gets its reply", function()
    local cluster <close> = start { delays = { sync = 500 } }
    call(cluster[1], "a", "add")
    cluster[1]:run(function()
      local function value() return require "phub.meter".value("runs_total", { how = "add" }) end
      local reply = require "phub".future.async(function() return actor "box" "a":add() end)
      require "phub".process.sleep(100)
      assert(value() == 1)
      assert(reply:await() == 2 and value() == 2)
      assert(actor "box" "a":add() == 3 and value() == 3)
      assert(actor "box" "a":add())
      assert(require "phub.inspect.prometheus".text():find 'runs_total{how="add"} 4')
    end)
  end)

  it("have counted when the main chunk gets its reply", function()
    local p = os_process.lua [[
      local actor, meter = require "phub.actor", require "phub.meter"
      local counter, Box = meter.counter "n_total", actor("box", {})
      function Box:fill() self.n = 1 counter:add(1) end
      function Box:erase() counter:add(1) actor.delete { erase = true } end
      actor.start { storage = false }
      for n, method in ipairs { "fill", "erase", "fill", "erase" } do
        assert(Box(1)[method](Box(1)))
        assert(meter.value "n_total" == n, method)
      end]]
    assert.same({ code = 0 }, p:wait(gateway.MS), p.errors)
  end)

  -- These callers go on before any process has had a turn.
  it("precede what a coroutine or a start function does after the reply", function()
    local p = os_process.lua [[
      local phub, actor, meter = require "phub", require "phub.actor", require "phub.meter"
      local gauge, Box = meter.gauge "level", actor("box", {})
      function Box:set(n) self.n = n gauge:set(n) end
      actor.start { storage = false }
      local function measure()
        assert(Box(1):set(1))
        gauge:add(10)
        local first = meter.value "level"
        assert(Box(1):set(2))
        print(first, meter.value "level")
      end
      local done = phub.future.new()
      coroutine.wrap(function() measure() done:resolve(true) end)()
      assert(done:await())
      package.loaded.starter = { start = function()
        measure()
        return phub.process.spawn_link(phub.process.receive)
      end }
      assert(phub.start_link { hub_id = "h" })
      assert(phub.start_child("h", { id = "a", start = { "starter", "start", {} } }, { awaitable = true }):await())]]
    assert.same({ code = 0 }, p:wait(gateway.MS), p.errors)
    assert.equal("11\t2\n11\t2\n", p.out)
  end)

  it("take bounded memory on a node that nobody scrapes", function()
    local cluster <close> = start { delays = { sync = 1 } }
    local growth = cluster[1]:run(function()
      local function memory_after(calls)
        for _ = 1, calls do assert(actor "box" "a":grow()) end
        collectgarbage()
        return collectgarbage "count"
      end
      local before = memory_after(100)
      return memory_after(500) - before
    end)
    assert.is_true(growth < 100, growth .. " KB")
  end)

  it("keep the order of set and remove, the buckets, and the limit on series, and cannot add to a gauge", function()
    local cluster <close> = start()
    for i = 1, 20 do call(cluster[1], "a", "fail", "unused" .. i) end
    for _, method in ipairs { "raise_level", "kinds", "kinds", "raise_level" } do call(cluster[1], "a", method) end
    call(cluster[1], "a", "tags", 6)
    call(cluster[1], "a", "tags", 500)
    local text = scrape(cluster[1])
    for _, line in ipairs { "level 3", 'phub_meter_problems_total{metric="level",reason="invalid"} 2',
      'sizes_bucket{le="10"} 2', "sizes_count 4", "sizes_sum 88",
      'runs_total{how="6"} 2', 'runs_total{how="10"} 1', 'runs_total{overflow="true"} 490',
      'phub_meter_problems_total{metric="runs_total",reason="invalid"} 2',
      'phub_meter_problems_total{metric="runs_total",reason="max_series"} 490' } do
      assert.matches("\n" .. line .. "\n", text, 1, true)
    end
    assert.matches("level is not measured: a method cannot add to a gauge[^\n]*counter", cluster:log())
  end)

  it("count once after replays, while steps and other processes count each time", function()
    local cluster <close> = start()
    call(cluster[1], "a", "pay")
    cluster:sleep(5000)
    assert.same({ 0, 1, 0 }, counts(cluster[1], "before", "step", "after"))
    cluster[1]:run(function() _G.is_mended = true end)
    cluster:sleep(20000)
    assert.same({ 1, 1, 1, 1 }, counts(cluster[1], "before", "step", "after", "end"))
    assert.same({ 1, 1, 1, 1 }, lines(cluster, "before", "step", "after", "end"))
    local runs = counts(cluster[1], "async")[1]
    assert.is_true(runs > 2)
    assert.same({ runs }, lines(cluster, "async"))
    assert.matches('app info: async {"child":"box:a"}', cluster:log(), 1, true)
    assert.matches('app info: step {"child":"box:a"}', cluster:log(), 1, true)
  end)

  it("are not repeated by a rehearsal, and neither are its lines", function()
    local cluster <close> = start { rehearse = true }
    call(cluster[1], "a", "plain_step")
    assert.same({ 1, 1, 1 }, counts(cluster[1], "before", "step", "after"))
    assert.same({ 1, 1, 1 }, lines(cluster, "before", "step", "after"))
  end)

  for _, method in ipairs { "add", "get" } do
    it("do not count on an owner that is cut off: " .. method, function()
      local cluster <close> = start { nodes = 3 }
      call(cluster[1], "a", "add")
      local owner, number = owner_of(cluster, "a")
      local before = counts(owner, method)
      local written = lines(cluster, method)[1]
      cluster:cut({ number }, { number % 3 + 1, (number + 1) % 3 + 1 })
      owner:run(function()
        local box = actor "box"("a", { timeout = 1000 })
        assert(not box[method](box))
      end)
      assert.same({ written + 1 }, lines(cluster, method))
      cluster:sleep(30000)
      assert.equal(1, call(cluster[number % 3 + 1], "a", "peek"))
      cluster:heal()
      cluster:sleep(30000)
      assert.same(before, counts(owner, method))
    end)
  end

  it("stay on their node when the actor sleeps or moves, and end with that node", function()
    local cluster <close> = start { nodes = 2 }
    call(cluster[1], "a", "add")
    cluster:sleep(20000)
    call(cluster[1], "a", "add")
    local old, number = owner_of(cluster, "a")
    local new = cluster[3 - number]
    old:run(function(name) assert(require "phub".migrate_child("actors", "box:a", name)) end, new.name)
    call(new, "a", "add")
    assert.same({ { 2 }, { 1 } }, { counts(old, "add"), counts(new, "add") })
    old:kill()
    old:start()
    cluster:settle()
    assert.same({ { 0 }, { 1 } }, { counts(old, "add"), counts(new, "add") })
  end)

  it("add up to the states while actors move under load", function()
    testing.seeds(3, function()
      local cluster <close> = start { nodes = 3, delays = { network = 1, sync = 2 } }
      local sum = cluster[1]:run(function(nodes)
        local phub, callers, sum = require "phub", {}, 0
        for i = 1, 6 do
          callers[i] = phub.future.async(function()
            for _ = 1, 30 do assert(actor "box"(i % 2):add()) end
          end)
        end
        for _ = 1, 10 do
          phub.process.sleep(math.random(20))
          phub.migrate_child("actors", "box:" .. math.random(0, 1), nodes[math.random(3)])
        end
        for _, caller in ipairs(callers) do assert(not select(2, caller:await(60000))) end
        for name = 0, 1 do sum = sum + actor "box"(name):peek() end
        return sum
      end, { cluster[1].name, cluster[2].name, cluster[3].name })
      assert.same({ 180, 180 }, { sum, total(cluster, "add") })
    end, seed)
  end)
end)

describe("a gauge's series that a method has set", function()
  local function guests(node)
    local values = {}
    for label, value in scrape(node):gmatch '\nguests{%a+="(%w+)"} (%d+)' do values[label] = tonumber(value) end
    return values
  end

  local function move(name, from, to)
    from:run(function(node) assert(require "phub".migrate_child("actors", "box:" .. name, node)) end, to.name)
    call(to, name, "get")
  end

  for kind, storage in pairs { directories = false, PostgreSQL = "postgresql:///actors" } do
    it("stays during a sleep, and leaves when the actor runs elsewhere, however briefly: " .. kind, function()
      local cluster <close> = start { nodes = 2, storage = storage or nil }
      call(cluster[1], "a", "host", 5)
      local old, number = owner_of(cluster, "a")
      local new = cluster[3 - number]
      cluster:sleep(20000)
      assert.same({ a = 5 }, guests(old))
      call(old, "a", "get")
      assert.same({ a = 5 }, guests(old))
      move("a", old, new)
      call(new, "a", "host", 7)
      assert.same({ a = 7 }, guests(new))
      move("a", new, old)
      assert.same({ {}, {} }, { guests(old), guests(new) })
    end)
  end

  it("leaves a node that is cut off, although the actor sleeps again before that node is back", function()
    local cluster <close> = start { nodes = 3 }
    call(cluster[1], "a", "host", 5)
    local old, number = owner_of(cluster, "a")
    cluster:cut({ number }, { number % 3 + 1, (number + 1) % 3 + 1 })
    cluster:sleep(30000)
    call(cluster[number % 3 + 1], "a", "host", 7)
    cluster:sleep(20000)
    cluster:heal()
    cluster:sleep(20000)
    assert.same({}, guests(old))
  end)

  it("leaves with a deletion or a committed removal, which makes room for others", function()
    local cluster <close> = start()
    local node = cluster[1]
    for _, name in ipairs { "a", "b", "c" } do call(node, name, "host", 5) end
    call(node, "a", "close", true)
    assert.same({ a = 5, b = 5, ["true"] = 5 }, guests(node))
    call(node, "a", "close")
    call(node, "c", "host", 6)
    assert.same({ b = 5, c = 6, ["true"] = 5 }, guests(node))
    call(node, "b", "host_last")
    call(node, "c", "host_last", true)
    assert.same({}, guests(node))
    call(node, "b", "host", 2)
    assert.same({ b = 2 }, guests(node))
  end)

  it("belongs to whoever has set it last, and a task's to the node", function()
    local cluster <close> = start()
    local node = cluster[1]
    call(node, "a", "host", 1, "shared")
    call(node, "b", "host", 2, "shared")
    call(node, "a", "tally")
    cluster:sleep(1000)
    call(node, "a", "remove")
    assert.same({ shared = 2, task = 3 }, guests(node))
    node:run(function() require "phub.meter".gauge("guests", { labels = { "box" } }):set(9, { box = "shared" }) end)
    call(node, "b", "remove")
    assert.same({ shared = 9, task = 3 }, guests(node))
  end)
end)

describe("other code of actors", function()
  it("counts at once in a reader, whose line names the actor", function()
    local cluster <close> = start()
    call(cluster[1], "a", "add")
    for _ = 1, 2 do call(cluster[1], "a", "peek") end
    assert.same({ 2 }, counts(cluster[1], "peek"))
    assert.matches('app info: peek {"child":"box:a"}', cluster:log(), 1, true)
  end)

  it("counts at the end of a task, whose replay repeats no line", function()
    local cluster <close> = start()
    call(cluster[1], "a", "begin")
    cluster:sleep(70000)
    assert.same({ 0, 1, 0 }, counts(cluster[1], "began", "add", "woke"))
    cluster[1]:kill()
    cluster[1]:start()
    cluster:sleep(70000)
    assert.same({ 1, 0, 1 }, counts(cluster[1], "began", "add", "woke"))
    assert.same({ 1, 1, 1 }, lines(cluster, "began", "add", "woke"))
    assert.matches('app info: woke {"child":"box:a","task":"work"}', cluster:log(), 1, true)
  end)

  it("may get and lose measurements and lines by a deploy", function()
    local plain = [[send(math.random(1 << 40) > 0) --
      sleep(10 * MINUTE) --
      actor.step("note", function() --
      end) sleep(10 * MINUTE) --
      send "last"]]
    local measuring = plain:gsub("%-%-", [[require "phub.meter".counter "n_total":add(1) ]] ..
      [[require "phub.log".info("added", { a = { 0.1, require "phub.json".null } })]])
    for _, bodies in ipairs { { plain, measuring, plain }, { measuring, plain, measuring } } do
      local task <close> = deployed_task.begin(bodies[1])
      task:deploy(5, bodies[2])
      task:deploy(15, bodies[3])
      assert.equal("true@0 last@20", task:effects_at(25))
      assert.is_nil(task:complaint())
    end
  end)

  it("has the id of its trace in a line", function()
    local env, id = { OTEL_EXPORTER_OTLP_ENDPOINT = "http://collector.test/" }, ("ab"):rep(16)
    local cluster <close> = start { http = function() return {} end, setup = function()
      require "phub.app.trace.settings".getenv = function(name) return env[name] end
    end }
    cluster[1]:request { path = "/box/a/add", body = "{}", backend = true,
      headers = { traceparent = ("00-%s-00f067aa0ba902b7-01"):format(id) } }
    assert.matches(('app info: add {"child":"box:a","trace_id":"%s"}'):format(id), cluster:log(), 1, true)
  end)
end)

describe("the program's lines", function()
  it("are no findings of phub simulate", function()
    local body = [[local log = require "phub.log" log.warn "app.lua:2: odd" log.error "gateway: the view: failed"]]
    assert.equal("passes", simulate.replay(simulate.box(body)))
    assert.matches("n_total is not measured",
      simulate.replay(simulate.box [[require "phub.meter".counter "n_total":add(-1)]]))
  end)

  it("are dropped by phub check, because they may have stored values", function()
    local cluster <close> = start()
    call(cluster[1], "a", "add")
    local file = checked.program [[
      actor("box", { state_version = 2, migrate_state = function(state)
        for _ = 1, 2 do require "phub.log".error "hunter2" end -- a repeat is written at the exit
        return state
      end })]]
    local code, out, errors = checked.run { file, "--from", checked.backup(cluster) }
    assert.equal(0, code, out .. errors)
    assert.not_matches("hunter2", out .. errors)
  end)
end)
