-- extra: a random suite
-- `phub check` agrees with reality: for generated edits of tasks, it reports an error exactly if a deploy at the time of
-- the backup suspends the run or moves the end of its sleep.
-- skip: thread valgrind (many runs of the command)
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local edited_tasks = require "spec.app.support.edited_tasks"
local folders = require "spec.support.folders"
local seed = require "spec.support.seed"
local testing = require "phub.testing"

local ROUNDS, TASKS = tonumber(os.getenv "CHECK_ROUNDS") or 3, 100
local LAG_MS = 10000 -- between the time in an old backup and the clock of its check

-- On a node: notes when the first wait of each task ends, and whether the task is suspended before it waits or acts.
local function observe()
  local core, idle = require "phub.core", require "phub.app.once.effects.sleeps.idle"
  local failure, shutdown = require "phub.app.once.failure", require "phub.app.once.base.shutdown"
  local outbox, commit = require "phub.app.once.delivery.outbox", require "phub.app.once.commit"
  _G.first, _G.last = {}, {}
  local function watch(module, name, event_of)
    local original = module[name]
    module[name] = function(...)
      local event = event_of(...)
      local data = event and core.once_instance(core.self()).state.data
      local job = data and data.job
      if job then
        _G.first[job.name] = _G.first[job.name] or event
        _G.last[job.name] = event
      end
      return original(...)
    end
  end
  local function acts() return { at = core.wall() } end
  watch(idle, "sleep", function(_, _, ms) return ms > 0 and { at = core.wall() + ms } end)
  watch(core, "sleep", function(ms)
    return debug.getinfo(3, "S").source:find "due_times" and { at = core.wall() + ms }
  end)
  watch(failure, "handle", function() return { is_suspended = true } end)
  watch(shutdown, "begin_step", acts)
  watch(outbox, "add_call", acts)
  watch(commit, "perform", acts)
end

local function write_journals_of_0_4()
  require "spec.app.support.old_rules".follow(4)
end

local function start_cluster(options)
  options.nodes = 1
  options.http = edited_tasks.service(function() return 0 end)
  return testing.cluster(options)
end

-- Each task is between no time and ten minutes old. Returns the backup, its time, and what each task did last.
local function run_production(file, has_old_journals)
  local cluster <close> = start_cluster { actors = file, setup = observe }
  if has_old_journals then cluster[1]:run(write_journals_of_0_4) end
  for number = 1, TASKS do
    cluster[1]:run(function() assert(actor "job"(number):begin("t" .. number)) end)
    cluster:sleep(number <= 0.8 * TASKS and 7300 or 70)
  end
  return checked.backup(cluster), cluster[1]:run(function() return os.time() * 1000, _G.last end)
end

-- For a journal of 0.4.0 the outcome depends on the time, so the clock must not advance while the node starts.
local function broken_by_deploy(file, backup, time, before)
  local function setup()
    require "phub.core".wall = function() return time end
    observe()
  end
  local cluster <close> = start_cluster { actors = file, from = backup, time = time, setup = setup }
  cluster:sleep(3000)
  local after, broken = cluster[1]:run(function() return _G.first end), {}
  for name, old in pairs(before) do
    local new = after[name] or { at = time } -- the task has ended
    if new.is_suspended then
      broken[name] = "suspended"
    elseif old.at > time and math.abs(new.at - old.at) >= 1000 then
      broken[name] = "shifted"
    end
  end
  return broken
end

describe("phub check", function()
  after_each(folders.remove)

  for round = 1, ROUNDS do
    it(("predicts the deploys of edited tasks (seed %d, round %d)"):format(seed, round), function()
      local versions = { old = {}, new = {}, marked = {} }
      for number = 1, TASKS do
        local edit = edited_tasks.new((seed * 1000 + round) * TASKS + number)
        for version, tasks in pairs(versions) do tasks["t" .. number] = edit[version] end
      end
      local function file_of(version) return checked.program(edited_tasks.program(versions[version])) end
      local deployed = round % 3 == 2 and "marked" or "old"
      local backup, time, before = run_production(file_of(deployed), round % 3 == 0)

      for version in pairs(versions) do
        local report, predicted = checked.report(file_of(version), backup), {}
        for _, finding in ipairs(report.errors) do predicted["t" .. finding.id:match "%d+"] = finding.kind end
        assert.same({}, report.unchecked)
        local broken = broken_by_deploy(file_of(version), backup, time + LAG_MS, before)
        assert.same(broken, predicted, version)
        local is_safe = version == deployed or version == "marked"
        assert.equal(is_safe and 0 or 1, report.code, report.text)
      end
    end)
  end
end)
