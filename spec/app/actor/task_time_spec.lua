-- extra: hundreds of simulated deploys
-- Due times and readings of the time across restarts and deploys. task_edits_spec.lua generates more such edits.
local begin = require "spec.app.support.deployed_task".begin

local TRIAL = 'send "a" sleep(6 * MINUTE) send "b"'

for _, version in ipairs { 3, 5 } do
  describe(("a sleep in a journal of version %d"):format(version), function()
    local options = { version = version }

    for edit, code in pairs {
      ["removes an earlier pause"] = { "sleep(500) " .. TRIAL, TRIAL },
      ["inserts earlier pauses"] = { TRIAL, "sleep(10000) sleep(20000) " .. TRIAL },
      ["drops an unsent cast"] = version == 3 and
        { 'send "a" Job(2, { cast = true }):cancel() sleep(6 * MINUTE) send "b"', TRIAL } or nil,
    } do
      it("keeps its due time when a deploy " .. edit, function()
        local task <close> = begin(code[1], options)
        task:deploy(5, code[2])
        assert.equal(version, task:journal().version)
        assert.equal("a@0 b@6", task:effects_at(8))
        assert.is_nil(task:complaint())
      end)
    end

    for edit, code in pairs {
      ["removes it"] = 'send "a" send "b"',
      ["removes it with all that follows"] = 'send "a"',
      ["adds a step before it"] = 'send "a" send "new" sleep(6 * MINUTE) send "b"',
    } do
      it(("suspends its task until the rollback when a deploy %s"):format(edit), function()
        local task <close> = begin(TRIAL, options)
        task:deploy(1, code)
        assert.matches('the run was in a sleep.*actor%.changed', task:journal().error)
        task:deploy(3, TRIAL)
        assert.is_nil(task:journal().error)
        assert.equal("a@0 b@6", task:effects_at(8))
      end)
    end

    for what, code in pairs {
      request = 'send "late"',
      step = 'pcall(actor.step, "s", function() assert(send "late") end)',
    } do
      it(("is durable after a failed %s"):format(what), function()
        local task <close> = begin(code .. ' sleep(6 * MINUTE) send "b"', options)
        task:deploy(2)
        task:deploy(4)
        assert.equal("late@0 b@6", task:effects_at(8))
      end)

      it(("lets an error after it repeat the failed %s, with the same key"):format(what), function()
        local task <close> =
          begin(('local ok = %s actor.changed "x" sleep(2 * MINUTE) assert(ok) send "b"'):format(code), options)
        task:deploy(1)
        task.is_repaired = true
        assert.equal("late@0 late@2 b@4", task:effects_at(6))
        assert.equal(task.keys[1], task.keys[2])
      end)
    end

    it("is none if its time is negative", function()
      local task <close> = begin("sleep(-1) job:nap() sleep(-math.huge) " .. TRIAL,
        { version = version, members = "function Job.nap() sleep(-5) end" })
      task:deploy(2)
      assert.equal("a@0 b@6", task:effects_at(8))
      assert.is_nil(task:complaint())
    end)

    it("may be part of a loop that waits for something outside the journal", function()
      local task <close> =
        begin("local ends = process.now() + 5000 repeat sleep(100) until process.now() > ends " .. TRIAL, options)
      task:deploy(2)
      assert.equal("a@0 b@6", task:effects_at(8))
    end)

    it("may be endless", function()
      local task <close> = begin('pcall(sleep, math.huge) send "undo"', options)
      task:deploy(2)
      task:effects_at(4)
      task:call "cancel"
      assert.equal("undo@4", task:effects_at(5))
    end)
  end)
end

