-- When the rules run, and what they see.
local Pairing = require "phub.app.testing.simulation.pairing"
local Random = require "phub.testing.random"
local Record = require "phub.app.testing.simulation.record"
local support = require "spec.app.simulate.support"

local box, go, replay = support.box, support.go, support.replay

local function call(id, method, args)
  return { "call", type = "box", name = "a", method = method, args = args, user = "ann", id = id }
end

describe("at_rest", function()
  after_each(support.finish)
  local COUNT = "self.n = (self.n or 0) + 1 "
  local NOT_TWO = "return { at_rest = function(world) return world.actors.box.a.n ~= 2 end }"

  it("sees what overlapping requests have left, before a later step repairs it", function()
    assert.equal("passes", replay(box(COUNT), NOT_TWO, { go("a", 1), go("a", 2), go("a", 3) }))
    assert.matches("error: rule", replay(box(COUNT), NOT_TWO, { go("a", 1, 0), go("a", 2), go("a", 3) }))
  end)

  it("gives a short timer the same time there as after the last step", function()
    local app = box(COUNT .. 'actor.after(5000, "reset")') .. "function Box:reset() self.n = -1 end"
    assert.equal("passes", replay(app, NOT_TWO, { go("a", 1, 0), go("a", 2), go("b", 3) }))
  end)

  it("does not delay the steps after a group", function()
    local app = box(COUNT .. 'if self.n == 3 then error "in time" end actor.after(250, "reset")') ..
      "function Box:reset() self.n = -1 end"
    local steps = { go("a", 1, 0), go("a", 2), go("a", 3) }
    assert.matches("in time", replay(app, "return { at_rest = function() end }", steps))
  end)

  it("hides no finding from a test whose steps rely on following the group at once", function()
    local app = box(COUNT .. 'if self.n == 3 then error "in time" end actor.after(5000, "reset")') ..
      "function Box:reset() self.n = -1 end"
    assert.matches("in time", replay(app, NOT_TWO, { go("a", 1, 0), go("a", 2), go("a", 3) }))
  end)

  it("sees rows, also after a group and of an actor that sleeps", function()
    local app = box('actor.rows "log":append { by = actor.caller() }', "rows = { log = {}, empty = {} }")
    local rules = [[return { at_rest = function(world)
      local rows = world.rows.box.a
      assert(rows.log[1].by == "ann" and next(rows.empty) == nil, "wrong rows")
      assert(not (%s), "seen")
    end }]]
    local steps = { go("a", 1, 0), go("a", 2), go("a", 3) }
    assert.equal("passes", replay(app, rules:format "false", steps))
    assert.matches("seen", replay(app, rules:format "#rows.log == 2", steps))
    assert.matches("seen", replay(app, rules:format "world.is_final and #rows.log == 3", steps))
  end)
end)

describe("always", function()
  after_each(support.finish)
  local APP = box("", "state = { n = 5 }, rows = { log = {} }, public = { add = 'item: { n: integer }' }") .. [[
    function Box:add(item)
      if item.n == 7 then return nil, "unlucky" end
      self.n, item.n = self.n + item.n, 0
      actor.rows "log":append(self.n)
      actor.after(1000, "tick", self.n)
      return self.n
    end
    function Box:tick(at) self.at = at end]]
  local STEPS = { call(1, "add", { item = { n = 1 } }), call(2, "add", { item = { n = 2 } }) }
  STEPS[3] = call(3, "add", { item = { n = 7 } })

  -- The rule's results, for all calls up to the first timer.
  local function seen(expression)
    return replay(APP, ([[local actor, seen = require "phub.actor", {}
      return { always = { box = function(self, name, call)
        table.insert(seen, tostring(%s))
        assert(call.method ~= "tick", table.concat(seen, " "))
      end } }]]):format(expression), STEPS):match "after box.tick: (.*)"
  end

  it("gets the call and the earlier state", function()
    assert.equal("5>6 6>8 8>8 8>8", seen "call.before.n .. '>' .. self.n")
    assert.equal("1 2 7 6", seen "call.args.at or call.args.item.n")
    assert.equal("1 2 7 6", seen "call.method == 'add' and call.args[1].n or call.args[1]")
    assert.equal("ann ann ann", seen "call.user":sub(1, 11))
    assert.equal("6 8 unlucky true", seen "call.refusal or call.result")
  end)

  it("reads rows, and cannot write them", function()
    assert.equal("6 6,8 6,8 6,8", seen "table.concat((actor.rows 'log':list()), ',')")
    assert.equal("false false false false", seen "(pcall(function() actor.rows 'log':clear() end))")
  end)
end)

describe("a pair", function()
  local function candidate(type_name, name)
    return { action = {}, step = { "call", type = type_name, name = name, method = "go" } }
  end

  it("has calls that touch a common actor", function()
    local pairing, record, random = Pairing.new(), Record.new(), Random.new(1)
    record.names = { book = { "a", "b" }, reader = { "ann" } }
    record.states["reader:ann"] = { books = { b = true } }
    local candidates = { candidate("book", "a"), candidate("reader", "ann"), candidate("book", "b") }
    assert.is_nil(pairing:choose(record, candidates, random))
    pairing:learn(candidates[2].action, "book")
    local first, second = pairing:choose(record, candidates, random)
    assert.same({ "ann", "b" }, { first.name, second.name })
    assert.is_number(first.overlap)
    first, second = pairing:choose(record, candidates, random)
    assert.same({ "b", "ann" }, { first.name, second.name })
  end)
end)
