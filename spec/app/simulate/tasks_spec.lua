-- extra: follows tasks through hundreds of jumps of the clocks
-- timeout: 400
local support = require "spec.app.simulate.support"
local testing = require "phub.testing"

describe("a task at the end of a run", function()
  after_each(support.finish)
  local SLEEP = "require 'phub.process'.sleep(3600000)"
  local POLL = "while true do " .. SLEEP .. " end"
  local RULES = [[return { http = function() return { status = 503 } end, at_rest = function(world)
    if world.is_final then %s end
    return not (world.is_final and next(world.actors.box))
  end }]]

  local function app(task)
    return support.box 'if self.is_open then return nil, "open" end self.is_open = true actor.task "t"' ..
      ("function Box.tasks.t() %s end"):format(task)
  end

  it("fails no printed test while it is still advancing, but the test says what it has not checked", function()
    local script = support.script(app(POLL), RULES:format "")
    script.params = { ["box.go"] = "" }
    local stderr, output = io.stderr, io.tmpfile()
    finally(function() rawset(io, "stderr", stderr) end)
    rawset(io, "stderr", output)
    assert.has_no.errors(function() testing.replay(script) end)
    output:seek "set"
    assert.matches("^unchecked: task: [^\n]*rules.lua:1: at_rest: [^\n]*still advancing%)\n$", output:read "a")
  end)

  it("excuses nothing if it has ended, or gets no further", function()
    local request = "require 'phub.http'.request { url = 'https://bank.example', retry_for = math.huge }"
    assert.matches("error: rule", support.replay(app(SLEEP), RULES:format ""))
    assert.matches("error: rule", support.replay(app(request), RULES:format ""))
  end)

  it("is unchecked if it outlasts all jumps, and later runs do not follow it that far", function()
    local folder = support.save(app(POLL), RULES:format 'io.stderr:write "final check\\n"')
    local code, out, errors = support.simulate(folder, "--strict --runs 3")
    assert.equal(0, code, out)
    assert.matches("unchecked: task: rules.lua:1: at_rest: [^\n]*still advancing", out)
    local survey, first_run, other_runs, growth = 1, 10, 2, 2
    assert.equal(survey + first_run + other_runs + growth, select(2, errors:gsub("final check", "")))
  end)
end)
