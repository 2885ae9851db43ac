-- Records that a later release has written suspend their actor, and stay as they are.
local begin = require "spec.app.support.deployed_task".begin
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"

local TRIAL = 'send "a" sleep(3 * MINUTE) send "b"'

-- Changes a stored record of the task, and returns its former value.
local function change_record(task, name, change)
  return task.cluster[1]:run(function()
    local core = require "phub.app.core"
    local pid = core.get_pid("actors", require "spec.app.support.hidden_actors".ids()[1])
    local instance, former = core.once_instance(pid), core.once_saved_record(pid, name)
    instance:put(name, change(former and core.copy(former)))
    _G.assert(instance:checkpoint())
    return former
  end)
end

local function with(field, value)
  return function(record)
    record = record or {}
    record[field] = value
    return record
  end
end

local function ask(task, question)
  return task.cluster[1]:run(function()
    return require "phub.app.once".answer(question, "actors",
      require "spec.app.support.hidden_actors".ids()[1], "an id")
  end)
end

local function begin_with(name, change)
  local task = begin(TRIAL)
  task:effects_at(1)
  local former = change_record(task, name, change)
  task:deploy(1)
  return task, former
end

describe("a task is suspended until it can read", function()
  for what, case in pairs {
    ["the version of its journal"] = { "J", with("version", 99) },
    ["the head of its journal"] = { "J", function() return { 5, "packed" } end },
    ["the name of an entry"] = { "jx1", with("gap", 0) },
    ["the kind of an entry"] = { "j1", with("kind", "signal") },
    ["the version of a cast"] = { "o1", with("version", 2) },
    ["its clock"] = { "C", with("version", 2) },
  } do
    it(what, function()
      local task <close>, former = begin_with(case[1], case[2])
      assert.equal("a@0", task:effects_at(4.2))
      assert.matches("is suspended: its .*unknown version.*Run the newer release", task:complaint())
      assert.equal(1, select(2, task.cluster:log():gsub(" error: ", "")))
      assert.is_true(task.cluster[1]:run(function() return require "phub.app.once".stuck()[1].suspended end))
      assert.is_true(ask(task, "needs"))
      local stored = change_record(task, case[1], function() return former end)
      assert.equal("a@0 b@4", task:effects_at(5))
      assert.same(case[2](former), stored)
    end)
  end
end)

describe("a journal of an unknown version", function()
  it("outlasts a cancel, and can be abandoned", function()
    local task <close> = begin_with("J", with("version", 99))
    task:call "cancel"
    task:effects_at(2.2)
    assert.equal(99, task:journal().version)
    assert.is_table(ask(task, "abandon"))
    assert.equal("a@0", task:effects_at(4))
    assert.is_nil(task:journal())
  end)

  it("is an error of phub check", function()
    finally(folders.remove)
    local task <close> = begin_with("J", with("version", 99))
    local report = checked.report(task.file, checked.backup(task.cluster))
    assert.equal(1, report.code)
    assert.matches("would be suspended: its journal has the unknown version 99", report.text)
  end)

  it("cannot be abandoned if its caller is unknown", function()
    local task <close> = begin_with("J", with("message", "packed"))
    assert.equal("newer_state", select(2, ask(task, "abandon")).code)
  end)
end)

it("phub check and phub status name an unreadable record of an actor without a journal", function()
  finally(folders.remove)
  local file = checked.program 'local User = actor("user", {}) function User:join() self.n = 1 end'
  local cluster <close> = require "phub.testing".cluster { actors = file, nodes = 1 }
  cluster[1]:run(function()
    local core = require "phub.app.core"
    _G.assert(require "phub.actor" "user"(1):join())
    local instance = core.once_instance(core.get_pid("actors", "user:1"))
    instance:put("o1", { version = 2 })
    _G.assert(instance:checkpoint())
  end)
  local CAUSE = 'its record "o1" has an unknown version'
  assert.matches(CAUSE, checked.report(file, checked.backup(cluster)).errors[1].text)
  cluster[1]:kill()
  cluster[1]:start()
  cluster:sleep(5000)
  local status = cluster[1]:run(function() return require "phub.inspect.answers".status(1000) end)
  assert.matches(CAUSE, status.problems[1].text)
end)
