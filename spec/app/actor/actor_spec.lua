-- Methods, refusals, timers and replays of actors, on one simulated node with a storage.
-- quick: actors
local testing = require "phub.testing"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local actor = require "phub.actor"
local actors = require "spec.app.support.actors"
local calls = require "phub.app.actor.calls"
local folders = require "spec.support.folders"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

local Wallet, Puppet = actor "wallet", actor "puppet"
local sleep = phub.process.sleep

local function act(script, options)
  actors.scripts.script = script
  return Puppet("p", options):act "script"
end

local function saved(type_name, name) return states.read(registry.get(type_name), name, 5000) end

local function start(scripts)
  local folder = folders.new()
  local cluster = testing.cluster { nodes = 1, timeout = 600000, setup = function()
    actors.scripts = scripts or {}
    actor.start { storage = folder }
  end }
  cluster[1]:run(function() assert(Wallet("ann", { timeout = 30000 }):deposit(100)) end)
  return cluster
end

local function on_node(name, fn, logged)
  it(name, function()
    local cluster <close> = start()
    cluster[1]:run(fn)
    if logged then assert.matches(logged, cluster:log(), 1, true) end
  end)
end

after_each(folders.remove)

describe("a method", function()
  on_node("returns one value, or true for none", function()
    assert.same({ true }, { act(function() end) })
    assert.same({ false }, { act(function() return false end) })
    assert.same({}, { act(function(self) return self.missing end) })
    assert.same({ 1 }, { act(function() return 1, { "no state" } end) })
    assert.same({ { reason = "data" } }, { act(function() return { reason = "data" } end) })
    assert.same({ log = {} }, Puppet "p":get())
  end)

  on_node("has its own state, name and caller, and calls helpers", function()
    act(function(self) self:note(actor.name(), actor.caller(), 3) end)
    calls.invoke(registry.get "puppet", 7, "act", table.pack "script", { caller = "ann" })
    Puppet(7.0):note(nil, 2)
    assert.same({ { "p", nil, 3, n = 3 } }, Puppet "p":get().log)
    assert.same({ { "7", "ann", 3, n = 3 }, { nil, 2, n = 2 } }, Puppet "7":get().log)
  end)

  on_node("runs once for a key", function()
    for _ = 1, 2 do assert(Wallet("ann", { key = "k" }):deposit(5)) end
    assert.equal("key_reused", select(2, Wallet("ann", { key = "k" }):deposit(6)).code)
    assert.equal(105, Wallet "ann":get())
  end)

  on_node("is rolled back after an error, also if it has read the time", function()
    Puppet "p":note()
    local _, err = act(function(self)
      self.at = os.time() + math.random(5) + Wallet "ann":get()
      error "a bug"
    end)
    assert.same({ "exit", true }, { err.code, err.rolled_back })
    assert.is_nil(act(function(self) return self:get().at end))
  end, 'puppet:p has failed in act(a string)')

  on_node("deletes its actor, but sends its casts and keeps its key", function()
    Puppet "p":note()
    for _ = 1, 2 do
      assert.equal("bye", act(function()
        actor.after(10, "note")
        Wallet("ann", { cast = true }):deposit(1)
        actor.delete()
        return "bye"
      end, { key = "k" }))
    end
    sleep(20000)
    assert.is_false(saved("puppet", "p"))
    assert.same({ { log = {} }, 101 }, { Puppet "p":get(), Wallet "ann":get() })
  end)

  on_node("leaves no actor behind if it is the first, and refuses or fails", function()
    assert.is_nil(Wallet "a":charge(1))
    assert.is_nil(Wallet "b":charge "x")
    assert.equal("no_funds", select(2, act(function() _G.assert(Wallet "c":charge(1)) end)).reason)
    assert.is_nil(Wallet("d", { key = "k" }):charge(1))
    sleep(3000)
    for _, id in ipairs { "wallet:a", "wallet:b", "wallet:c", "puppet:p" } do
      assert.is_nil(phub.child_lookup("actors", id), id)
    end
    assert.is_false(saved("wallet", "d"))
    assert.equal("no_funds", select(2, act(function() _G.assert(Wallet "d":charge(1)) end)).reason)
    assert(Wallet "d":deposit(1))
    assert.equal("no_funds", select(2, Wallet("d", { key = "k" }):charge(1)).reason)
  end)

  on_node("announces changes only, and its actor is read while it sleeps", function()
    phub.topic.subscribe(states.topic(registry.get "wallet", "ann"))
    Wallet "ann":get()
    assert(calls.ping(registry.get "wallet", "ann", 1000))
    assert.is_nil(phub.process.receive(100))
    Wallet "ann":deposit(1)
    assert.is_true(phub.process.receive(100)[3])
    sleep(20000)
    assert.equal(101, saved("wallet", "ann"):get())
    assert.is_nil(phub.get_pid("actors", "wallet:ann"))
    Wallet "ann":get()
    assert.is_true(phub.process.receive(100)[3])
  end)
end)

