-- actor.wait, on simulated nodes.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local core = require "phub.core"
local deployed_task = require "spec.app.support.deployed_task"
local folders = require "spec.support.folders"
local http = require "phub.http"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"

local SECOND, MINUTE, HOUR, DAY = 1000, 60000, 3600000, 86400000

local function tell(text) assert(http.request { url = "https://log.test/", body = tostring(text) }) end

local function declare()
  local Doc = actor("doc", { rows = { votes = {} }, sleep_after = 5 * SECOND,
    reads = { "decision", "vote_of", "if_decided", "refusing", "fragile", "is_unopened" } })
  function Doc:begin(task, ...) self.is_open, self.task = true, actor.task(task, ...) end
  function Doc:decide(decision) self.value = decision end
  function Doc:touch() self.touches = (self.touches or 0) + 1 end
  function Doc:decide_and_cancel()
    self.value = "too late"
    actor.cancel_task(self.task)
  end
  function Doc.vote(_, who, vote) actor.rows "votes":put(who, vote) end
  function Doc.remove() actor.delete() end
  function Doc:reset_slowly()
    process.sleep(SECOND)
    self.value = nil
  end
  function Doc.ask() tell "asked" end
  function Doc:wait_in_method() return select(2, pcall(actor.wait, 1, "decision")), self.value end

  function Doc:decision()
    _G.reads = (_G.reads or 0) + 1
    if _G.read_times then table.insert(_G.read_times, core.now()) end
    return self.value
  end
  function Doc.vote_of(_, who) return actor.rows "votes":get(who) end
  function Doc:if_decided() if self.value then return self.value end end
  function Doc:refusing() return self.value, "undecided" end
  function Doc:fragile() return self.value.answer end
  function Doc:is_unopened() return not self.is_open end

  function Doc.tasks.review(_, ms, ...)
    local value, err = actor.wait(ms, ...)
    tell(value or err.code)
  end
  function Doc.tasks.ask_first()
    Doc("approver", { cast = true }):ask()
    Doc(actor.name(), { cast = true }):reset_slowly()
    tell(actor.wait(DAY, "decision"))
  end
  function Doc.tasks.clean_up(_, reader)
    for _ = 1, 2 do tell(select(2, pcall(actor.wait, DAY, reader)).code) end
  end
  function Doc.tasks.time_out_and_sleep()
    local began = actor.now()
    local value = actor.wait(MINUTE, "decision")
    local waited = (actor.now() - began) // SECOND
    process.sleep(HOUR)
    tell(("%s after %d s"):format(value, waited))
  end
  function Doc.tasks.collect(_, voters) tell(table.concat(actor.map("await_vote", voters), " ")) end
  function Doc.tasks.await_vote(_, who) return actor.wait(DAY, "vote_of", who) end
  function Doc.tasks.misuse()
    tell(select(2, pcall(actor.wait, "decision")))
    tell(select(2, pcall(actor.wait, 1, "decide")))
    tell(select(2, pcall(actor.wait, 1, "decison")))
    tell(select(2, pcall(actor.step, "inside", function() actor.wait(1, "decision") end)))
  end
end

local Scene = {}
Scene.__index = Scene

function Scene:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function start(nodes, options)
  local scene, folder = setmetatable({ told = {}, times = {} }, Scene), folders.new()
  options = options or {}
  scene.cluster = testing.cluster { nodes = nodes or 1, rehearse = true, timeout = HOUR, seed = options.seed,
    delays = options.delays,
    http = function(request)
      table.insert(scene.told, request.body)
      table.insert(scene.times, scene.cluster:now())
      return {}
    end,
    setup = function()
      if tonumber(phub.node.self():match "%d+") > (nodes or 1) then return end -- added later, without actors
      declare()
      actor.start { storage = folder .. "/" .. phub.node.self(), cluster_size = nodes }
    end }
  return scene
end

function Scene:call_at(node, method, ...)
  return self.cluster[node]:run(function(...)
    local doc = actor "doc"("d", { timeout = MINUTE, key = tostring(core.now()) })
    return assert(doc[method](doc, ...))
  end, ...)
end

function Scene:call(...) return self:call_at(1, ...) end

function Scene:after(ms)
  self.cluster:sleep(ms)
  return table.concat(self.told, ", ")
end

function Scene:restart()
  self.cluster[1]:kill()
  self.cluster[1]:start()
end

function Scene:tasks() return self.cluster[1]:run(function() return require "phub.app.once".tasks() end) end

function Scene:why(id)
  return self.cluster[1]:run(function() return require "phub.app.once".status(core.get_pid("actors", id)) end)
end

