-- The table of the rules of replays: stored journals need each row, and a new run follows the rules that all members have.
local actor = require "phub.actor"
local deployed_task = require "spec.app.support.deployed_task"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local rules = require "phub.app.once.replay.rules"
local testing = require "phub.testing"

local MINUTE = 60000
local SAMPLES = "spec/app/samples/"

-- Returns a node's setup. It gives the journals of all releases that rule, as if the table had no row for it.
local function switching_off(rule)
  return function()
    if not rule then return end
    for _, set in pairs(require "phub.app.once.replay.rules".OF_RELEASE) do set[rule] = true end
  end
end

-- A program of samples/rules. Some rules show only in a second replay.
local function finishes_case(name, setup)
  local sample = SAMPLES .. "rules/" .. name
  local cluster <close> = testing.cluster { nodes = 1, actors = sample .. ".lua", from = sample .. ".phub",
    setup = setup, http = function() return {} end }
  cluster:sleep(5 * MINUTE)
  cluster[1]:stop()
  cluster[1]:start()
  cluster:sleep(10 * MINUTE)
  return cluster[1]:run(function() return actor "log"(1):last() end) == "finished"
end

-- Releases before 0.4.0 have no backups.
local function result_in_directory(file, setup, fn)
  local folder = folders.new()
  folders.write(folder .. "/hub.db", folders.read(SAMPLES .. file))
  local cluster <close> = testing.cluster { nodes = 1, setup = setup }
  return (cluster[1]:run(fn, folder))
end

local FINISHES = {}

function FINISHES.recorded_starts(_, setup)
  return "first 11" == result_in_directory("storage-once/0.2.0.db", setup, function(folder)
    local sample = require "spec.app.samples.storage-once"
    package.loaded["spec.support.storage-once"] = sample -- the name in the stored child specs
    sample.is_fixed = true
    local quorum = require "phub".strategy.partition_tolerance.majority_quorum { initial_cluster_size = 1 }
    _G.assert(require "phub".start_link { hub_id = "h", storage = folder, partition_tolerance_strategy = quorum })
    return sample.call("order", "pay", "payment", 30000)
  end)
end

function FINISHES.stable_values(_, setup)
  return nil ~= result_in_directory("storage-actors/0.3.0.db", setup, function(folder)
    local sample = require "spec.app.samples.storage-actors"
    sample.is_fixed = true
    actor.start { storage = folder }
    return sample.pay(30000)
  end)
end

describe("a stored journal from before the rule", function()
  after_each(folders.remove)

  for _, row in ipairs(rules.TABLE) do
    local name = row[1]
    local finishes = FINISHES[name] or finishes_case

    it(name .. " finishes, but not without that row", function()
      assert.is_true(finishes(name, switching_off(nil)))
      assert.is_false(finishes(name, switching_off(name)))
    end)
  end
end)

it("a stored journal of version 5 finishes", function()
  assert.is_true(finishes_case("version_5", switching_off(nil)))
end)

describe("a new run", function()
  local BODY = 'send "a" sleep(3 * MINUTE) send "b"'
  local NEWEST = 0
  for _, row in ipairs(rules.TABLE) do NEWEST = math.max(NEWEST, row[2]) end

  local BESIDE_OLDER = [[
    require "phub.internal.release".expects_members_before = function(_, since) return since == %d end
  ]]

  local function release_of(task)
    return task.cluster[1]:run(function()
      local core = require "phub.core"
      local pid = core.get_pid("actors", require "spec.app.support.hidden_actors".ids()[1])
      local run = core.once_instance(pid).run
      local noted = run.message.notes.rules
      return run.rules == require "phub.app.once.replay.rules".OF_RELEASE[noted] and noted
    end)
  end

  for name, case in pairs {
    ["follows the newest rules"] = { release = NEWEST },
    ["does without them while a member lacks them"] = { release = NEWEST - 1, members = BESIDE_OLDER:format(NEWEST) },
  } do
    it(name .. ", and keeps its rules in a replay", function()
      local task <close> = deployed_task.begin(BODY, { members = case.members })
      task:effects_at(1)
      assert.equal(case.release, release_of(task))
      task:deploy(1, BODY)
      assert.equal(case.release, release_of(task))
      assert.equal("a@0 b@3", task:effects_at(4))
    end)
  end
end)

it("a journal with the rules of a later release cannot be replayed", function()
  local found, unknown = rules.of_journal { version = 4, message = { notes = { rules = 99 } } }
  assert.is_nil(found)
  assert.equal("the rules of the unknown release 99", unknown)
end)

it("a rule that the table lacks is an error", function()
  assert.error_matches(function() return rules.OF_RELEASE[10].whole_list end, "no rule whole_list")
end)

describe("the lint of the rules", function()
  after_each(os_process.finish)
  after_each(folders.remove)

  local function check(text)
    local root = folders.new()
    folders.write(root .. "/a.lua", "local a\n" .. text .. "\n")
    local result, out = os_process.sh(('"${LUA:-lua5.4}" .ci/replay_rules.lua %s'):format(root), 60000)
    return result.code, out
  end

  it("refuses a condition on the release of a run", function()
    for _, text in ipairs { "a = self.run.version == 4", "a = journal.head.version", "a = message.notes.rules > 9",
      "a = rules.OF_RELEASE[9]", "a = b < release.V0_11", "a = release.has_members_before(hub, 11)" } do
      local code, out = check(text)
      assert.equal(1, code, text)
      assert.matches("a.lua:2: .* decides by a release", out)
    end
  end)

  it("allows names of rules, gates and comments", function()
    local TEXT = "a = run.rules.whole_lists and release.has_members_before(id(hub),\n release.V0_11) -- not run.version"
    assert.equal(0, (check(TEXT)))
  end)
end)
