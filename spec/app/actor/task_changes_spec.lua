-- Tasks whose code changes: actor.changed, the limit of a map, and a fix of the method that takes the result.
local actor = require "phub.actor"
local begin = require "spec.app.support.deployed_task".begin

local function trial(change)
  return ('send "a" sleep(2 * MINUTE) %s sleep(4 * MINUTE) send "b"'):format(change)
end

local OLD = trial ""
local MARKED = trial 'if actor.changed "crm" then send "crm" end'
local SETTLED = trial 'assert(actor.changed("crm", "settled")) send "crm"'
local NEW = trial 'send "crm"'

for _, version in ipairs { 3, 5 } do
  describe(("actor.changed in a journal of version %d"):format(version), function()
    local options = { version = version }

    it("is true for a run that has not passed it", function()
      local task <close> = begin(OLD, options)
      task:deploy(1, MARKED)
      task:deploy(3)
      assert.equal("a@0 crm@2 b@6", task:effects_at(7))
      assert.is_nil(task:complaint())
    end)

    it("is false for a run that sleeps behind it, which old code can continue", function()
      local task <close> = begin(OLD, options)
      task:deploy(3, MARKED)
      task:deploy(4, OLD)
      task:deploy(5, MARKED)
      assert.equal("a@0 b@6", task:effects_at(7))
      assert.is_nil(task:complaint())
    end)

    it("keeps its first answer, so that a step can move", function()
      local task <close> = begin('sleep(2 * MINUTE) send "moved"', options)
      task:deploy(1, [[if actor.changed "x" then send "moved" end sleep(2 * MINUTE)
        if not actor.changed "x" then send "moved" end]])
      assert.equal("moved@2", task:effects_at(3))
    end)

    it("is saved with a sleep, and suspends the run while its code lacks the marker", function()
      local code = 'local is_new = actor.changed "x" sleep(4 * MINUTE) send(is_new)'
      local task <close> = begin(code, options)
      task:deploy(1, "sleep(4 * MINUTE) send(false)")
      assert.matches("entry 1 was the marker .*A rollback has to keep the marker", task:journal().error)
      task:deploy(2, code)
      assert.is_nil(task:journal().error)
      assert.equal("true@4", task:effects_at(5))
    end)

    it("can be removed in stages, each of which runs beside the next", function()
      for _, stages in ipairs { { MARKED, SETTLED }, { SETTLED, MARKED }, { SETTLED, NEW }, { NEW, SETTLED } } do
        local task <close> = begin(stages[1], options)
        task:deploy(3, stages[2])
        task:deploy(4, stages[1])
        task:deploy(5, stages[2])
        assert.equal("a@0 crm@2 b@6", task:effects_at(7))
        assert.is_nil(task:complaint())
      end
    end)

    it("may be settled and removed directly before a sleep", function()
      local code = 'sleep(3 * MINUTE) Job(2, { cast = true }):note "b"'
      local task <close> = begin('actor.changed("x", "settled") ' .. code, options)
      task:deploy(1, code)
      assert.equal("b@3", task:effects_at(4))
      assert.is_nil(task:complaint())
    end)

    it("changes a loop from its next round on, if the name has the round", function()
      local task <close> = begin('for _ = 1, 3 do send "old" sleep(2 * MINUTE) end', options)
      task:deploy(1, 'for i = 1, 3 do send(actor.changed("x" .. i) and "new" or "old") sleep(2 * MINUTE) end')
      task:deploy(3)
      assert.equal("old@0 new@2 new@4", task:effects_at(7))
    end)
  end)

  it(("the limit of a map may change in a journal of version %d"):format(version), function()
    local CODE = 'for _ = 1, 2 do actor.map("item", { 1, 2 }, %s) end'
    local ITEM = "function Job.tasks.item(_, n) send(n > 0) sleep(2 * MINUTE) end"
    local task <close> = begin(CODE:format "{ limit = 1 }", { version = version, members = ITEM })
    task:deploy(1, CODE:format "nil", ITEM)
    task:deploy(5)
    assert.equal("true@0 true@2 true@4 true@4", task:effects_at(7))
    assert.is_nil(task:journal())
    assert.is_nil(task:complaint())
  end)
end

describe("actor.changed", function()
  it("is shown by the error of a replay that differs", function()
    local task <close> = begin(OLD)
    task:deploy(1, 'send "new" ' .. OLD)
    assert.matches("if actor%.changed .* then NEW else OLD end", task:journal().error)
  end)

  it("holds an item back in a rollback, although another task has a marker of that name", function()
    local MEMBERS = 'function Job.tasks.other() actor.changed "x" end ' ..
      'function Job.tasks.item() sleep(2 * MINUTE) %s end'
    local code = 'local is_new = actor.changed "x" actor.map("item", { 1 }) if is_new then send "charge" end'
    local members = MEMBERS:format 'if not actor.changed "x" then send "charge" end'
    local task <close> = begin(code, { members = members })
    task:deploy(1, 'actor.map("item", { 1 })', MEMBERS:format 'send "charge"')
    task:deploy(4, code, members)
    assert.equal("charge@4", task:effects_at(7))
  end)

  it("works in a method, and is no effect", function()
    local task <close> = begin("send(select(2, job:fail()).rolled_back)",
      { members = 'function Job.fail() if actor.changed "x" then sleep(500) error "as planned" end end' })
    assert.equal("true@0", task:effects_at(1))
  end)

  it("names the mistakes of a program", function()
    local task <close> = begin [[
      send(select(2, pcall(actor.changed)))
      send(select(2, pcall(actor.changed, "x", true)))
      send(select(2, pcall(actor.step, "s", function() actor.changed "x" end)))]]
    assert.matches('the name .* "settled".* inside a step', task:effects_at(1))
    assert.error_matches(function() actor.changed "x" end, "only inside a method")
  end)
end)

