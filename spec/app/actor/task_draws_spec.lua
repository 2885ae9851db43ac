-- extra: hundreds of simulated deploys
-- Random numbers across restarts and deploys. task_edits_spec.lua generates more such edits.
local begin = require "spec.app.support.deployed_task".begin
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"

local DRAW = "\nlocal v = math.random(1 << 30)\n"
local USE = '\nactor.step("mail", function() send(v) end) sleep(3 * MINUTE) send(v)'
local POLL = "\nfor _ = 1, os.getenv 'ROUNDS' do sleep(100 + math.random(50)) end\n"

local function assert_kept(task)
  assert.matches("^([^@]+)@0 %1@3$", task:effects_at(4))
end

describe("a deploy", function()
  for edit, code in pairs {
    ["adds a draw"] = { DRAW, "math.random(2)" .. DRAW },
    ["adds the first draw"] = { "local v = 7", DRAW },
    ["removes a draw"] = { "math.random(2)" .. DRAW, DRAW },
    ["changes a range"] = { DRAW, "local v = math.random(1 << 50)" },
    ["replaces a draw with one of a similar range"] = { DRAW, "math.random((1 << 30) - 1) local v = 7" },
    ["adds an equal draw and a sleep"] = { "v = math.random(1 << 30)", "sleep(math.random(1 << 30) % 9)" .. DRAW },
    ["adds a sleep and a suffix"] = { DRAW, "sleep(9)" .. DRAW .. "v = v .. math.random(9)" },
    ["adds a suffix and then a sleep"] = { DRAW, DRAW .. "v = v .. math.random(9)\nsleep(9)" },
    ["adds both on one line"] = { DRAW, DRAW .. "v = v .. math.random(9) sleep(9)" },
    ["adds both in a loop"] = { DRAW, DRAW .. "for _ = 1, 3 do v = v .. math.random(9) sleep(9) end" },
    ["removes a suffix and then a sleep"] = { DRAW .. "v = v .. math.random(9)\nsleep(9)", DRAW },
    ["removes a sleep and a suffix"] = { "sleep(9)" .. DRAW .. "v = v .. math.random(9)", DRAW },
    ["adds a suffix before a loop that polls"] = { DRAW .. POLL, DRAW .. "v = v .. math.random(9)" .. POLL },
    ["changes a range before a loop that polls"] = { DRAW .. POLL, "local v = math.random(1 << 50)" .. POLL },
    ["adds an equal draw after a loop that polls"] = { POLL .. DRAW, POLL .. DRAW .. DRAW },
  } do
    it(("that %s suspends the task until the rollback"):format(edit), function()
      local task <close> = begin(code[1] .. USE, { env = { ROUNDS = 3 } })
      task.env.ROUNDS = 5
      task:deploy(1, code[2] .. USE)
      assert.matches('other random numbers before entry 1, the step "mail".*actor%.changed', task:journal().error)
      task:deploy(2, code[1] .. USE)
      assert_kept(task)
    end)
  end

  for edit, code in pairs {
    ["moves the lines"] = "\n\n" .. POLL .. DRAW .. USE,
    ["adds a draw with a marker"] = 'if actor.changed "x" then math.random(1 << 30) end' .. POLL .. DRAW .. USE,
    ["adds a later draw"] = POLL .. DRAW .. USE .. " math.random(2)",
  } do
    it(("that %s keeps the numbers, however often the run polls"):format(edit), function()
      local task <close> = begin(POLL .. DRAW .. USE, { env = { ROUNDS = 3 } })
      for i, rounds in ipairs { 3, 0, 5 } do
        task.env.ROUNDS = rounds
        task:deploy(i / 2, code)
      end
      assert_kept(task)
      assert.is_nil(task:complaint())
    end)
  end

  for edit, code in pairs {
    ["a constant of a module"] = { 'local v = math.random((require "helper"))', "return 1 << 30", "return 1 << 50" },
    ["the range of a module's draw before a sleep"] = { 'local v = require "helper"() sleep(v % 9973)',
      "return function() return math.random(1000) end", "return function() return math.random(1 << 50) end" },
    ["a file that dofile runs"] = { 'local v = dofile(package.searchpath("helper", package.path))',
      DRAW .. "return v", DRAW .. DRAW .. "return v" },
  } do
    it(("that changes only %s suspends the task until the rollback"):format(edit), function()
      local task <close> = begin(code[1] .. USE, { helper = code[2] })
      task:effects_at(1)
      task:write_helper(code[3])
      task:deploy(1)
      assert.matches("other random numbers", task:journal().error)
      task:write_helper(code[2])
      task:deploy(2)
      assert_kept(task)
    end)
  end

  it("that changes a constant in a second file of the type suspends the task", function()
    local FILE = "local MAX = %d return function(Job, send, sleep, actor, MINUTE)\n" ..
      "function Job.tasks.second() local v = math.random(MAX)" .. USE .. " end end"
    local LOAD = 'dofile(package.searchpath("helper", package.path))(Job, send, sleep, actor, MINUTE)'
    local task <close> = begin("Job.tasks.second()", { helper = FILE:format(1 << 30), members = LOAD })
    task:effects_at(1)
    task:write_helper(FILE:format(1 << 50))
    task:deploy(1)
    assert.matches("other random numbers", task:journal().error)
  end)

  local OTHER = "\nlocal w = math.random(1 << 30)\n"
  local EQUAL_POLL = "\nfor _ = 1, os.getenv 'ROUNDS' do sleep(math.random(1 << 30) % 9) end\n"
  for edit, code in pairs {
    ["swaps two draws"] = { DRAW .. OTHER, OTHER .. DRAW },
    ["adds a sleep with jitter"] = { DRAW, "sleep(math.random(1 << 30) % 9)" .. DRAW },
    ["moves a loop that polls, and a draw"] = { EQUAL_POLL .. DRAW, "local _\n" .. EQUAL_POLL .. DRAW },
    ["guards a copy of a draw"] = { DRAW .. DRAW, '\nif actor.changed "x" then' .. DRAW .. "end" .. DRAW .. DRAW },
  } do
    it(("that %s of the same range keeps the numbers"):format(edit), function()
      local task <close> = begin(code[1] .. USE, { env = { ROUNDS = 3 } })
      task.env.ROUNDS = 5
      task:deploy(1, code[2] .. USE)
      assert_kept(task)
      assert.is_nil(task:complaint())
    end)
  end

  it("that draws other numbers fails phub check", function()
    finally(folders.remove)
    local task <close> = begin(DRAW .. USE)
    task:effects_at(1)
    task:write(DRAW .. DRAW .. USE)
    local report = checked.report(task.file, checked.backup(task.cluster))
    assert.equal(1, report.code)
    assert.matches('suspended: it draws other random numbers before the step "mail"', report.errors[1].text)
  end)

  it("suspends a method as well", function()
    local METHOD = "function Job.offer() %s end"
    local task <close> = begin("job:offer()", { members = METHOD:format(DRAW .. USE) })
    task:deploy(1, "job:offer()", METHOD:format(DRAW .. DRAW .. USE))
    assert.matches("job:1 is suspended[^\n]*other random numbers", task.cluster:log())
  end)

  it("is not checked against the entries of earlier releases", function()
    local OLD_ENTRIES = 'require "phub.app.once.replay.draws".conclude = function() return true end'
    local task <close> = begin(DRAW .. USE, { members = OLD_ENTRIES })
    task:deploy(1, DRAW .. "math.random(2)" .. USE)
    assert_kept(task)
    assert.is_nil(task:complaint())
  end)
end)