describe("actor.wait", function()
  after_each(folders.remove)

  it("returns at the owner's commit, reads nothing meanwhile, and lets the owner sleep", function()
    local scene <close> = start()
    scene:call("begin", "review", DAY, "decision")
    assert.equal("", scene:after(HOUR))
    assert.equal(1, scene.cluster[1]:run(function() return _G.reads end))
    assert.is_nil(scene.cluster[1]:run(function() return core.get_pid("actors", "doc:d") end))
    assert.equal("waiting", scene:tasks()[1].state)
    scene:call("decide", "yes")
    assert.equal("yes", scene:after(100))
  end)

  it("gets a signal that has come early, also without any time to wait", function()
    local scene <close> = start()
    scene:call("decide", "early")
    scene:call("begin", "review", 0, "decision")
    assert.equal("early", scene:after(100))
  end)

  for _, reader in ipairs { "decision", "if_decided", "refusing" } do
    it("takes no result of the reader " .. reader .. " for a signal", function()
      local scene <close> = start()
      scene:call("begin", "review", math.huge, reader)
      assert.equal("", scene:after(SECOND))
      scene:call("decide", reader == "decision" and false or nil)
      assert.equal("", scene:after(SECOND))
      scene:call("decide", "yes")
      assert.equal("yes", scene:after(100))
    end)
  end

  it("keeps its deadline through restarts, with one entry however often it has looked", function()
    local scene <close> = start()
    scene:call("begin", "review", HOUR, "decision")
    for _ = 1, 5 do
      scene:call "touch"
      scene:after(10 * MINUTE)
      scene:restart()
    end
    assert.equal("", scene:after(9 * MINUTE))
    local journal = scene:why(scene:tasks()[1].id).run.journal
    assert.equal(1, #journal)
    assert.equal("a wait for decision(): no result yet", journal[1].text)
    assert.equal("timeout", scene:after(2 * MINUTE))
  end)

  it("gives a replay the same timeout and time, although the signal has come since", function()
    local scene <close> = start()
    scene:call("begin", "time_out_and_sleep")
    scene:after(2 * MINUTE)
    scene:call("decide", "late")
    scene:restart()
    assert.equal("nil after 60 s", scene:after(HOUR))
  end)

  it("first sends the task's casts, once, and reads only after those to the owner", function()
    local scene <close> = start()
    scene:call("decide", "stale")
    scene:call("begin", "ask_first")
    assert.equal("asked", scene:after(MINUTE))
    scene:restart()
    scene:call("decide", "fresh")
    assert.equal("asked, fresh", scene:after(MINUTE))
  end)

  it("raises `cancelled` instead of a result that was committed with the cancel, and again afterwards", function()
    local scene <close> = start()
    scene.cluster[1]:run(function() -- the notice then overtakes the cancel
      local cancels = require "phub.app.once.delivery.cancels"
      local transmit = cancels.transmit
      function cancels.transmit(...)
        process.sleep(MINUTE)
        return transmit(...)
      end
    end)
    scene:call("begin", "clean_up", "decision")
    scene:after(SECOND)
    scene:call "decide_and_cancel"
    assert.equal("cancelled, cancelled", scene:after(SECOND))
  end)

  it("never reads the default state of a deleted owner, and leaves no process or subscription", function()
    local scene <close> = start()
    local function count() return scene.cluster[1]:run(function() return phub.metrics().processes end) end
    scene:after(MINUTE)
    local before = count()
    scene:call("begin", "clean_up", "is_unopened")
    scene:after(SECOND)
    scene:call "remove"
    assert.equal("cancelled, cancelled", scene:after(MINUTE))
    assert.equal(before, count())
    assert.same({}, scene.cluster[1]:run(function() return phub.topic.subscribers "phub.actor doc:d" end))
  end)

  it("ends its watch when the task's process is killed", function()
    local scene <close> = start()
    scene:call("begin", "review", DAY, "decision")
    scene:after(SECOND)
    local id = scene:tasks()[1].id
    scene.cluster[1]:run(function() process.kill(core.get_pid("actors", id), "kill") end)
    scene:after(MINUTE)
    local subscribers = scene.cluster[1]:run(function() return phub.topic.subscribers "phub.actor doc:d" end)
    assert.is_nil(next(subscribers, (assert(next(subscribers)))))
  end)

  it("works in the items of a map, and on rows", function()
    local scene <close> = start(3)
    scene:call("vote", "bob", "no")
    scene:call("begin", "collect", { "ann", "bob" })
    assert.equal("", scene:after(MINUTE))
    scene:call("vote", "ann", "yes")
    assert.equal("yes no", scene:after(SECOND))
  end)

  it("suspends its task while the reader raises, and then goes on waiting", function()
    local scene <close> = start()
    scene:call("begin", "review", DAY, "fragile")
    scene:after(500)
    assert.equal("suspended", scene:tasks()[1].state)
    scene:call("decide", {})
    assert.equal("", scene:after(MINUTE))
    assert.equal("waiting", scene:tasks()[1].state)
    scene:call("decide", { answer = "yes" })
    assert.equal("yes", scene:after(100))
  end)

  it("names each misuse", function()
    local scene <close> = start()
    scene:call("begin", "misuse")
    scene:after(SECOND)
    assert.matches("milliseconds expected", scene.told[1])
    assert.matches("doc:decide is no reader: add it to the option reads", scene.told[2])
    assert.matches("did you mean decision", scene.told[3])
    assert.matches("does not work inside a step", scene.told[4])
    assert.matches("works only in a task", scene:call "wait_in_method")
    for _, name in ipairs { "wait", "map" } do
      local outside = scene.cluster[1]:run(function() return select(2, pcall(actor[name])) end)
      assert.matches(("actor.%s works only inside a task"):format(name), outside, 1, true)
    end
  end)

  it("is shown by phub why, with its deadline", function()
    local scene <close> = start()
    scene:call("begin", "review", DAY, "vote_of", "ann")
    scene:after(SECOND)
    local texts = table.concat(require "phub.app.operator.stuck".texts(scene:why(scene:tasks()[1].id)), "; ")
    assert.matches('waits for vote_of%("ann"%) until %d%d%d%d', texts)
    assert.not_matches("sleeps", texts)
  end)

  it("delays no stop, and gets a signal whose notice a partition has lost", function()
    for seed = 1, 4 do
      local scene <close> = start(3, { seed = seed })
      scene:call("begin", "review", DAY, "decision")
      scene:after(SECOND)
      local began = scene.cluster:now()
      scene.cluster[seed % 3 + 1]:stop()
      assert.is_true(scene.cluster:now() - began < 4 * SECOND)
      scene.cluster[seed % 3 + 1]:start()
      scene.cluster:settle()
      scene.cluster:cut({ 1, 2 }, { 3 })
      scene:call("decide", "yes")
      scene.cluster:heal()
      assert.equal("yes", scene:after(MINUTE))
    end
  end)

  it("spreads the reads after the loss of a node", function()
    local WAITS = 60
    local scene <close> = start()
    scene.cluster[1]:run(function()
      for i = 1, WAITS do assert(actor "doc"("d" .. i):begin("review", DAY, "decision")) end
    end)
    local bystander = scene.cluster:add()
    scene:after(SECOND)
    scene.cluster[1]:run(function() _G.read_times = {} end)
    bystander:kill()
    scene:after(MINUTE)
    local times = scene.cluster[1]:run(function() return _G.read_times end)
    assert.is_true(#times >= WAITS)
    assert.is_true(times[WAITS * 3 // 4] - times[1] >= 2, "most reads come at once")
  end)

  it("gets a signal whose notice has failed for lack of memory", function()
    local scene <close> = start()
    scene:call("begin", "review", DAY, "decision")
    scene:after(SECOND)
    scene.cluster[1]:run(function()
      local publish = core.publish
      function core.publish()
        core.publish = publish
        return nil, core.error("no_memory", "not enough memory")
      end
    end)
    scene:call("decide", "yes")
    assert.equal("yes", scene:after(5 * SECOND))
  end)
end)

describe("a wait across a deploy", function()
  local BODY = 'send(select(2, actor.wait(%d * MINUTE, "decision", %q)).code)'
  local READER = "function Job:decision() end"

  it("keeps its deadline", function()
    local task <close> = deployed_task.begin(BODY:format(10, "a"), { members = READER, reads = "decision" })
    task:deploy(5, BODY:format(60, "a"), READER)
    assert.equal("timeout@10", task:effects_at(70))
    assert.is_nil(task:complaint())
  end)

  it("suspends its task while the code asks something else", function()
    local task <close> = deployed_task.begin(BODY:format(10, "a"), { members = READER, reads = "decision" })
    task:deploy(2, BODY:format(10, "b"), READER)
    assert.matches("was a wait for decision%(a string%), and now is .*, with another argument 1", task:journal().error)
    task:deploy(4, BODY:format(10, "a"), READER)
    assert.is_nil(task:journal().error)
    assert.equal("timeout@10", task:effects_at(20))
  end)
end)

describe("phub check", function()
  after_each(folders.remove)

  local function program(ms, reader)
    return checked.program(([[
      local Doc = actor("doc", { reads = { "decision", "other" } })
      function Doc:begin() self.task = actor.task "review" end
      function Doc:decision() end
      function Doc:other() end
      function Doc:plain() end
      function Doc.tasks.review() actor.wait(%d, %q) end ]]):format(ms, reader))
  end

  it("replays a waiting task, and reports another reader", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = program(DAY, "decision") }
    cluster[1]:run(function() assert(actor "doc" "d":begin()) end)
    cluster:sleep(MINUTE)
    local backup = checked.backup(cluster)
    local report = checked.report(program(HOUR, "decision"), backup)
    assert.equal(0, report.code, report.text)
    assert.same({ {}, {}, {} }, { report.errors, report.warnings, report.unchecked })
    report = checked.report(program(DAY, "other"), backup)
    assert.equal(1, report.code)
    assert.matches("the journal has the wait for .-decision.- where the code has the wait for .-other", report.text)
    report = checked.report(program(DAY, "plain"), backup)
    assert.matches("doc:plain is no reader: add it to the option reads", report.text)
  end)
end)
