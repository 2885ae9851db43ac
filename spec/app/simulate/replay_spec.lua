-- Each kind of finding, with given steps.
local Run = require "phub.app.testing.simulation.run"
local scripts = require "phub.app.testing.simulation.scripts"
local support = require "spec.app.simulate.support"

local box, go, replay = support.box, support.go, support.replay
local REQUEST = 'require "phub.http".request { url = "https://bank.example", json = {} }'

describe("testing.replay", function()
  after_each(support.finish)

  for _, case in ipairs {
    { "passes", box 'return nil, "no"' },
    { "error: raised: app.lua:3: box.go: table", box "\nerror(tostring {}, 0)" },
    { "error: suspended: app.lua:3", box 'actor.after(30 * 86400000, "due")' .. "function Box:due() error 'x' end" },
    { "error: suspended: app.lua:3",
      box 'actor.task "t"' .. "function Box.tasks.t() require 'phub.process'.sleep(86400000) error 'x' end" },
    { "error: cast: app.lua:3", box 'Box("b", { cast = true }):take()' .. "function Box:take() error 'x' end" },
    { "warning: dropped: app.lua:3", box 'Box("b", { cast = true }):no()' .. "function Box:no() return nil, 1 end" },
    { "error: replay: app.lua:2", box 'Box("b"):take() N = (N or 0) + 1 self.n = N' .. "function Box:take() end" },
    { "error: type: app.lua:2", box("return 'x'", 'public = { go = "-> integer" }') },
    { "error: view: app.lua:1", box("self.n = 0", "view = function(self) return 1 / self.n end") },
    { "error: view: app.lua:1", box("", "allow = function(user) return user.roles.admin end") },
    { "error: raised: app.lua:2: box.go: the result cannot be written as JSON", box "return 0 / 0" },
    { "error: view: app.lua:2", box 'actor.step("s", function() end) return 0 / 0' },
    { "error: unanswered: app.lua:2", box "while true do require 'phub.process'.sleep(1000) end" },
    { "warning: logged: app.lua:2",
      box 'actor.step("s", function() require "phub.http".request { url = "http://a.test", cancellable = true } end)' },
    { "error: rule: rules.lua:1: after box.go", box "self.n = 1",
      "return { always = { box = function(self) return self.n == 0 end } }" },
    { "error: rule: rules.lua:2: at_rest: ann1", box "self.n = 1", [[return { at_rest = function(world)
      assert(not world.is_final, world.calls[1].user .. world.actors.box.a.n) end }]] },
  } do
    it("reports " .. case[1], function() assert.matches(case[1], replay(case[2], case[3]), 1, true) end)
  end

  it("finds a cycle through actor.all whose error is ignored, if the calls overlap", function()
    local app = box 'actor.all { { Box(actor.name() == "a" and "b" or "a"), "take" }, { Box "c", "take" } }' ..
      "function Box:take() end"
    assert.equal("passes", replay(app, nil, { go("a", 1), go("b", 2) }))
    assert.matches("error: circular: app.lua:2", replay(app, nil, { go("a", 1, 0), go("b", 2) }))
  end)

  it("runs a watched reader after each change", function()
    local options = 'state = { n = 1 }, reads = { "mean" }, public = { go = "", mean = "of: name, sum: integer" }'
    local watch = { "watch", type = "box", name = "a", method = "mean", args = { of = "a b", sum = 1 }, user = "ann",
      id = 1, ms = 10000 }
    for operator, kind in pairs { ["/"] = "view", ["//"] = "raised" } do
      local app = box("self.n = 0", options) .. ("function Box:mean(_, sum) return sum %s self.n end"):format(operator)
      assert.equal("passes", replay(app, nil, { watch }))
      assert.matches(kind .. ": app.lua:3", replay(app, nil, { watch, go("a", 2) }))
    end
  end)

  it("blames the application only for real answers of a service", function()
    local app = box("return require 'phub.json'.decode(" .. REQUEST .. ".body).id + 1")
    assert.equal("passes", replay(app))
    assert.matches("suspended", replay(app, "return { http = function() return { json = { no = 1 } } end }"))
    assert.matches("suspended", replay(box("assert(" .. REQUEST .. ".status == 0)"),
      "return { http = function() return {} end }", { { "service", fault = "503" }, go("a", 1) }))
  end)

  it("follows chains of timers and of sleeps to their end", function()
    local rules = "return { at_rest = function(world) return not world.is_final or world.actors.box.a.n == 12 end }"
    local timers = 'self.n = (self.n or 0) + 1 if self.n < 12 then actor.after(90 * 86400000, "go") else %s end'
    assert.equal("passes", replay(box(timers:format ""), rules))
    assert.matches("the last", replay(box(timers:format "error 'the last'")))
    assert.equal("passes", replay(box 'self.n = 0 actor.task "t"' .. [[
      function Box:set(n) self.n = n end
      function Box.tasks.t(box) for _ = 1, 12 do require "phub.process".sleep(3600000) end box:set(12) end]], rules))
  end)

  it("performs a request whose reply is lost", function()
    local rules = "return { http = function() return {} end, at_rest = function(w) return #w.requests < 2 end }"
    local app = box(("local _ = %s or %s"):format(REQUEST, REQUEST))
    assert.equal("passes", replay(app, rules, { { "service", fault = "unreachable" }, go("a", 1) }))
    assert.matches("error: rule", replay(app, rules, { { "service", fault = "reply lost" }, go("a", 1) }))
  end)

  it("does not blame the application for a refused effect that it rewords", function()
    assert.equal("passes", replay(box 'assert(pcall(os.tmpname), "no file")'))
    assert.equal("passes", replay(box 'actor.task "t"' .. 'function Box.tasks.t() assert(pcall(os.tmpname), "no") end'))
  end)

  it("refuses steps that it cannot perform", function()
    assert.matches("step 1: an unknown kind", replay(box "", nil, { { "cal" } }))
    assert.matches("step 1: ms is missing", replay(box "", nil, { { "wait" } }))
    assert.matches("box has no view", replay(box "", nil, { { "view", type = "box", name = "a", id = 1 } }))
  end)

  it("gets the values that were printed", function()
    local value = { 0.1, 1 / 3, 1e308, math.mininteger, "a\n\"b", "x" .. ("é"):rep(150), ("ab"):rep(40), false,
      { ["end"] = 1, ["a b"] = {}, [5] = 2 } }
    assert.same(value, load("return " .. scripts.source_of(value))())
  end)
end)