describe("unchanged code is suspended rather than given other numbers", function()
  for what, code in pairs {
    ["if one line has equal draws in and after a loop"] =
      "for _ = 1, os.getenv 'ROUNDS' do local ms = math.random() sleep(ms) end local v = math.random()",
    ["if a setting changes several ranges of one draw"] =
      "local v = 0 for n = 1, 2 do v = v + math.random(n * 1000 * os.getenv 'ROUNDS') end",
    ["after thousands of interleaved draws"] =
      "local v = 0 for _ = 1, 2100 do for _ = 1, os.getenv 'ROUNDS' do math.random(2) end\nv = v + math.random(99) end",
  } do
    it(what, function()
      local task <close> = begin(code .. USE, { env = { ROUNDS = 3 } })
      task.env.ROUNDS = 1
      task:deploy(1)
      assert.matches("other random numbers", task:journal().error)
      task.env.ROUNDS = 3
      task:deploy(2)
      assert_kept(task)
    end)
  end
end)

describe("unchanged code keeps its numbers", function()
  for what, loader in pairs { dofile = "dofile(%q)", load = "load(io.open(%q):read 'a')()" } do
    it("if a cache chooses between functions from " .. what, function()
      finally(folders.remove)
      local path = folders.new() .. "/draws.lua"
      folders.write(path, "return { function() math.random(5) end,\nfunction() math.random(9) end }")
      local options = { env = { WARM = 1 }, members = "DRAWS = " .. loader:format(path) }
      local task <close> = begin("DRAWS[os.getenv 'WARM']()" .. DRAW .. USE, options)
      task.env.WARM = 2
      task:deploy(1)
      assert_kept(task)
    end)
  end

  for what, code in pairs {
    ["before a loop that polls"] = DRAW .. POLL,
    ["after such a loop"] = POLL .. DRAW,
    ["after such a loop and a step"] = POLL .. 'actor.step("s", function() end)' .. DRAW,
    ["between such loops"] = "local v = 0 for _ = 1, 3 do" .. POLL .. "v = v + math.random(1 << 30) end",
    ["between many such loops"] = [[
      local v = 0
      for _ = 1, 300 do
        for _ = 1, os.getenv "ROUNDS" % 7 do sleep(math.random(2)) end
        v = v + math.random(1 << 30)
      end]],
    ["in a long loop with two draws"] = POLL .. [[
      local v = 0
      for _ = 1, 1000 do v = v + math.random(1000) * math.random(77) end]],
    ["after two loops"] = POLL .. "for _ = os.getenv 'ROUNDS', 2 do sleep(math.random(9)) end" .. DRAW,
    ["in a shuffle"] = POLL .. "local v = 0 for n = 100, 1, -1 do v = v * 3 + math.random(n) end",
    ["if jitter has their range and their helper"] = [[
      local function draw() return (math.random()) end
      for _ = 1, os.getenv "ROUNDS" do sleep(100 * draw()) end
      local v = draw()]],
    ["if jitter has their range and their line"] =
      "for _ = 1, os.getenv 'ROUNDS' do sleep(100 * math.random()) end local v = math.random()",
    ["if the range of jitter is a setting"] = "sleep(math.random(10 + 1000 * os.getenv 'ROUNDS'))" .. DRAW,
    ["if their range is a setting"] = "local v = math.random(1000, 9999 + 100000 * os.getenv 'ROUNDS')",
    ["if their alphabet is a setting"] =
      "local v = '' for _ = 1, 9 do v = v .. math.random(9 + 9 * os.getenv 'ROUNDS') end",
    ["if jitter is in a variable"] =
      "for _ = 1, os.getenv 'ROUNDS' do local ms = math.random(50) sleep(ms) end local v = math.random(1 << 30)",
    ["if another range is a setting"] = "math.random(10 + 1000 * os.getenv 'ROUNDS')" .. DRAW,
    ["if the number of other draws is a setting"] = "for _ = 0, os.getenv 'ROUNDS' do math.random(9) end" .. DRAW,
    ["if a cache chooses a draw"] = "if os.getenv 'ROUNDS' == 0 then math.random(9) else math.random() end" .. DRAW,
    ["if a cache decides on a draw"] = "if os.getenv 'ROUNDS' == 0 then math.random(1 << 30) end" .. DRAW,
  } do
    it(what, function()
      for _, rounds in ipairs { { 3, 30, 0 }, { 0, 1, 3 } } do
        local task <close> = begin(code .. USE, { env = { ROUNDS = rounds[1] } })
        for minute = 1, 2 do
          task.env.ROUNDS = rounds[minute + 1]
          task:deploy(minute)
        end
        assert_kept(task)
        assert.is_nil(task:complaint())
      end
    end)
  end
end)