describe("a refusal", function()
  on_node("that is returned keeps the changes", function()
    Puppet "p":get()
    local _, err = act(function(self)
      self.tries = 1
      local _, refusal = Wallet "ann":charge(130)
      return nil, refusal.reason, refusal.details
    end)
    assert.same({ "refused", "no_funds", { missing = 30 } }, { err.code, err.reason, err.details })
    assert.equal(1, saved("puppet", "p").tries)
    _, err = act(function() return Wallet "ann":charge(130) end)
    assert.same({ "refused", "no_funds", { missing = 30 } }, { err.code, err.reason, err.details })
    _, err = act(function() return Wallet "ann":charge "x" end)
    assert.same({ "refused", "exit" }, { err.code, err.reason })
  end)

  on_node("that is raised discards changes, timers and casts", function()
    Puppet "p":get()
    sleep(20000) -- the wallet's next instance has a restored state
    local _, err = act(function(self)
      self.debited = true
      actor.after(10, "note")
      Wallet("bob", { cast = true }):deposit(1)
      Wallet "ann":charge(500)
      _G.assert(Wallet "ann":charge(130))
    end)
    sleep(1000)
    assert.same({ "refused", "no_funds", { missing = 30 } }, { err.code, err.reason, err.details })
    assert.same({ { log = {} }, 0 }, { Puppet "p":get(), Wallet "bob":get() })
  end)

  on_node("of a helper is one too when it is raised", function()
    Puppet "p":get()
    function actors.scripts.refuse(_, reason) return nil, reason, "details" end
    for _, reason in ipairs { "no", { code = 5 } } do
      local _, err = act(function(self)
        self:note()
        _G.assert(self:act("refuse", reason))
      end)
      assert.same({ "refused", reason, "details" }, { err.code, err.reason, err.details })
    end
    assert.equal("exit", select(2, act(function(self) return self:act("refuse", "no") + 1 end)).code)
    assert.same({}, Puppet "p":get().log)
  end)

  on_node("that is raised after an effect suspends the actor until a fix", function()
    local _, err = act(function()
      Wallet "ann":charge(60)
      _G.assert(Wallet "ann":charge(60))
    end)
    assert.is_true(err.suspended)
    function actors.scripts.script(self) self:note(Wallet "ann":charge(60), not Wallet "ann":charge(60)) end
    assert.same({ { true, true, n = 2 } }, Puppet "p":get().log)
    assert.equal(40, Wallet "ann":get())
  end)

  on_node("of a cast or a timer is logged, and holds nothing up", function()
    function actors.scripts.later() _G.assert(Wallet "ann":charge(600)) end
    act(function()
      Wallet("ann", { cast = true }):charge(500)
      Wallet("ann", { cast = true }):charge(1)
      actor.after(10, "act", "later")
      actor.after(20, "note")
    end)
    sleep(1000)
    assert.same({ 99, 1 }, { Wallet "ann":get(), #Puppet "p":get().log })
  end, "wallet:ann has refused charge(a number): no_funds")
end)

describe("a timer", function()
  on_node("is identified by its method and arguments, and wakes its actor", function()
    act(function()
      actor.after(10, "note", { a = 1, b = 2 })
      actor.after(60000, "note", { b = 2.0, a = 1 }, nil)
      actor.after(20, "note", "cancelled")
      actor.at(0, "note", nil, "past")
      assert.same({ true, false }, { actor.cancel("note", "cancelled"), actor.cancel "note" })
    end)
    sleep(59000)
    assert.same({ { nil, "past", n = 2 } }, saved("puppet", "p").log)
    sleep(3000)
    assert.same({ { a = 1, b = 2 }, n = 1 }, saved("puppet", "p").log[2])
  end)

  on_node("never fires before its time", function()
    function actors.scripts.due(self, time) self:note(actor.now() - time) end
    act(function()
      for i = 1, 30 do actor.at(actor.now() + i * i * 211, "act", "due", actor.now() + i * i * 211) end
    end)
    sleep(200000)
    local log = Puppet "p":get().log
    for i = 1, 30 do assert.is_true(log[i][1] >= 0 and log[i][1] < 2000, i) end
  end)

  it("has a name that gives random arguments back", function()
    local names = require "phub.app.actor.timers.timer_names"
    local SCALARS = { true, false, 0, -1, 0.1, -1e300, math.huge, -math.huge, math.mininteger, math.maxinteger,
      "", "nil", '"),{=}%41\0\n\255', "é" }
    local function value(depth)
      if depth == 0 or math.random(3) > 1 then return SCALARS[math.random(#SCALARS)] end
      local t = {}
      for _ = 1, math.random(0, 4) do t[value(0)] = value(depth - 1) end
      return t
    end
    math.randomseed(1)
    for _ = 1, 1000 do
      local message = { "m", n = math.random(4) }
      for i = 2, message.n do message[i] = value(3) end
      assert.same(message, names.decode(names.encode(message)))
    end
    assert.equal('m("a%22",nil,{"b"=0x1p-1,1=true})', names.encode { "m", 'a"', nil, { true, b = 0.5 }, n = 4 })
  end)
end)

describe("time and random numbers", function()
  it("are the same in a replay after each of several crashes", function()
    local cluster <close> = start { draw = function(self)
      for _ = 1, 3 do
        local before = actor.now()
        sleep(1000)
        local readings = { actor.now() - before, os.time(), os.date "%c", math.random(), math.random(1 << 40) }
        self:note(readings)
        Puppet "witness":note(readings)
        actor.step("wait", function() sleep(20000) end)
      end
    end }
    cluster[1]:run(function() Puppet("p", { cast = true }):act "draw" end)
    for round = 1, 3 do
      cluster[1]:run(function()
        repeat sleep(500) until #(saved("puppet", "witness") or { log = {} }).log == round
      end)
      cluster[1]:kill()
      cluster[1]:start()
    end
    cluster[1]:run(function()
      local log = assert(Puppet("p", { timeout = 60000 }):get()).log
      assert.same(Puppet "witness":get().log, log)
      assert.is_true(log[3][1][1] >= 1000 and log[3][1][2] >= log[2][1][2] + 21)
    end)
    assert.not_matches("suspended", cluster:log())
  end)

  it("are replayed for a module that has saved the functions before phub.actor was loaded", function()
    local p = os_process.lua [[
      require "phub"
      local time, date, random = os.time, os.date, math.random
      local actor = require "phub.actor"
      assert(time == os.time and date == os.date and random == math.random)
      actor("die", {}).roll = function()
        math.randomseed(1)
        return random(0)
      end
      actor.start()
      assert(actor "die"(1):roll() ~= actor "die"(1):roll())
    ]]
    finally(os_process.finish)
    assert.same({ code = 0 }, p:wait(), p.errors)
    local cluster <close> = testing.cluster { nodes = 1 }
    cluster[1]:run(function()
      local before = { os.time, os.date, math.random }
      assert.is_nil(package.loaded["phub.app.actor"])
      require "phub.actor"
      assert.same(before, { os.time, os.date, math.random })
    end)
  end)

  on_node("differ between calls, and are Lua's own in steps and outside methods", function()
    assert.not_equal(act(function() return math.random(0) end), act(function() return math.random(0) end))
    local function seeded()
      math.randomseed(5)
      return math.random(1 << 40)
    end
    assert.equal(seeded(), act(function() return actor.step("draw", seeded) end))
    assert.is_number(act(function() return phub.gen_server.step(os.time) + phub.gen_server.step(math.random) end))
    local _, message = pcall(function() math.random(2, 1) end)
    assert.matches("actor_spec.lua:%d+: bad argument #%d to 'random'", message)
    message = act(function() return select(2, pcall(function() math.random(2, 1) end)) end)
    assert.matches("actor_spec.lua:%d+: bad argument #%d to 'random'", message)
  end)

  it("come from a generator that never changes", function()
    local draw, source, seen = require "phub.app.actor.time_and_random".draw, { generator = 0 }, {}
    assert.equal(0xe220a8397b1dcdaf, draw(source, 0))
    assert.equal((0x6e789e6aa1b965f4 >> 11) / 2 ^ 53, draw(source))
    assert.equal(1 + 0x4f, draw(source, 100))
    for _ = 1, 200 do seen[draw(source, -1, 3)] = true end
    assert.same({ [-1] = true, [0] = true, true, true, true }, seen)
    assert.equal("integer", math.type(draw(source, math.mininteger, math.maxinteger)))
  end)
end)

describe("a mistake", function()
  local function check(cases, run)
    for text, fn in pairs(cases) do
      local message, line = run(fn), debug.getinfo(fn, "S").linedefined
      assert.matches("actor_spec.lua:" .. line .. ": ", message, 1, true)
      assert.matches(text, message, 1, true)
    end
  end

  it("names the line and the remedy", function()
    check({
      ["did you mean deposit?"] = function() Wallet "ann":deposi(1) end,
      ["the methods are charge, deposit"] = function() return Wallet "ann".balance end,
      ["write :deposit(...)"] = function() Wallet "ann".deposit(1) end,
      ["with a colon, as in"] = function() function Wallet.add(amount) return amount end end,
      ["only a method"] = function() Wallet "ann".balance = 1 end,
      ["call methods on an actor"] = function() return Wallet.balance end,
      ["call actor.start first"] = function() Wallet "ann":deposit(1) end,
      ["or an integer, got nil"] = function() Wallet(nil) end,
      ["or an integer, got a fraction"] = function() Wallet(1.5) end,
      ["did you mean timeout?"] = function() Wallet("ann", { timout = 1 }) end,
      ["a cast cannot have a key"] = function() Wallet("ann", { cast = true, key = "k" }) end,
      ['write actor("wallet") to refer'] = function() actor("wallet", {}) end,
      ["did you mean state?"] = function() actor("a", { stat = {} }) end,
      ["state.f"] = function() actor("a", { state = { f = print } }) end,
      ["public.add"] = function() actor("a", { public = { add = "n: int" } }) end,
      ["is a letter"] = function() actor("a:b", {}) end,
      ["both a field and a method"] = function() function Wallet.balance() end end,
      ["only inside a method"] = function() actor.after(1, "get") end,
      ["did you mean cluster_size?"] = function() actor.start { clustersize = 3 } end,
    }, function(fn) return select(2, pcall(fn)) end)
  end)

  on_node("in a method does so too", function()
    check({
      ["both a field and a method"] = function(self) self.note = 1 end,
      ["did you mean note?"] = function() actor.after(1, "nose") end,
      ["milliseconds expected"] = function() actor.at("note", 1) end,
      ["multiply by 1000"] = function() actor.at(os.time() + 3600, "note") end,
      ["keep the data in the state"] = function() actor.after(1, "note", ("x"):rep(70000)) end,
      ["a name and a function"] = function() actor.step(print) end,
      ["leave out the option key"] = function() Wallet("ann", { key = "k" }):get() end,
      ["is not declared"] = function() actor "a" end,
      ["cannot be sent"] = function() Wallet("ann", { cast = true }):deposit(print) end,
    }, function(fn) return select(2, act(fn)).reason[2] end)
  end)

  on_node("does not keep a stored field with a method's name from loading", function()
    act(function(self) rawset(self, "get", 1) end)
    sleep(20000)
    assert.equal(1, Puppet "p":get().get)
  end)
end)

describe("habits from plain servers", function()
  on_node("gen_server.refusing refuses the call of a method", function()
    local _, err = act(function() return phub.gen_server.refusing("closed", { opens = 9 }) end)
    assert.same({ "refused", "closed", { opens = 9 } }, { err.code, err.reason, err.details })
  end)

  on_node("a wrong argument of a spawn, timer or start is blamed on the method's line", function()
    local process = phub.process
    for name, mistake in pairs {
      send_after = function() process.send_after(process.self(), 100, "late") end,
      spawn = function() process.spawn(5) end,
      start_child = function() phub.start_child("actors", 5) end,
      timer = function() phub.gen_server.timer(5, "x") end,
      cancel_timer = function() phub.gen_server.cancel_timer(5) end,
    } do
      local message = act(function() return select(2, pcall(mistake)) end)
      assert.matches("actor_spec.lua:%d+: bad argument #%d to '" .. name .. "'", message)
    end
  end)
end)
