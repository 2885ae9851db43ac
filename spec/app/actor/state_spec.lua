-- A method sees the state that its replay would see, and a replay loses no change.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local json = require "phub.json"
local process = require "phub.process"
local stage = require "spec.app.support.stage"
local testing = require "phub.testing"

local Wallet, Puppet = actor "wallet", actor "puppet"

local function linger() actor.step("linger", function() process.sleep(2000) end) end

after_each(folders.remove)

describe("self", function()
  it("shares no table with the module or another actor, also if the saved bytes are equal", function()
    local DEFAULTS = { theme = "light" }
    local s <close> = stage.new {
      reset = function(self) self.settings = DEFAULTS end,
      set = function(self, phone) self.settings.phone = phone end,
      get = function(self) return { self.settings, DEFAULTS } end,
    }
    for _, name in ipairs { "ann", "ann", "bob" } do s:call(name, "reset") end
    s:call("ann", "set", "555")
    assert.same({ { theme = "light" }, { theme = "light" } }, s:call("bob", "get"))
    assert.equal("555", s:state "ann".settings.phone)
  end)

  it("shares none after a migration", function()
    local folder, release = folders.new(), { version = 1 }
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local DEFAULTS = { n = 0 }
      local User = actor("user", { state_version = release.version,
        migrate_state = function(saved) saved.settings = DEFAULTS end })
      function User:add()
        if self.settings then self.settings.n = self.settings.n + 1 end
        return DEFAULTS.n
      end
      actor.start { storage = folder }
    end }
    local function add() return actor "user"(1, { timeout = 30000 }):add() end
    cluster[1]:run(add)
    cluster[1]:stop()
    release.version = 2
    cluster[1]:start()
    assert.equal(0, cluster[1]:run(add))
  end)

  it("and the arguments have the same lengths in a replay, whatever holes they have", function()
    local function lists_with_holes()
      local lists = {}
      for holes = 0, 255 do
        local list = { 1, 2, 3, 4, 5, 6, 7, 8 }
        for i = 1, 8 do list[i] = holes >> i - 1 & 1 == 0 or nil end
        lists[holes + 1] = list
      end
      return lists
    end
    local s <close> = stage.new {
      fill = function(self) self.lists = lists_with_holes() end,
      measure = function(self, given)
        local lengths = {}
        for i, list in ipairs(self.lists) do
          table.insert(list, true)
          lengths[i] = #list .. " " .. #given[i]
        end
        Puppet "witness":note(lengths)
        linger()
        self.is_done = true
      end,
    }
    s:call("p", "fill")
    s.node:run(function() Puppet("p", { cast = true }):act("measure", lists_with_holes()) end)
    s.cluster:sleep(1000)
    s:crash()
    assert.is_true(s:state().is_done)
  end)

  it("is not changed by a read, although its keys are packed in another order", function()
    local s <close> = stage.new {
      fill = function(self)
        for i = 1, 200 do self["f" .. i] = { [i * 64] = 1, [i * 128] = 2.0, a = json.null, b = json.decode "{}" } end
      end,
      refuse = function()
        for _ = 1, 3 do Puppet "p":act "read" end
        _G.assert(Wallet "ann":charge(1))
      end,
      read = function() end,
    }
    s:call("p", "fill")
    assert.equal("no_funds", select(2, s:call("q", "refuse")).reason)
  end)
end)

it("a value equals a packed one exactly if it packs to the same contents", function()
  local values = { 1, 1.0, 0.0, -0.0, 0 / 0, -1, "1", "", true, false, json.null, {}, json.object {}, { 1 }, { 1.0 },
    { 1, 2 }, { [2] = 1 }, { a = false }, { a = false, b = 1 }, { b = false }, { a = { {} } },
    { a = { json.object {} } }, json.decode '{"a": false}', process.self(),
    core.error("timeout", "a"), core.error("timeout", "b") }
  for i, a in ipairs(values) do
    for j, b in ipairs(values) do assert.equal(i == j, core.equals_packed(a, core.once_pack(b, "b")), i .. " " .. j) end
    assert.is_false(core.equals_packed(nil, core.once_pack(a, "a")))
  end
  assert.is_false(core.equals_packed({ a = print }, core.once_pack({ a = 1 }, "a")))
end)

describe("a step that changes self", function()
  it("has its fields assigned in a replay, and does not run again", function()
    local s <close> = stage.new { pay = function(self)
      self.old, self.kept, self.temporary = 1, 1, print
      actor.step("charge", function(key)
        core.log("warn", "charged")
        self.receipt, self.old, self[7] = key, nil, false
        table.insert(self.log, "paid")
      end)
      self.temporary = nil
      pcall(actor.step, "fail", function() self.tries = (self.tries or 0) + 1 error "failed" end)
      Puppet "witness":note(self)
      linger()
    end }
    s:call("q", "pay")
    s:begin "pay"
    s:crash()
    local state = s:state()
    assert.same({ receipt = assert(state.receipt), kept = 1, tries = 1, [7] = false, log = { "paid" } }, state)
    assert.same(s:state "witness".log[2][1], state)
    assert.equal(2, s:count "charged")
  end)
end)

describe("the first method of an actor", function()
  local function refuse_after(script)
    local s <close> = stage.new { caller = function()
      Puppet "new":act "callee"
      _G.assert(Wallet "ann":charge(1))
    end, callee = script }
    local _, err = s:call("p", "caller")
    return err.suspended and "suspended" or err.reason
  end

  it("is no effect for its caller if it leaves the default state, or nothing", function()
    assert.equal("no_funds", refuse_after(function(self) return #self.log end))
    assert.equal("no_funds", refuse_after(function() return nil, "no" end))
  end)

  it("is an effect if it does more", function()
    assert.equal("suspended", refuse_after(function(self) self.n = 0 end))
    assert.equal("suspended", refuse_after(function() actor.after(1000, "get") end))
    assert.equal("suspended", refuse_after(function()
      actor.after(1000, "get")
      return nil, "no"
    end))
    assert.equal("suspended", refuse_after(function() Wallet("bob", { cast = true }):deposit(1) end))
    assert.equal("suspended", refuse_after(function() Wallet "bob":deposit(1) end))
  end)

  local EFFECTS = {
    call = function() Wallet "ann":deposit(1) end,
    cast = function() Wallet("ann", { cast = true }):deposit(1) end,
    step = function() actor.step("charge", function() end) end,
  }
  for name, effect in pairs(EFFECTS) do
    it("keeps its state and timers if it refuses after a " .. name, function()
      local s <close> = stage.new { buy = function(self)
        effect()
        self.debt = 1
        actor.after(5000, "note", "refund")
        return nil, "sold_out"
      end }
      assert.equal("sold_out", select(2, s:call("p", "buy")).reason)
      s:crash()
      assert.same({ debt = 1, log = { { "refund", n = 1 } } }, s:state())
    end)
  end

  it("keeps the changes of a refusal without an effect, and leaves nothing if there are none", function()
    local s <close> = stage.new { refuse = function(self, tries, ms)
      self.tries = tries
      if ms then actor.after(ms, "note", "later") end
      Wallet "ann":get()
      return nil, "no"
    end }
    s:call("p", "refuse")
    s:call(1, "refuse", 1)
    s:call(2, "refuse", nil, 5000)
    s:crash()
    assert.same({ false, { tries = 1, log = {} }, { log = { { "later", n = 1 } } } },
      { s:state(), s:state(1), s:state(2) })
  end)
end)