describe("a task's answer of actor.changed", function()
  local MEMBERS = [[
    function Job.ship() sleep(1000) %s end
    function Job.tasks.item() sleep(2 * MINUTE) %s end
    function Job.tasks.caller(job) sleep(2 * MINUTE) job:ship() end
    function Job.tasks.outer() actor.map("item", { 1 }) end]]
  local function members(code) return MEMBERS:format(code, code) end
  local LATE = members 'if actor.changed "move" then send "charge" end'
  local EARLY = 'if not actor.changed "move" then send "charge" end '

  for what, rest in pairs {
    ["a call"] = "sleep(2 * MINUTE) job:ship()",
    ["a cast"] = "sleep(2 * MINUTE) Job(1, { cast = true }):ship()",
    ["a call in a step"] = 'sleep(2 * MINUTE) actor.step("s", function(key) Job(1, { key = key }):ship() end)',
    ["an item that has begun"] = 'actor.map("item", { 1 })',
    ["the call of an item"] = 'actor.map("caller", { 1 })',
    ["the item of an item"] = 'actor.map("outer", { 1 })',
  } do
    it("holds for " .. what, function()
      local task <close> = begin('send "charge" ' .. rest, { members = members "" })
      task:deploy(1, EARLY .. rest, LATE)
      task:call "begin"
      assert.equal("charge@0 charge@3", task:effects_at(4))
      assert.is_nil(task:complaint())
    end)
  end

  it("holds for a map that has begun if a helper asks", function()
    local MAP = 'actor.map("item", { 1, 2 }, { limit = 1 })'
    local HELPER = ' local NAME = "move" function is_moved() return actor.changed(NAME) end'
    local task <close> = begin('send "charge" ' .. MAP, { members = members "" })
    task:deploy(1, 'if not is_moved() then send "charge" end ' .. MAP, LATE .. HELPER)
    assert.equal("charge@0", task:effects_at(5))
    assert.is_nil(task:journal())
  end)

  for what, helper in pairs {
    ["a nested table"] = { "app.flags.is_moved()", "app = { flags = { is_moved = %s } }" },
    ["a class"] = { "flags:is_moved()", "flags = setmetatable({}, { __index = { is_moved = %s } })" },
    ["an alias"] = { 'ask "move"', "ask = actor.changed" },
    ["a list of functions"] = { "stages[1].run()", "stages = { { run = %s } }" },
    ["a table of handlers"] = { "handlers[actor.name()]()", 'handlers = { ["1"] = %s }' },
    ["another task's function"] = { "Job.tasks.is_moved()", "Job.tasks.is_moved = %s" },
    ["a module"] = { 'require "flags".is_moved()', "package.loaded.flags = { is_moved = %s }" },
  } do
    it("holds for a map that has begun if the task asks through " .. what, function()
      local MAP = 'actor.map("item", { 1 })'
      local task <close> = begin('send "charge" ' .. MAP, { members = members "" })
      task:deploy(1, ('if not %s then send "charge" end %s'):format(helper[1], MAP),
        LATE .. " " .. helper[2]:format 'function() return actor.changed "move" end')
      assert.equal("charge@0", task:effects_at(5))
      assert.is_nil(task:journal())
    end)
  end

  it("holds for a map that has begun if the name is computed", function()
    local MAP, ASK = ' actor.map("item", { 1 })', 'actor.changed("v" .. actor.name()) then send "charge" end'
    local task <close> = begin('send "charge"' .. MAP, { members = members "" })
    task:deploy(1, "if not " .. ASK .. MAP, members("if " .. ASK))
    assert.equal("charge@0", task:effects_at(5))
    assert.is_nil(task:journal())
  end)

  it("does not reach the names that only an item computes", function()
    local MAP = 'actor.map("item", { 1 })'
    local task <close> = begin('send "charge" ' .. MAP, { members = members "" })
    task:deploy(1, EARLY .. MAP, members 'send(actor.changed("round " .. actor.name()))')
    assert.equal("charge@0 true@2", task:effects_at(3))
  end)

  it("keeps the owner from a branch that was settled too early", function()
    local REST = "sleep(2 * MINUTE) job:ship()"
    local task <close> = begin('send "charge" ' .. REST, { members = members "" })
    task:deploy(1, EARLY .. REST, members 'actor.changed("move", "settled") send "charge"')
    assert.equal("charge@0", task:effects_at(3))
    assert.matches('the old branch of the marker "move"', task:journal().error)
    task:deploy(3, EARLY .. REST, LATE)
    assert.is_nil(task:journal())
  end)

  it("keeps an item from running after the rollback of only a module", function()
    local HELPER = 'return function() return require "phub.actor".changed "move" end'
    local task <close> = begin('if not is_moved() then send "charge" end actor.map("item", { 1 })',
      { helper = HELPER, members = members 'if is_moved() then send "charge" end' .. ' is_moved = require "helper"' })
    task:write_helper "return function() return false end"
    task:deploy(1)
    task:write_helper(HELPER)
    task:deploy(3)
    assert.equal("charge@3", task:effects_at(5))
  end)

  it("holds after many names with a round, which do not make the calls grow", function()
    local COUNT = [[ function Job.count()
      send(#require "phub.core".once_pack(require "phub.app.once".run().message.origin, "origin") < 3000)
      send(actor.changed "x1000") end]]
    local REST = "sleep(2 * MINUTE) job:ship() job:count()"
    local task <close> = begin('send "charge" ' .. REST, { members = members "" })
    task:deploy(1, EARLY .. 'for i = 1, 1000 do actor.changed("x" .. i) end ' .. REST, LATE .. COUNT)
    assert.equal("charge@0 true@2 false@2", task:effects_at(3))
  end)

  it("keeps a cast until the owner's code has the marker", function()
    local REST = "local later = Job(1, { cast = true }) later:pause() later:ship()"
    local PAUSE = " function Job.pause() sleep(2 * MINUTE) end"
    local NEW_TASK = REST:gsub("later:ship", EARLY .. "%0")
    local task <close> = begin(NEW_TASK, { members = LATE .. PAUSE })
    task:deploy(1, 'send "charge" ' .. REST, members "" .. PAUSE)
    task:deploy(3, NEW_TASK, LATE .. PAUSE)
    assert.equal("charge@3", task:effects_at(4))
    assert.matches('keeps a cast[^\n]*the marker "move"', task.cluster:log())
  end)

  it("does not reach another actor, or a marker that only an item has", function()
    local REST = 'actor.map("item", { 1 }) Job(2):ship()'
    local task <close> = begin('send "charge" ' .. REST, { members = members "" })
    task:deploy(1, EARLY .. REST, MEMBERS:format('send(actor.changed "move")', 'send(actor.changed "own")'))
    assert.equal("charge@0 true@2 true@2", task:effects_at(3))
  end)

  for what, rest in pairs { item = 'actor.map("item", { 1 })', method = "job:slow()" } do
    it(("keeps its %s from running on code without the marker"):format(what), function()
      local SLOW = " function Job:slow() sleep(2 * MINUTE) self:ship() end"
      local task <close> = begin(EARLY .. rest, { members = LATE .. SLOW })
      task:deploy(1, 'send "charge" ' .. rest, members "" .. SLOW)
      task:deploy(3, EARLY .. rest, LATE .. SLOW)
      assert.equal("charge@3", task:effects_at(5))
      assert.matches('is suspended[^\n]*the marker "move", which the code on', task.cluster:log())
    end)
  end
end)

describe("a last call to the owner that raises", function()
  local BROKEN = 'function Job.finish() error "a bug" end '
  local FIXED = "function Job.finish(_, text) send(text) end "
  local ITEM = 'function Job.tasks.item(job) job:finish "answer" end'

  for what, code in pairs {
    task = 'send "paid" job:finish "answer"',
    item = 'send "paid" actor.map("item", { 1 })',
    ["task with a marker and a pause"] = 'send "paid" job:finish "answer" actor.changed "x" sleep(200)',
  } do
    it(("suspends its %s, and is repeated after a fix"):format(what), function()
      local task <close> = begin(code, { members = BROKEN .. ITEM })
      task:deploy(2, code, FIXED .. ITEM)
      assert.equal("paid@0 answer@2", task:effects_at(4))
      assert.matches("is suspended[^\n]*last call[^\n]*a bug", task.cluster:log())
      assert.is_nil(task:journal())
    end)
  end

  it("ends at a cancel", function()
    local task <close> = begin('send "paid" job:finish()', { members = BROKEN })
    task:effects_at(1)
    assert.is_true(task:call "cancel")
    task:effects_at(2)
    assert.is_nil(task:journal())
  end)

  for what, code in pairs {
    ["the task returns a value"] = "job:finish() return false",
    ["a cast follows"] = "job:finish() Job(2, { cast = true }):cancel()",
    ["it went to another actor"] = "Job(2):finish()",
    ["it is a refusal"] = "job:refuse()",
    ["it is a raised refusal"] = "job:pass_on()",
  } do
    it("is not repeated if " .. what, function()
      local task <close> = begin(code, { members = BROKEN ..
        'function Job.refuse() return nil, "no" end function Job.pass_on() assert(Job(2):refuse()) end' })
      task:effects_at(1)
      assert.is_nil(task:journal())
      assert.not_matches("suspended", task.cluster:log())
    end)
  end
end)