describe("a deploy during a sleep", function()
  local TWO = 'send "a" sleep(2 * MINUTE) sleep(4 * MINUTE) send "b"'

  for edit, case in pairs {
    ["removes the first of two sleeps"] = { minute = 1, 'send "a" sleep(4 * MINUTE) send "b"' },
    ["removes the sleep before"] = { minute = 3, 'send "a" sleep(4 * MINUTE) send "b"' },
    ["swaps two sleeps"] = { minute = 1, 'send "a" sleep(4 * MINUTE) sleep(2 * MINUTE) send "b"' },
    ["moves a later sleep into the past"] = { minute = 1, 'sleep(4 * MINUTE) send "a" sleep(2 * MINUTE) send "b"' },
    ["shortens it before a spawn"] = { minute = 3, 'send "a" sleep(4 * MINUTE) process.spawn(error, "too soon")' },
    ["catches the error"] = { minute = 1, 'send "a" pcall(sleep, 4 * MINUTE) sleep(60 * MINUTE)' },
  } do
    it("suspends the task if it " .. edit, function()
      local task <close> = begin(TWO)
      task:deploy(case.minute, case[1])
      assert.matches("the replay differs from the journal: .*sleep", task:journal().error)
      assert.equal("a@0", task:effects_at(8))
      assert.not_matches("too soon", task.cluster:log())
      task:deploy(8, TWO)
      assert.equal(case.minute == 1 and "a@0 b@12" or "a@0 b@8", task:effects_at(13))
    end)
  end

  it("may split or join sleeps", function()
    for _, code in ipairs { { TRIAL, TWO }, { TWO, TRIAL } } do
      local task <close> = begin(code[1])
      task:deploy(3, code[2])
      assert.equal("a@0 b@6", task:effects_at(8))
      assert.is_nil(task:complaint())
    end
  end)

  it("waits for the later time, and warns, if the difference is less than a minute", function()
    local SHORT = 'sleep(2 * MINUTE - 20000) send "b"'
    local LONG = "sleep(30000) " .. SHORT
    for _, case in ipairs {
      { SHORT, LONG, minute = 1 },
      { LONG, SHORT, minute = 1 },
      { 'sleep(2 * MINUTE - 20000) sleep(30000) send "b"', SHORT, minute = 1.7 },
    } do
      local task <close> = begin(case[1])
      task:deploy(case.minute, case[2])
      assert.equal("b@2", task:effects_at(4))
      assert.matches("warn: .* its sleeps differ from the journal", task:complaint())
    end
  end)

  it("leaves a task with a changed sleep open to a cancel", function()
    local CODE = 'send "a" if not pcall(sleep, %d * MINUTE) then sleep(2 * MINUTE) send "undo" end'
    for _, minutes in ipairs { 30, 90 } do
      local task <close> = begin(CODE:format(60))
      task:deploy(1, CODE:format(minutes))
      task:call "cancel"
      task:deploy(2)
      assert.equal("a@0 undo@3", task:effects_at(5))
    end
  end)

  it("warns if it shortens the sleep of a journal of version 3", function()
    local task <close> = begin(TRIAL, { version = 3 })
    task:deploy(1, 'send "a" sleep(2 * MINUTE) send "b"')
    assert.equal("a@0 b@3", task:effects_at(5))
    assert.matches("its sleep has become shorter", task:complaint())
  end)
end)

describe("a sleep of unchanged code whose length comes from outside the journal", function()
  local CODE = 'send "a"\n sleep(SETTING * MINUTE)\n send "b"\n sleep(3 * MINUTE)\n send "c"'

  for what, case in pairs {
    ["keeps its due time if it becomes shorter"] = { minute = 1, setting = 2, "a@0 b@4 c@7" },
    ["keeps its due time if it becomes none"] = { minute = 1, setting = 0, "a@0 b@4 c@7" },
    ["ends at the later time if it becomes longer"] = { minute = 1, setting = 6, "a@0 b@6 c@9" },
    ["stays over if it becomes longer"] = { minute = 5, setting = 6, "a@0 b@4 c@7" },
  } do
    it(what, function()
      local task <close> = begin(CODE, { members = "SETTING = 4" })
      task:deploy(case.minute, CODE, "SETTING = " .. case.setting)
      task:deploy(case.minute + 1)
      assert.equal(case[1], task:effects_at(10))
      assert.matches("its sleeps differ from the journal", task.cluster:log())
      assert.not_matches(" error: ", task.cluster:log())
    end)
  end

  it("may be jitter that no replay repeats", function()
    local task <close> = begin [[for _ = 1, 8 do
        sleep(require "phub.core".once_random() % (3 * MINUTE))
      end
      send "b"]]
    for minute = 1, 5 do task:deploy(minute) end
    assert.matches("^b@%d+$", task:effects_at(25))
    assert.not_matches(" error: ", task.cluster:log())
  end)

  it("is not mistaken for another sleep in the same helper", function()
    local HELPER = "\nfunction wait(minutes) sleep(minutes * MINUTE) end"
    local task <close> = begin('wait(2) wait(4) send "b"', { members = HELPER })
    task:deploy(1, 'wait(4) send "b"', HELPER)
    assert.matches("the run was in a sleep", task:journal().error)
  end)
end)

for _, version in ipairs { 3, 5 } do
  describe(("pauses that a deploy adds at a passed place of a journal of version %d"):format(version), function()
    it("are skipped with one line in the log", function()
      local task <close> = begin(TRIAL, { version = version })
      task:deploy(1)
      assert.not_matches("its sleeps differ", task.cluster:log())
      task:deploy(2, "sleep(500) sleep(500) " .. TRIAL)
      assert.equal(1, select(2, task.cluster:log():gsub("it skips time at a place that it has passed", "")))
    end)

    it("are not logged as harmless if the replay diverges after them", function()
      local task <close> = begin(TRIAL, { version = version })
      task:deploy(1, 'sleep(500) send "new" ' .. TRIAL)
      assert.matches("the replay differs", task:journal().error)
      assert.not_matches("continues, although", task.cluster:log())
    end)
  end)
