-- Timers that are due together leave room for calls. Simulated code takes no time, so the tests count instead: how many
-- timers run within the time of one commit is what a call would have to wait for.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local PLANS, HOUR = 450, 3600000
local DELAY_MS, LATENCY_MS = 60000, 10

local function declare(sleep_after)
  local began = {}
  package.loaded.timers = { began = began }
  local Plan = actor("plan", { state = { renewals = 0 }, sleep_after = sleep_after })
  function Plan:renew(ms)
    table.insert(began, phub.process.now())
    if ms then phub.process.sleep(ms) end
    self.renewals = self.renewals + 1
  end
  function Plan.timer(_, at) actor.at(at, "renew") end
  function Plan.stuck_timer(_, at) actor.at(at, "renew", HOUR) end
  function Plan.schedule() actor.every({ cron = "1 0 * * *" }, "renew") end
  function Plan.task(_, at) actor.task("wait", at) end
  function Plan.tasks.wait(_, at)
    phub.process.sleep(at - actor.now())
    table.insert(began, phub.process.now())
  end
  function Plan:count() return self.renewals end
end

local function for_all_plans(cluster, method, ...)
  return cluster[1]:run(function(argument)
    local results, left = {}, PLANS
    for i = PLANS, 1, -1 do
      phub.process.spawn(function()
        local plan = actor "plan"(i, { timeout = 60000 })
        results[i] = _G.assert(plan[method](plan, argument))
        left = left - 1
      end)
    end
    while left > 0 do phub.process.sleep(10) end
    return results
  end, ...)
end

local function start(storage, sleep_after, method)
  local folder, midnight = folders.new(), 20000 * 24 * HOUR
  local cluster = testing.cluster { nodes = 2, time = midnight, setup = function()
    declare(sleep_after)
    actor.start { cluster_size = 2,
      storage = storage == "PostgreSQL" and "postgresql:///plans" or folder .. "/" .. phub.node.self() }
  end }
  for_all_plans(cluster, method, midnight + DELAY_MS)
  cluster:slow(LATENCY_MS, LATENCY_MS)
  return cluster
end

-- The number of timers that have begun, and the most of them within one millisecond on one node.
local function count_timers(cluster)
  local total, most = 0, 0
  for _, node in ipairs(cluster) do
    local times, first = node:run(function() return package.loaded.timers.began end), 1
    for last, time in ipairs(times) do
      while times[first] <= time - 1 do first = first + 1 end
      most = math.max(most, last - first + 1)
    end
    total = total + #times
  end
  return total, most
end

local function assert_paced(cluster)
  local total, most = count_timers(cluster)
  assert.equal(PLANS, total)
  assert.is_true(most < PLANS / 4, most)
end

for _, storage in ipairs { "directories", "PostgreSQL" } do
  describe("with " .. storage .. ", a node paces", function()
    for _, case in ipairs {
      { name = "the timers of sleepers", method = "timer", sleep_after = 1000 },
      { name = "the schedules of awake actors", method = "schedule", sleep_after = HOUR },
      { name = "the sleeps of tasks", method = "task", sleep_after = HOUR },
      { name = "timers that get stuck, and runs all of them", method = "stuck_timer", sleep_after = HOUR },
    } do
      it(case.name, function()
        local cluster <close> = start(storage, case.sleep_after, case.method)
        cluster:sleep(DELAY_MS + 2000 - cluster:now())
        assert_paced(cluster)
      end)
    end

    it("timers that are overdue after a cold start", function()
      local cluster <close> = start(storage, 1000, "timer")
      cluster:sleep(10000)
      for _, node in ipairs(cluster) do node:kill() end
      cluster:sleep(DELAY_MS)
      for _, node in ipairs(cluster) do node:start() end
      cluster:sleep(20000)
      assert_paced(cluster)
    end)
  end)
end

it("a timer that waits for its turn runs before a later call of its actor", function()
  local cluster <close> = start("directories", HOUR, "timer")
  cluster:sleep(DELAY_MS + 5 - cluster:now())
  assert.is_true(count_timers(cluster) < PLANS / 2)
  assert.equal(("1"):rep(PLANS), table.concat(for_all_plans(cluster, "count")))
end)
