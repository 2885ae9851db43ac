-- The option `rehearse` of phub.testing, which runs each method a second time as a replay would.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local http = require "phub.http"
local phub = require "phub"
local stage = require "spec.app.support.stage"

local Wallet, Puppet = actor "wallet", actor "puppet"
local process = phub.process

local function start(scripts, answer)
  return stage.new(scripts, { rehearse = true, http = answer or function() return {} end })
end

local function journal() Wallet "ann":deposit(1) end

after_each(folders.remove)

describe("a rehearsal", function()
  local token, count = nil, 0
  local function counted()
    count = count + 1
    return count
  end

  for name, case in pairs {
    ["a cached token"] = { function()
      token = token or http.request { url = "https://bank.test/token" }.body
      http.request { url = "https://bank.test/charges" }
    end, "rehearsal_spec.lua:%d+: .*entry 1 was the request GET .*another URL.*variable of the module" },
    ["a call that is left out"] = { function()
      if counted() == 1 then journal() end
    end, "actors.lua:%d+: .*deposit%(1%), and now is left out" },
    ["a call that is added, although its error is caught"] = { function()
      for _ = 1, counted() do pcall(journal) end
    end, "entry 2 was missing, and now is a call" },
    ["another cast"] = { function()
      journal()
      Wallet("bob", { cast = true }):deposit(counted())
    end, "deposit%(1%), and now is a cast to wallet:bob with deposit%(2%)" },
    ["a function that a step leaves in a local"] = { function(self)
      local receipt
      actor.step("charge", function() receipt = function() return "hunter2" end end)
      self.order = { receipt = receipt and receipt() }
    end, "self.order.receipt is missing.*sets the variable receipt" },
    ["a variable of the module that a step sets"] = { function()
      local before = token
      actor.step("log in", function() token = "hunter2" end)
      return before == nil
    end, "the result differs.*sets the variable token" },
    ["an address"] = { function(self)
      journal()
      token = { token }
      self.id = tostring(token)
    end, "self.id has another value.*an address" },
    ["an error"] = { function()
      journal()
      _G.assert(counted() == 1, "twice")
    end, "raises the error .*twice" },
    ["a spawn"] = { function()
      journal()
      if counted() == 2 then process.spawn(core.log, "warn", "hunter2") end
    end, "it spawns" },
  } do
    it("fails the test for " .. name .. ", and the first run commits", function()
      local s <close> = start { script = case[1] }
      local _, text = pcall(s.call, s, "p", "script")
      assert.matches('a replay of puppet:p act("script") would differ', text, 1, true)
      assert.matches(case[2], text)
      s.cluster:sleep(1000)
      assert.is_table(s:state())
      assert.equal(0, s:count "hunter2")
    end)
  end

  it("fails the test for a timer's method", function()
    local s <close> = start { set = function() actor.after(5000, "act", "fire") end, fire = function(self)
      journal()
      self.n = counted()
    end }
    s:call("p", "set")
    assert.error_matches(function() s.cluster:sleep(6000) end, "the timer act.*self.n has another value")
  end)

  it("repeats no effect and no wait of a correct method, and gets its failures", function()
    local requests, runs, steps = 0, 0, 0
    local s <close> = start({ all = function(self)
      runs = runs + 1
      self.at = { actor.now(), math.random(1 << 40), phub.gen_server.step(os.time), actor.cancel("note", "old") }
      process.sleep(10000)
      self.later = actor.now()
      Wallet("ann", { cast = true }):deposit(1)
      Wallet "ann":deposit(10)
      Wallet("ann", { cast = true }):deposit(100)
      self.failed = select(2, Wallet "bob":charge "x").code
      self.found = #Wallet.find {}
      self.stop = phub.stop_child("actors", "wallet:nobody", { awaitable = true }):await().status
      phub.stop_child("actors", "wallet:nobody")
      phub.topic.publish("news", 1)
      actor.after(500, "note", "new")
      actor.step("count", function() steps, self.steps = steps + 1, steps + 1 end)
      return select(2, http.request { url = "https://bank.test" }).code
    end, set = function() actor.after(100000, "note", "old") end, counts = function() return { runs, steps } end },
    function() requests = requests + 1 end)
    s:call("p", "set")
    s.node:run(function()
      phub.topic.subscribe "news"
      local began = process.now()
      assert.equal("noconnection", Puppet("p", { timeout = 60000 }):act "all")
      assert.is_true(process.now() - began < 15000)
      assert.same({ 1, nil }, { process.receive(1000)[3], (process.receive(200000)) })
      assert.same({ 111, { 2, 1 } }, { Wallet "ann":get(), Puppet "p":act "counts" })
    end)
    assert.same({ 1, { { "new", n = 1 } }, true }, { requests, s:state().log, s:state().at[4] })
  end)

  it("agrees with a first method that refuses, and with one that deletes its actor", function()
    local s <close> = start { refuse = function(self)
      journal()
      self.debt = 1
      return nil, "no"
    end, delete = function()
      journal()
      actor.delete()
    end }
    s:call("p", "refuse")
    assert.equal(1, s:state().debt)
    s:call("p", "delete")
    assert.is_false(s:state())
  end)

  it("compares only the fields of a state that has a version", function()
    local cluster <close> = require "phub.testing".cluster { nodes = 1, rehearse = true, setup = function()
      local Note = actor("note", { state_version = 2, migrate_state = function() end })
      function Note:set(text)
        process.sleep(100)
        self.text = text or counted()
      end
      actor.start()
    end }
    local function set(text) return cluster[1]:run(function() return actor "note"("n"):set(text) end) end
    assert.is_true(set "the same")
    assert.error_matches(set, "self.text has another value")
  end)

  it("leaves out a method that has no journal, or that spawns", function()
    local s <close> = start { plain = counted, spawn = function()
      journal()
      process.spawn(function() end)
      return counted()
    end }
    assert.same({ 1, 2, 3 }, { s:call("p", "plain"), s:call("p", "spawn"), (s:call("p", "plain")) })
  end)
end)