end

describe("a sleep before the run's latest call or step", function()
  local PAUSES = "for _ = 1, 6 do sleep(30000) end "
  local SLOW = "function Job.slow() sleep(2 * MINUTE) end"

  it("is over when a deploy slows down its loop", function()
    local CODE = 'for _ = 1, 26 do actor.step("poll", function() end) sleep(%d) end send "b"'
    local task <close> = begin(CODE:format(5000))
    task:deploy(2.05, CODE:format(50000))
    task:deploy(3)
    assert.equal("b@3", task:effects_at(5))
  end)

  for what, code in pairs {
    request = 'send "b"',
    spawn = 'process.spawn(http.request, { url = "https://mail.test/", method = "PUT", body = "b" }) sleep(1000)',
    ["final cast"] = 'Job(2, { cast = true }):note "b"',
  } do
    it(("does not delay a %s when a deploy adds it"):format(what), function()
      local task <close> = begin("job:slow() " .. code, { members = SLOW })
      task:deploy(1, PAUSES .. "job:slow() " .. code, SLOW)
      assert.equal("b@2", task:effects_at(6))
    end)
  end
end)

describe("a loop of unchanged code that polls another number of times", function()
  local POLL = "\nfor _ = 1, os.getenv 'ROUNDS' do sleep(20000) end\n"

  for place, code in pairs {
    ["before a long sleep"] = POLL .. 'sleep(4 * MINUTE) send "b"',
    ["after a long sleep"] = "sleep(MINUTE)" .. POLL .. 'actor.step("s", function() end) sleep(3 * MINUTE) send "b"',
  } do
    it("moves no due time " .. place, function()
      local task <close> = begin(code, { env = { ROUNDS = 6 } })
      for i, rounds in ipairs { 0, 2, 12 } do
        task.env.ROUNDS = rounds
        task:deploy(3 + i / 2)
      end
      assert.equal("b@6", task:effects_at(8))
      assert.is_nil(task:complaint())
    end)
  end
end)

describe("a reading of the time that a deploy adds", function()
  local CODE = [[local minutes = {} local function read() %s end
    read() sleep(MINUTE) read() sleep(MINUTE) read() job:slow() read()
    for round = 1, 8 do sleep(30000) if round == 4 then read() end end
    send "late" read() sleep(4 * MINUTE) send(table.concat(minutes, ","))]]
  local MEMBERS = "function Job.slow() sleep(MINUTE) end"

  for _, reading in ipairs { "actor.now()", "os.time() * 1000", 'actor.step("t" .. #minutes, os.time) * 1000' } do
    it("gets the time at which the run has passed that place: " .. reading, function()
      local task <close> = begin(CODE:format "", { members = MEMBERS })
      local read = ("table.insert(minutes, (%s + 1000 - %d) // MINUTE)"):format(reading, task.began_wall)
      task:deploy(9, CODE:format(read), MEMBERS)
      task:deploy(10)
      assert.equal("late@7 0,1,2,3,5,7@11", task:effects_at(12))
    end)
  end

  it("includes the time for which the node was down", function()
    local task <close> = begin "sleep(2 * MINUTE) sleep(3 * MINUTE)"
    task:effects_at(1)
    task.cluster[1]:stop()
    task:effects_at(4)
    task.cluster[1]:start()
    task:deploy(6, [[local began = actor.now() sleep(2 * MINUTE) local woke = actor.now() sleep(3 * MINUTE)
      send((woke - began + 5000) // MINUTE)]])
    assert.equal("4@7", task:effects_at(8))
  end)
end)

describe("a loop of brief sleeps", function()
  it("needs few records, and replays the times that it has read", function()
    local task <close> = begin([[local sum = 0
      for round = 1, 600 do sleep(200) if round % 100 == 0 then sum = sum + actor.now() end end
      job:take(sum) sleep(2 * MINUTE) send "b"]], { members = "function Job.take() end" })
    task:deploy(1)
    task:deploy(3)
    assert.is_true(task:journal().sleeps < 20)
    assert.equal("b@4", task:effects_at(5))
    assert.is_nil(task:complaint())
  end)
end)

describe("a method that sleeps for minutes and changes nothing", function()
  it("answers the task that has called it", function()
    local task <close> = begin("send(job:slow())", { members = 'function Job.slow() sleep(2 * MINUTE) return "a" end' })
    assert.equal("a@2", task:effects_at(3))
  end)
end)

describe("a deploy of only a module", function()
  it("suspends a task if it adds long sleeps at a place that the task has passed", function()
    local task <close> = begin('for _ = 1, require "helper" do sleep(MINUTE) end send "a" sleep(9 * MINUTE)',
      { helper = "return 1" })
    task:effects_at(2)
    task:write_helper "return 3"
    task:deploy(2)
    assert.matches("a sleep is new or longer", task:journal().error)
  end)
end)
