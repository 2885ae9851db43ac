-- A pass hides nothing, and a correct application is not blamed.
local fit = require "phub.app.testing.simulation.fit"
local Run = require "phub.app.testing.simulation.run"
local scripts = require "phub.app.testing.simulation.scripts"
local support = require "spec.app.simulate.support"
local testing = require "phub.testing"

local box, go, replay = support.box, support.go, support.replay

describe("time that passes", function()
  after_each(support.finish)
  local DAY = 86400000
  local LOAN = 'if self.is_due then error "overdue" end actor.after(30 * 86400000, "due")'
  local DUE = "function Box:due() self.is_due = true end"

  for name, options in pairs { ["falls asleep"] = "", ["stays awake"] = "sleep_after = 1e12" } do
    it("fires the timer of an actor that " .. name, function()
      local app = box(LOAN, options) .. DUE
      assert.equal("passes", replay(app, nil, { go("a", 1), { "wait", ms = 29 * DAY }, go("a", 2) }))
      assert.matches("overdue", replay(app, nil, { go("a", 1), { "wait", ms = 31 * DAY }, go("a", 2) }))
    end)

    it("reaches a timer that is years away, of an actor that " .. name, function()
      local app = box('actor.after(730 * 86400000, "due")', options) .. "function Box:due() error 'expired' end"
      assert.matches("expired", replay(app))
      assert.matches("expired", replay(app:gsub("730", "30 * 365"), nil))
      app = box(LOAN:gsub("30", "730"), options) .. DUE
      assert.matches("overdue", replay(app, nil, { go("a", 1), { "wait", ms = 731 * DAY }, go("a", 2) }))
    end)

    it("ends a long chain of an actor that " .. name .. " before the final rule", function()
      local app = box('self.n = (self.n or 0) + 1 if self.n < 48 then actor.after(30 * 86400000, "go") end', options)
      local rules = "return { at_rest = function(world) return not world.is_final or world.actors.box.a.n == %d end }"
      assert.equal("passes", replay(app, rules:format(48)))
      assert.matches("error: rule: [^(]*$", replay(app, rules:format(49)))
    end)
  end

  it("reaches the deadline of a task's wait, and does not count an endless wait as running", function()
    local app = box('self.is_open = true actor.task "review"', 'reads = { "decision" }') .. [[
      function Box:decision() return self.value end
      function Box:expire() self.has_expired = true end
      function Box.tasks.review(owner) if not actor.wait(%s, "decision") then assert(owner:expire()) end end ]]
    local rules = "return { at_rest = function(w) return not w.is_final or w.actors.box.a.has_expired == true end }"
    assert.equal("passes", replay(app:gsub("%%s", "730 * 86400000"), rules))
    assert.matches("error: rule: [^(]*$", replay(app:gsub("%%s", "math.huge"), rules))
  end)

  it("includes the end of a run in the step `rest`", function()
    local app = box(LOAN) .. DUE
    assert.matches("overdue", replay(app, nil, { go("a", 1), { "rest" }, go("a", 2) }))
  end)
end)

describe("an error is only a warning", function()
  after_each(support.finish)
  local APP = box("", 'public = { go = "", set = "page: { n: integer }, to: string?" }') ..
    "function Box:set(page) self.n = page.n end function Box:go() error 'x' end"

  local function set(id, n, to)
    return { "call", type = "box", name = "a", method = "set", args = { page = { n = n }, to = to }, id = id }
  end

  it("after an edge value", function()
    assert.matches("warning: raised", replay(APP, nil, { set(1, 0), go("a", 2) }))
    assert.matches("error: raised", replay(APP, nil, { go("a", 1), set(2, 0) }))
  end)

  it("if the rules have not given that value", function()
    for _, rules in ipairs { "values = { n = { 0 } }", "values = { page = { { n = 0 } } }" } do
      assert.matches("error: raised", replay(APP, "return { " .. rules .. " }", { set(1, 0), go("a", 2) }))
    end
    assert.matches("error: raised", replay(APP, "return { users = { 'Ann' } }", { set(1, 1, "Ann"), go("a", 2) }))
  end)
end)

describe("a printed test", function()
  after_each(support.finish)

  local function replay_with(signature, reply)
    local script = support.script(box("return " .. reply, ("public = { go = '', take = %s }"):format(signature)) ..
      "function Box:take() end")
    local args = { item = { code = { reply_of = 1, path = ".codes.1" } } }
    script.steps[2] = { "call", type = "box", name = "a", method = "take", args = args, id = 2 }
    script.params = { ["box.go"] = "", ["box.take"] = "item item.code" }
    return select(2, pcall(testing.replay, script)) or "passes"
  end

  local SIGNATURE, REPLY = "'item: { code: string }'", "{ codes = { 'abcdef' } }"

  it("passes after a correction", function()
    assert.equal("passes", replay_with(SIGNATURE, REPLY))
    assert.equal("passes", replay_with("'item: { code: integer }'", REPLY))
    assert.equal("passes", replay_with("'item: { code: string }, note: string?'", REPLY))
    assert.equal("passes", replay_with(SIGNATURE, "{ codes = {} }"))
    assert.equal("passes", replay_with(SIGNATURE, "nil, 'refused'"))
  end)

  it("fails if its steps no longer fit", function()
    assert.matches("step 2 .*'item item.code n'", replay_with("'item: { code: string }, n: integer'", REPLY))
    assert.matches("step 2 no longer fits", replay_with("'item: { id: string }'", REPLY))
    assert.matches("box.take cannot be called", replay_with("nil", REPLY))
    assert.matches("id 1 has no '.codes.1'", replay_with(SIGNATURE, "{ ids = { 'abcdef' } }"))
  end)

  describe("without an `http` rule", function()
    local REQUEST = 'local answer = require "phub.http".request { url = "https://bank.example" }.body '

    -- Prints a test for the first application, and plays it with the second.
    local function replay_changed(first, second, steps)
      local script = support.script(first, nil, steps)
      fit.record(Run.play(script))
      script.app = support.script(second).app
      local spec = scripts.spec_of(script, "title")
      return select(2, pcall(assert(load(spec, "spec", "t", { testing = testing, it = function(_, fn) fn() end }))))
        or "passes"
    end

    it("fails if an invented answer excuses its mistake", function()
      assert.matches("mistake .*give `http`", replay_changed(box "error 'mistake'", box(REQUEST .. "error 'mistake'")))
    end)

    it("fails if an earlier step has gained a request", function()
      local PAY = "if self.is_paid then error 'mistake' end %s self.is_paid = answer ~= '{}'"
      assert.matches("step 1 no longer fits.*give `http`",
        replay_changed(box(PAY:format ""), box(PAY:format(REQUEST)), { go("a", 1), go("a", 2) }))
    end)

    it("passes after a correction", function()
      assert.equal("passes", replay_changed(box("error 'mistake' " .. REQUEST), box(REQUEST)))
      assert.equal("passes", replay_changed(box(REQUEST), box(REQUEST), { go("a", 1), go("a", 2) }))
    end)
  end)

  it("fails if its user is denied and has left the rules", function()
    local function replay_as(users)
      local app = box("error 'mistake'", "allow = function(user) return user.staff == true end")
      local script = support.script(app, ("return { users = { %s } }"):format(users))
      script.params = { ["box.go"] = "" }
      return select(2, pcall(testing.replay, script)) or "passes"
    end
    assert.matches("mistake", replay_as "{ sub = 'ann', staff = true }")
    assert.matches("step 1 .* because ann is not among the `users`", replay_as "{ sub = 'sam', staff = true }")
    assert.equal("passes", replay_as "'ann'")
  end)
end)
