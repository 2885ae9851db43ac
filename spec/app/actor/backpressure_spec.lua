-- Full outboxes (doc/dev/once_protocol.md), on simulated nodes whose outboxes have a share of ten casts.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local once = require "spec.support.once"
local operated = require "spec.support.operated"
local rule = require "spec.app.support.rule"(it, assert)
local testing = require "phub.testing"
local phub = require "phub"

local SHARE = 10

-- An actor whose name begins with "stuck" handles no `add` or `travel` until IS_OPEN is set.
local APP = ([[
require "phub.app.once.delivery.backlog".share.casts = %d
local Box = actor("box", { state = { n = 0, ticks = 0, arrived = {} }, reads = { "get" },
  public = { send = "to: string, count: integer" }, allow = function() return true end })
function Box:get() return self end
local function await_opening()
  while actor.name():find "^stuck" and not IS_OPEN do process.sleep(100) end
end
function Box:add() await_opening() self.n = self.n + 1 end
function Box:send(to, count, method, ...)
  for _ = 1, count do Box(to, { cast = true })[method or "add"](Box(to, { cast = true }), ...) end
  self.n = self.n + 1
end
function Box:rethrow(to) error(tostring(select(2, pcall(self.send, self, to, 1)))) end
function Box:charge(to) actor.step("charge", function() return true end) self:send(to, 1) end
function Box:ask(via, ...) assert(Box(via):send(...)) end
function Box:spread(count) for i = 1, count do Box("stuck" .. i %% 10, { cast = true }):add() end end
function Box:tick(to, last)
  self.ticks = self.ticks + 1
  self:send(to, 1)
  if self.ticks == last then actor.cancel("tick", to, last) end
end
function Box:repeat_ticks(...) actor.every(20, "tick", ...) end
function Box:chain(to, left)
  self:send(to, 1)
  if left > 1 then actor.after(20, "chain", to, left - 1) end
end
function Box:relay(to, left) actor.after(10, "prepare", to, left) end
function Box:prepare(to, left) actor.after(10, "dispatch", to, left) end
function Box:dispatch(to, left)
  self:send(to, 1)
  if left > 1 then actor.after(0, "relay", to, left - 1) end
end
function Box:plan(to, count) self:send(to, count) actor.after(100, "open_auction", to) end
function Box:open_auction(to) self:send(to, 1) actor.after(1000, "close_auction") end
function Box:close_auction() self.is_closed = true end
function Box:await_sibling(other) assert(Box(other):get().n >= 25, "too early") self.n = self.n + 1 end

-- Each hop of a route is { how, to, copies }.
function Box:travel(id, route, position)
  await_opening()
  local hop = route[position]
  if not hop then
    self.arrived[id] = (self.arrived[id] or 0) + 1
    return
  end
  local how, to, copies = table.unpack(hop)
  if how == "step" then actor.step("work", function() return true end) end
  if how == "timer" then
    self.ticks = self.ticks + 1
    return actor.after(5, "resume", id, route, position, self.ticks)
  end
  if how == "call" then return assert(Box(to):travel(id, route, position + 1)) end
  for _ = 1, copies do Box(to, { cast = true }):travel(id, route, position + 1) end
end
function Box:resume(id, route, position) self:travel(id, route, position + 1) end
]]):format(SHARE)

local Scene = {}
Scene.__index = Scene

function Scene:__close() self.cluster:close() end

local function start(nodes)
  local broken = once.breakage and once.broken_source(once.breakage)
  local cluster = testing.cluster { nodes = nodes or 1, delays = { network = 1, sync = 2 }, timeout = 3600000,
    actors = checked.program(APP), setup = function() once.preload(broken) end }
  return setmetatable({ cluster = cluster }, Scene)
end

-- The error's code, or "ok".
function Scene:call(name, options, method, ...)
  return self.cluster[1]:run(function(...)
    local box = actor "box"(name, options)
    local _, err = box[method](box, ...)
    return err and err.code or "ok"
  end, ...)
end

function Scene:state(name) return self.cluster[1]:run(function() return (actor "box"(name):get()) end) end

function Scene:sleep(ms) self.cluster:sleep(ms) end

function Scene:open()
  for _, node in ipairs(self.cluster) do node:run(function() _G.IS_OPEN = true end) end
end

function Scene:outbox(name)
  local count = 0
  for _, node in ipairs(self.cluster) do
    count = count + node:run(function()
      local pid = phub.get_pid("actors", "box:" .. name)
      local status = pid and pid.node == phub.node.self() and require "phub.app.once".status(pid)
      return status and status.outbox or 0
    end)
  end
  return count
end

function Scene:check_nothing_has_failed()
  assert.is_nil(self.cluster:log():match "[^\n]*is suspended[^\n]*")
  assert.is_nil(self.cluster:log():match "[^\n]*has failed[^\n]*")
  assert.is_nil(self.cluster:log():match "[^\n]*sends it again[^\n]*")
end

after_each(folders.remove)

