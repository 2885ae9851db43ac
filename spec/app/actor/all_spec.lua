-- actor.all, on simulated nodes with delays and rehearsals. A change of a global variable stands for a deploy.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local once = require "spec.support.once"
local rule = require "spec.app.support.rule"(it, assert)
local testing = require "phub.testing"
local phub = require "phub"

local APP = [[
local Item = actor("item", { state = { n = 0 }, reads = { "peek" }, history = 5 })
function Item:add(by, ms)
  if ms then process.sleep(ms) end
  self.n = self.n + by
  return self.n
end
function Item:peek() return self.n end
function Item:echo(...) return table.pack(actor.caller(), ...) end
function Item:nothing() return nil end
function Item:refuse() return nil, "no", 7 end
function Item:flaky() assert(IS_FIXED, "a bug") return self:add(1) end
function Item:ask(type, name) return (select(2, actor(type)(name):add(1)) or { code = "ok" }).code end
function Item:pass(name) return Item(name):ask("boss", "b") end
function Item:mend(name) assert(MENDED and MENDED[name], "a bug") return self:add(1) end
function Item:greet(count, ms)
  process.sleep(ms)
  local list = {}
  for i = 1, count do
    if tostring(i) ~= actor.name() then table.insert(list, { Item(i), "add", 1 }) end
  end
  return #actor.all(list)
end
function Item:trace() return actor.trace_id() end

local Boss = actor("boss", { state = { n = 0 } })
Boss.add, Boss.flaky = Item.add, Item.flaky
function Boss:get() return self end
function Boss:keep(result) self.result = result end
function Boss:perform(...) self.result = WORK(Item, nil, ...) return self.result end
function Boss:start() self.task = actor.task "work" end
function Boss:cancel() return actor.cancel_task(self.task) end
function Boss.tasks.work(boss)
  local result = WORK(Item, boss)
  if result ~= nil then boss:keep(result) end
end
require "phub.gateway".route("POST /work", function()
  RESULT = WORK(Item)
  return { status = 200, body = "" }
end)
]]

local Scene = {}
Scene.__index = Scene

function Scene:__close() self.cluster:close() end

-- Methods, tasks and routes call work(Item, owner).
local function start(work, options)
  local broken = once.breakage and once.broken_source(once.breakage)
  options = options or {}
  local env = options.env or {}
  local cluster = testing.cluster { nodes = options.nodes, rehearse = not broken, delays = { network = 1, sync = 2 },
    actors = { checked.program(APP), storage = options.storage }, http = function() return {} end, setup = function()
      once.preload(broken)
      require "phub.app.trace.settings".getenv = function(name) return env[name] end
    end }
  local self = setmetatable({ cluster = cluster }, Scene)
  self:set("WORK", work)
  return self
end

function Scene:set(name, value)
  for _, node in ipairs(self.cluster) do node:run(function() _G[name] = value end) end
end

function Scene:sleep(ms) self.cluster:sleep(ms) end

function Scene:call(method, ...)
  return self.cluster[self.front or 1]:run(function(...)
    local boss = actor "boss"("b", { timeout = 50000, cast = method == "begin" })
    return boss[method == "begin" and "perform" or method](boss, ...)
  end, ...)
end

function Scene:result() return (self:call "get" or {}).result end

function Scene:counts(count)
  return self.cluster[self.front or 1]:run(function()
    local counts = {}
    for i = 1, count do counts[i] = actor "item"(i):peek() end
    return counts
  end)
end

function Scene:node_of(id)
  return tonumber(self.cluster[1]:run(function() return phub.get_pid("actors", id).node end):match "%d+")
end

function Scene:status()
  return self.cluster[self:node_of "boss:b"]:run(function()
    return require "phub.app.once".status(phub.get_pid("actors", "boss:b"))
  end)
end

function Scene:kill(number)
  self.cluster[number]:kill()
  self.front = number % 3 + 1
end

local PLACES = {
  method = function(scene) return scene:call "perform" end,
  task = function(scene)
    scene:call "start"
    scene:sleep(3000)
    return scene:result()
  end,
  route = function(scene, headers)
    assert.equal(200, scene.cluster[1]:request { path = "/work", body = "{}", headers = headers }.status)
    return scene.cluster[1]:run(function() return _G.RESULT end)
  end,
  program = function(scene) return scene.cluster[1]:run(function() return _G.WORK(actor "item") end) end,
}