describe("a run", function()
  after_each(support.finish)
  local LOOP, SMALL_BOUND = "while true do end", 3000000

  for name, case in pairs {
    ["a method"] = { 2, box(LOOP) },
    ["the file"] = { 3, box "" .. LOOP },
    ["pcall"] = { 3, box("while true do pcall(function()\n" .. LOOP .. " end) end") },
    ["coroutines"] = { 2, box "for _ in coroutine.wrap(function() while true do coroutine.yield(1) end end) do end" },
    ["a comparison"] = { 2, box("while true do pcall(table.sort, { 1, 2 }, function() " .. LOOP .. " end) end") },
    ["a view"] = { 1, box("self.n = 1", "view = function() " .. LOOP .. " end") },
    ["allow"] = { 1, box("", "allow = function() " .. LOOP .. " end") },
    ["a task"] = { 3, box 'actor.task "t"' .. "function Box.tasks.t() " .. LOOP .. " end" },
    ["tail calls"] = { 2, box "local function f() return f() end f()" },
    ["casts"] = { 2, box 'Box(actor.name() == "a" and "b" or "a", { cast = true }):go()' },
    ["timers"] = { 2, box 'self.n = 1 actor.after(0, "go")' },
    ["concatenations"] = { 2, box 'local s = "" while true do s = s .. "x" end' },
  } do
    it("ends a loop in " .. name, function()
      local problems = Run.play(support.script(case[2]), SMALL_BOUND).problems
      assert.same({ 1, "endless" }, { #problems, problems[1].kind })
      assert.matches("app.lua:" .. case[1] .. ": a loop", problems[1].text)
    end)
  end

  for name, body in pairs {
    huge = 'pcall(string.rep, "x", 1 << 30)',
    growing = 'local s, t = ("x"):rep(600000), {} while true do t[#t + 1] = s .. #t end',
  } do
    it(("ends a %s allocation"):format(name), function()
      assert.matches("error: endless: app.lua:3: the application needs over", replay(box("\n" .. body)))
    end)
  end

  it("bears garbage, frequent timers, and long methods in a row", function()
    assert.equal("passes", replay(box 'local s = ("x"):rep(600000) for i = 1, 400 do local _ = s .. i end'))
    assert.equal("passes", replay(box 'self.n = 1 actor.every(50, "tick")' .. "function Box:tick() end"))
    local steps = { go("a", 1, 0), go("a", 2, 0), go("a", 3, 0), go("a", 4, 0), go("a", 5) }
    assert.same({}, Run.play(support.script(box "for _ = 1, 1e6 do end", nil, steps), SMALL_BOUND).problems)
  end)
end)