describe("a full outbox", function()
  rule("23: refuses a new call to that target, and stores no key", {
    ["no refusal"] = { "effects.intercept", " or backpressure.refusal(self, run, outgoing))", ")" },
    ["a stored key"] = { "failure", " and err == run.outbox_refusal then", " and false then" },
  }, function()
    local scene <close> = start()
    local function post()
      return scene.cluster[1]:request { path = "/box/a/send", user = "ann", json = { to = "stuck", count = 1 },
        headers = { ["Idempotency-Key"] = "k" } }.status
    end
    assert.equal("ok", scene:call("a", nil, "send", "stuck", SHARE))
    assert.equal("busy", scene:call("a", nil, "send", "stuck", 1))
    assert.equal("busy", scene:call("a", { key = "text" }, "rethrow", "stuck"))
    assert.equal(503, post())
    assert.equal("ok", scene:call("a", nil, "send", "other", 1))
    scene:open()
    scene:sleep(1000)
    assert.same({ 200, 200 }, { post(), post() })
    assert.same({ SHARE + 1, 1, 3 }, { scene:state "stuck".n, scene:state "other".n, scene:state "a".n })
    scene:check_nothing_has_failed()
  end)

  it("serves other targets after one burst to a stuck one, however large", function()
    local scene <close> = start()
    assert.equal("ok", scene:call("a", nil, "send", "stuck", 4 * SHARE))
    assert.equal("ok", scene:call("a", nil, "send", "other", 1))
    assert.equal("ok", scene:call("b", nil, "ask", "relay", "stuck", 4 * SHARE))
    assert.equal("ok", scene:call("b", nil, "ask", "relay", "other", 1))
  end)

  it("refuses every new cast once the queues together hold five shares", function()
    local scene <close> = start()
    scene:call("a", nil, "spread", 5 * SHARE - 1)
    assert.equal("ok", scene:call("a", nil, "send", "stuck", 1))
    assert.equal("busy", scene:call("a", nil, "send", "other", 1))
    assert.same({ "ok", "busy" }, { scene:call("a", nil, "charge", "stuck"), scene:call("a", nil, "charge", "stuck") })
    assert.equal("ok", scene:call("a", nil, "add"))
  end)

  rule("23: completes a call that has had an effect, and then refuses that method", {
    ["a refusal after an effect"] = { "delivery.backpressure", " or journal.has_effect(self) then", " then" },
    ["no early refusal"] = { "delivery.backpressure", "return pause and busy(self, pause.queue)", "" },
  }, function()
    local scene <close> = start()
    local counts = { ok = 0, busy = 0 }
    for i = 1, 4 * SHARE do
      local code = scene:call("a", { key = i % 2 == 0 and "k" .. i or nil }, "charge", "stuck")
      counts[code] = (counts[code] or 0) + 1
    end
    assert.same({ ok = 2 * SHARE + 1, busy = 2 * SHARE - 1 }, counts)
    scene:open()
    scene:sleep(1000)
    assert.equal("ok", scene:call("a", { key = "k" .. 4 * SHARE }, "charge", "stuck"))
  end)

  rule("23: passes the pressure back to the first sender, and leaves the relay free", {
    ["no pauses"] = { "commit", "backpressure.note_casts(self, run)", "" },
  }, function()
    local scene <close> = start(3)
    local accepted = 0
    while accepted < 10 * SHARE and scene:call("a", nil, "send", "relay", 1, "send", "stuck", 1) == "ok" do
      accepted = accepted + 1
      scene:sleep(50)
    end
    assert.same({ 3 * SHARE + 1, 2 * SHARE + 1 }, { accepted, scene:outbox "relay" })
    assert.equal("ok", scene:call("b", nil, "ask", "relay", "other", 1))
    scene:open()
    scene:sleep(5000)
    assert.same({ accepted, 1 }, { scene:state "stuck".n, scene:state "other".n })
    scene:check_nothing_has_failed()
  end)

  it("makes an actor's call wait instead of failing", function()
    local scene <close> = start()
    assert.equal("ok", scene:call("a", nil, "ask", "relay", "stuck", 2 * SHARE - 1))
    assert.equal("ok", scene:call("a", nil, "ask", "relay", "stuck", 1))
    assert.equal("ok", scene:call("a", nil, "ask", "relay", "stuck", 1))
    assert.equal("timeout", scene:call("a", nil, "ask", "relay", "stuck", 1))
    scene:open()
    scene:sleep(5000)
    assert.equal(2 * SHARE + 2, scene:state "stuck".n)
    scene:check_nothing_has_failed()
  end)

  for _, method in ipairs { "repeat_ticks", "chain", "relay" } do
    it("postpones the timers of " .. method .. ", and loses none", function()
      local scene <close> = start()
      scene:call("a", nil, method, "stuck", 5 * SHARE)
      scene:sleep(30000)
      assert.equal(2 * SHARE + 1, scene:outbox "a")
      assert.equal("ok", scene:call("a", nil, "send", "other", 1))
      scene:open()
      scene:sleep(5000)
      assert.equal(5 * SHARE, scene:state "stuck".n)
      scene:check_nothing_has_failed()
    end)
  end

  it("delays no timer whose method casts nothing, although a paused one has set it", function()
    local scene <close> = start()
    scene:call("a", nil, "plan", "stuck", 3 * SHARE)
    scene:sleep(1500)
    assert.equal(3 * SHARE + 1, scene:outbox "a")
    assert.is_true(scene:state "a".is_closed)
  end)

  rule("23: lets accepted work through where waiting would close a cycle", {
    ["no search"] = { "delivery.backpressure", "deadlock.is_queue_in_cycle(self, pause.queue)", "false" },
  }, function()
    for _, hops in ipairs { { "a" }, { "b", "c", "a" }, { "b", "call c", "a" } } do
      local scene <close> = start(3)
      local route = { { "cast", "a", 10 * SHARE } }
      for _ = 1, 2 do
        for _, hop in ipairs(hops) do table.insert(route, { hop:match "^call" or "cast", hop:sub(-1), 1 }) end
      end
      route[2][3] = 2
      scene:call("a", nil, "travel", "job", route, 1)
      scene:sleep(40000)
      assert.equal(20 * SHARE, scene:state "a".arrived.job)
      scene:check_nothing_has_failed()
    end
  end)

  rule("23: ends a pause on which the queue depends in a way that phub cannot see", {
    ["endless pauses"] = { "delivery.backpressure", "local PAUSE_MS = 60000", "local PAUSE_MS = math.huge" },
  }, function()
    local scene <close> = start()
    scene:call("a", nil, "send", "relay", 25, "send", "picky", 1, "await_sibling", "relay")
    scene:sleep(400000)
    assert.equal(25, scene:state "picky".n)
  end)

  it("is a problem from half of its limit on, and phub why names the longest queues", function()
    local scene <close> = start()
    local node = scene.cluster[1]
    local function kinds()
      local problems = operated.problems(node)
      local long, full = problems.long_outbox, problems.full_outbox
      return { long and long.child, full and full.child }
    end
    scene:call("a", nil, "send", "stuck1", SHARE // 2 - 1)
    scene:call("a", nil, "send", "stuck2", 2)
    assert.same({}, kinds())
    scene:call("a", nil, "send", "stuck1", 1)
    assert.same({ "box:a" }, kinds())
    scene:call("a", nil, "send", "stuck1", SHARE // 2)
    assert.same({ nil, "box:a" }, kinds())
    assert.is_true(operated.problems(node).full_outbox.allows_stop)
    assert.matches("has 12 in its outbox (10 to box:stuck1, 2 to box:stuck2)", node:run(function()
      return require "phub.inspect.why".text(require "phub.inspect.answers".why("box:a", "actors")[1])
    end), 1, true)
    scene:open()
    scene:sleep(1000)
    assert.same({}, kinds())
  end)
end)

describe("generated work", function()
  local NAMES = { "a", "b", "c", "stuck" }

  -- Calls lead only to later names, so they form no cycle of their own.
  local function draw_route(from)
    local route, copies = {}, 1
    for position = 1, math.random(2, 6) do
      local how, to = ({ "cast", "cast", "cast", "step", "call", "timer" })[math.random(6)], math.random(#NAMES)
      if how == "call" and to <= from then how = "cast" end
      if how == "timer" then to = from end
      local may_multiply = copies == 1 and (how == "cast" or how == "step")
      route[position] = { how, NAMES[to], may_multiply and math.random(4 * SHARE) or 1 }
      copies = copies * route[position][3]
      from = to
    end
    return route, NAMES[from], copies
  end

  it("is refused as a whole or completes once, through stuck targets, cycles and crashes", function()
    testing.seeds(os.getenv "PHUB_SPEC_FULL" and 60 or 6, function(seed)
      math.randomseed(seed)
      local scene <close> = start(3)
      local jobs = {}
      for id = 1, 12 do
        local from = math.random(3)
        local route, last, copies = draw_route(from)
        local function submit() return scene:call(NAMES[from], { key = "k" .. id }, "travel", id, route, 1) end
        jobs[id] = { submit = submit, last = last, copies = copies, code = submit() }
        if math.random(4) == 1 then
          scene.cluster[1]:run(function(name)
            local pid = phub.get_pid("actors", "box:" .. name)
            if pid then phub.process.kill(pid, "kill") end
          end, NAMES[math.random(#NAMES)])
          scene:sleep(2000)
        end
      end
      scene:open()
      scene:sleep(50000) -- less than a pause lasts
      for _, name in ipairs(NAMES) do assert.equal(0, scene:outbox(name)) end
      for id, job in ipairs(jobs) do
        if job.code == "busy" then assert.is_nil(scene:state(job.last).arrived[id]) end
        if job.code ~= "ok" then
          assert.equal("ok", job.submit())
          scene:sleep(30000)
        end
        assert.equal(job.copies, scene:state(job.last).arrived[id])
      end
      scene:check_nothing_has_failed()
    end)
  end)
end)