local function all(list) return actor.all(list) end

local function adding(Item, count, ms)
  local list = {}
  for i = 1, count do list[i] = { Item(i), "add", 1, ms } end
  return list
end

after_each(folders.remove)

describe("actor.all", function()
  for place, perform in pairs(PLACES) do
    it("returns results and errors by position in a " .. place, function()
      local scene <close> = start(function(Item)
        local began = actor.now()
        Item(2, { cast = true }):add(10)
        local results, errors = all {
          { Item(1), "add", 1, 1300 }, { Item(2), "add", 2, 1000 }, { Item(3), "refuse" }, { Item(4), "flaky" },
          { Item(5), "nothing" }, { Item(6), "echo", print }, { Item(7, { caller = "ann" }), "echo", nil, 2 },
          { Item(8), "peek" },
        }
        local codes = {}
        for position, err in pairs(errors) do codes[position] = err.code end
        local none = select(2, all { { Item(1), "peek" } })
        return { results, codes, errors[3].details, (actor.now() - began) // 100, none, (all {}) }
      end)
      assert.same({
        { 1, 12, false, false, nil, false, { "ann", nil, 2, n = 3 }, 0 },
        { [3] = "refused", [4] = "exit", [6] = "not_serialisable" }, 7, 13, nil, {},
      }, perform(scene))
    end)

    it("raises for a bad list, and sends nothing, in a " .. place, function()
      local scene <close> = start(function(Item)
        local good, problems = { Item(1), "add", 1 }, {}
        for pattern, list in pairs {
          ["item:1 is in the list twice, as items 1 and 2"] = { good, { Item "1", "peek" } },
          ["at most 1000 calls"] = adding(Item, 1001),
          ["a list of at most"] = { good, named = good },
          ["a list of"] = "calls",
          ["item 2: a call such as.*got nil"] = { good, nil, good },
          ["item 1: a call such as"] = good,
          ["item 2: a call such as"] = { good, { Item, "add" } },
          ["item 2: .*has no method .ad."] = { good, { Item(2), "ad" } },
          ["item 2: .*no method nil"] = { good, { Item(2) } },
          ["item 2: a cast"] = { good, { Item(2, { cast = true }), "add", 1 } },
        } do
          local _, err = pcall(all, list)
          if not tostring(err):find(pattern) then problems[pattern] = err end
        end
        return problems
      end, { nodes = 1 })
      assert.same({ {}, { 0 } }, { perform(scene), scene:counts(1) })
    end)
  end

  it("raises for the caller itself, and inside a step", function()
    local scene <close> = start(function(Item)
      local _, own = pcall(all, { { Item(1), "add", 1 }, { actor "boss" "b", "get" } })
      return own .. select(2, pcall(actor.step, "s", function() all(adding(Item, 1)) end))
    end, { nodes = 1 })
    assert.matches("item 2: boss:b is the caller itself.*inside a step", scene:call "perform")
    assert.same({ 0 }, scene:counts(1))
  end)

  it("makes 1,000 calls", function()
    local scene <close> = start(function(Item) return table.concat(all(adding(Item, 1000)), "") end, { nodes = 1 })
    assert.equal(("1"):rep(1000), PLACES.method(scene))
    assert.equal(("2"):rep(1000), PLACES.route(scene))
  end)

  it("uses the keys and timeouts of references, and keeps a route's keys apart from those of users", function()
    local scene <close> = start(function(Item)
      local results, errors =
        all { { Item(1, { key = "user:1:k" }), "add", 1 }, { Item(2, { timeout = 100 }), "add", 1, 500 } }
      return results[1] .. errors[2].code
    end)
    assert.same({ "1timeout", "1timeout", "2timeout", "2timeout" },
      { PLACES.program(scene), PLACES.program(scene), PLACES.route(scene), PLACES.route(scene) })
  end)

  it("continues a trace, and names the sender", function()
    local scene <close> = start(function(Item, _, is_inner)
      local second = is_inner and { Item(2), "add", 1 } or { actor "boss" "b", "perform", true }
      return (all { { Item(1), "trace" }, second })
    end, { env = { OTEL_EXPORTER_OTLP_ENDPOINT = "http://collector.test/" } })
    local trace = ("ab"):rep(16)
    local headers = { traceparent = ("00-%s-00f067aa0ba902b7-01"):format(trace) }
    assert.same({ trace, { trace, 1 } }, PLACES.route(scene, headers))
    assert.matches("boss:b", require "phub.core".text(scene.cluster:history "item:2"[1].sender))
  end)

  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated" } do
    it("takes effect once if a node crashes at any time, with " .. name, function()
      testing.seeds(6, function(seed)
        local scene <close> = start(function(Item)
          return { all(adding(Item, 4)), (all(adding(Item, 4, 5))) }
        end, { storage = storage or nil })
        scene:call "perform"
        local victim = (scene:node_of "boss:b" - 1 + seed % 3 // 2) % 3 + 1
        scene.cluster[victim % 3 + 1]:run(function()
          phub.process.spawn(function() actor "boss"("b", { key = "k", timeout = 60000 }):perform() end)
        end)
        scene:sleep(4 + seed % 6 * 6)
        scene:kill(victim)
        scene:sleep(20000)
        assert.same({ { 3, 3, 3, 3 }, { 4, 4, 4, 4 } }, scene:result())
        assert.same({ 4, 4, 4, 4 }, scene:counts(4))
      end)
    end)
  end

  it("shows which calls are open, and is replayed by code that makes them in turn or adds a marker", function()
    local scene <close> = start(function(Item) return (all { { Item(1), "add", 1, 5000 }, { Item(2), "add", 2 } }) end)
    scene:call "begin"
    scene:sleep(2000)
    local status = scene:status()
    assert.same({ "item:1", "pending", "done" },
      { status.waits_for.child, status.run.journal[1].state, status.run.journal[2].state })
    scene:set("WORK", function(Item) return { actor.changed "new", Item(1):add(1, 5000), (Item(2):add(2)) } end)
    scene:kill(scene:node_of "boss:b")
    scene:sleep(20000)
    assert.same({ { false, 1, 2 }, { 1, 2 } }, { scene:result(), scene:counts(2) })
  end)

  it("finds a circle through any of its calls", function()
    local scene <close> = start(function(Item)
      return (all { { Item(1), "add", 1, 1500 }, { Item(2), "ask", "boss", "b" }, { Item(3), "ask", "boss", "b" } })
    end)
    assert.same({ 1, "circular_call", "circular_call" }, scene:call "perform")
    assert.equal(0, scene:call "get".n)
  end)

  rule("12: ends all cycles of one group at once, also longer ones and behind a slow call", {
    ["only the awaited call"] = { "delivery.deadlock", "open_call_toward(self, hints.toward) or item", "item" },
  }, function()
    local scene <close> = start(function(Item)
      local began, list = actor.now(), { { Item(1), "add", 1, 3000 } }
      for i = 2, 15 do list[i] = i % 2 == 0 and { Item(i), "ask", "boss", "b" } or { Item(i), "pass", 100 + i } end
      return { table.concat(all(list), " ", 2), actor.now() - began < 4000 }
    end)
    assert.same({ ("circular_call"):rep(14, " "), true }, scene:call "perform")
  end)

  rule("12: ends the cycles of actors that all call each other", {
    ["no check of later calls"] = { "effects.actions", "self:spawn(check_later_calls)", "" },
  }, function()
    local scene <close> = start(function(Item)
      local began, list = actor.now(), {}
      for i = 1, 12 do list[i] = { Item(i), "greet", 12, 200 } end
      return { table.concat(all(list), " "), actor.now() - began < 5000 }
    end)
    assert.same({ ("11"):rep(12, " "), true }, scene:call "perform")
  end)

  it("is not what the error of a cycle advises when a read waits behind a cast", function()
    local scene <close> = start(function(Item)
      Item(1, { cast = true }):ask("boss", "b")
      Item(1):peek()
    end, { nodes = 1 })
    scene.cluster[1]:run(function() require "phub.app.once".observe_cycles(function(_, text) _G.TEXT = text end) end)
    scene:call "perform"
    assert.matches("call to item:1 also waits for earlier casts", scene.cluster[1]:run(function() return _G.TEXT end))
  end)

  it("completes in a cancelled task, whose call to its owner is fenced", function()
    local scene <close> = start(function(Item, boss)
      local first = all { { boss, "add", 1 }, { Item(1), "add", 1, 1000 } }
      local _, err = pcall(all, { { boss, "add", 1 }, { Item(1), "add", 1 } })
      phub.process.sleep(200) -- is not interrupted again
      actor "boss" "b2":keep { first, err.code, err.results, err.errors[1].code }
    end)
    scene:call "start"
    scene:sleep(500)
    scene:call "cancel"
    scene:sleep(3000)
    assert.same({ { 1, 1 }, "cancelled", { false, 2 }, "cancelled" },
      scene.cluster[1]:run(function() return actor "boss" "b2":get().result end))
    assert.equal(1, scene:call "get".n)
  end)

  it("suspends a task that ends with a failed call to its owner", function()
    local scene <close> = start(function(Item, boss) all { { boss, "flaky" }, { Item(1), "add", 1 } } end)
    PLACES.task(scene)
    scene:set("IS_FIXED", true)
    scene:sleep(10000)
    assert.same({ 1, { 1 } }, { scene:call "get".n, scene:counts(1) })
  end)

  -- Calls these methods of the items 1 to 4, and raises if one fails.
  local function insisting(methods)
    return function(Item)
      local list = {}
      for i = 1, 4 do
        if methods[i] then table.insert(list, { Item(i), methods[i], 1 }) end
      end
      local results, errors = all(list)
      phub.process.sleep(200)
      _G.assert(not errors, "a call has failed")
      return results
    end
  end

  local function suspend()
    local scene = start(insisting { "flaky", "add", "add", "flaky" }, { nodes = 1 })
    scene:call "begin"
    scene:sleep(5000)
    assert.matches("1. a call to item:1 with flaky.*failed", scene:status().suspended.journal[2])
    return scene
  end

  rule("22: repeats only the failed calls of a suspended method", {
    ["only the last call"] = { "replay.retries", "elseif group then", "elseif false then" },
    ["all calls"] = { "replay.retries", "if last < mark.first then", "if true then" },
  }, function()
    local scene <close> = suspend()
    scene:set("IS_FIXED", true)
    scene:sleep(10000)
    assert.same({ { 1, 1, 1, 1 }, { 1, 1, 1, 1 } }, { scene:counts(4), scene:result() })
  end)

  for fix, case in pairs {
    change = { methods = { "add", "add", "add", "add" }, counts = { 1, 1, 1, 1 } },
    drop = { methods = { false, "add", "add", false }, counts = { 0, 1, 1, 0 } },
  } do
    it(("lets a deploy %s the failed calls"):format(fix), function()
      local scene <close> = suspend()
      scene:set("WORK", insisting(case.methods))
      scene:sleep(10000)
      assert.is_table(scene:result())
      assert.same(case.counts, scene:counts(4))
    end)
  end

  -- Ways to write the same four calls, each of which fails until MENDED has its number. The last form goes on after a
  -- failure, so the calls that it makes itself are not repeated.
  local FORMS = {
    function(Item)
      local list = {}
      for i = 1, 4 do list[i] = { Item(i), "mend", i } end
      _G.assert(not select(2, all(list)), "a call has failed")
      return "done"
    end,
    function(Item)
      for i = 1, 4 do _G.assert(Item(i):mend(i)) end
      return "done"
    end,
    function(Item)
      local count = 0
      for i = 1, 4 do count = count + (Item(i):mend(i) or 0) end
      return _G.assert(count == 4 and "done", "a call has failed")
    end,
  }

  rule("22: repeats a failed call after a deploy to calls in turn", {
    ["only calls at the journal's end"] = { "replay.retries", "if run.consumed < number then", "if false then" },
    ["a replacement outside the group"] = { "replay.journal", "new.group = old.group", "" },
    ["only code that stops"] = { "replay.retries", " or list[number].group and marked_group(list, number)", "" },
  }, function()
    for form = 2, 3 do
      local scene <close> = start(FORMS[1], { nodes = 1 })
      scene:set("MENDED", { false, true, false, true })
      scene:call "begin"
      scene:sleep(5000)
      scene:set("WORK", FORMS[form])
      scene:sleep(30000)
      scene:set("MENDED", { true, true, true, true })
      scene:sleep(70000)
      assert.same({ 1, 1, 1, 1 }, scene:counts(4))
      assert.equal("done", scene:result())
    end
  end)

  it("does not repeat a failed call that later calls have made up for", function()
    local function work(Item)
      if Item(1):mend(1) then return "done" end
      _G.assert(not _G.IS_STRICT, "a call has failed")
      all { { Item(2), "add", 1 }, { Item(3), "add", 1 } }
      error "a bug"
    end
    local scene <close> = start(work, { nodes = 1 })
    scene:call "begin"
    scene:sleep(5000)
    scene:set("IS_STRICT", true)
    scene:set("MENDED", { true })
    scene:sleep(70000)
    assert.same({ 0, 1, 1 }, scene:counts(3))
  end)

  it("makes each call once through any deploys between calls at once and in turn, with crashes", function()
    testing.seeds(os.getenv "PHUB_SPEC_FULL" and 100 or 12, function(seed)
      math.randomseed(seed)
      local scene <close> = start(FORMS[1], { nodes = 1 })
      local mended = { [math.random(4)] = true }
      scene:set("MENDED", mended)
      scene:call "begin"
      for _ = 1, 6 do
        scene:sleep(math.random(2) == 1 and math.random(40) or math.random(8000))
        if math.random(3) == 1 then mended[math.random(4)] = true end
        scene:set("MENDED", mended)
        scene:set("WORK", FORMS[math.random(2)])
        if scene:counts(4)[next(mended)] == 1 and math.random(2) == 1 then
          scene.cluster[1]:run(function()
            local pid = phub.get_pid("actors", "boss:b")
            if pid then phub.process.kill(pid, "kill") end
          end)
        end
      end
      scene:set("MENDED", { true, true, true, true })
      scene:sleep(70000)
      assert.same({ 1, 1, 1, 1 }, scene:counts(4))
      assert.equal("done", scene:result())
    end)
  end)

  it("keeps its random numbers if a deploy drops the first call, which has recorded them", function()
    local scene <close> = start(function(Item)
      local list = { { Item(1), "flaky" }, { Item(2), "add", math.random(1 << 30) } }
      if _G.IS_DROPPED then table.remove(list, 1) end
      local results, errors = all(list)
      _G.assert(not errors, "a call has failed")
      return { 0, results[1], (_G.assert(Item(3):flaky())) }
    end, { nodes = 1 })
    scene:call "begin"
    for _, change in ipairs { "IS_DROPPED", "IS_FIXED" } do
      scene:sleep(5000)
      scene:set(change, true)
    end
    scene:sleep(20000)
    assert.is_nil(scene:status().suspended)
    assert.same(scene:counts(3), scene:result())
  end)

  rule("22: sends nothing if a deploy changes a call that has succeeded", {
    ["any call in a failed one's place"] = { "replay.journal", "if entry.child == new.child and", "if false and" },
  }, function()
    local scene <close> = suspend()
    scene:set("WORK", function(Item) all { { Item(2), "add", 5 } } end)
    scene:sleep(10000)
    assert.same({ 0, 1, 1, 0 }, scene:counts(4))
    assert.matches("the replay differs", scene:status().suspended.error)
  end)

  it("is replayed by phub check", function()
    local WORK = 'function WORK(Item) actor.all { { Item(1), "add", 1, 60000 }, { Item(2), "add", %d } } end\n'
    local cluster <close> = testing.cluster { nodes = 1, actors = checked.program(APP .. WORK:format(1)) }
    cluster[1]:run(function() actor "boss" "b":start() end)
    cluster:sleep(500)
    local backup = checked.backup(cluster)
    assert.same({}, checked.report(checked.program(APP .. WORK:format(1)), backup).errors)
    local report = checked.report(checked.program(APP .. WORK:format(2)), backup)
    assert.equal(1, #report.errors)
    assert.matches("a call of item:add has another", report.text)
  end)
end)
