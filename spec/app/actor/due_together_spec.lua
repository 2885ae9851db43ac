-- extra: hundreds of actors in each test
-- Timers that are due together leave room for calls. Simulated code takes no time, so the tests count instead: how many
-- timers run within the time of one commit is what a call would have to wait for.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local PLANS, HOUR = 450, 3600000
local DELAY_MS, LATENCY_MS = 60000, 10
local MIDNIGHT = 20000 * 24 * HOUR
local WINDOWS = 2 * 32 -- of both nodes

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
  function Plan.charge(_, name)
    table.insert(began, phub.process.now())
    Plan("account " .. name):charged()
  end
  function Plan:charged() self.renewals = self.renewals + 1 end
  function Plan.calling_timer(_, at)
    local name = actor.name()
    Plan("account " .. name):charged()
    actor.at(at, "charge", name)
  end
  function Plan.many_timers(_, at, count)
    for i = 1, count do actor.at(at, "work", i) end
  end
  function Plan:work()
    phub.process.sleep(1)
    self.renewals = self.renewals + 1
  end
  function Plan:count() return self.renewals end
  local Cart = actor("cart", { sleep_after = HOUR })
  function Cart:fill() self.is_full = true end
end

local function for_all_plans(cluster, method, ...)
  return cluster[1]:run(function(argument)
    local results, left = {}, PLANS
    for i = PLANS, 1, -1 do
      phub.process.spawn(function()
        local plan = actor "plan"(i, { timeout = 60000 })
        results[i] = _G.assert(plan[method](plan, argument))
        phub.process.undisturbed(function() left = left - 1 end)
      end)
    end
    while left > 0 do phub.process.sleep(10) end
    return results
  end, ...)
end

local function new_cluster(storage, sleep_after)
  local folder = folders.new()
  return testing.cluster { nodes = 2, time = MIDNIGHT, setup = function()
    declare(sleep_after)
    actor.start { cluster_size = 2,
      storage = storage == "PostgreSQL" and "postgresql:///plans" or folder .. "/" .. phub.node.self() }
  end }
end

local function start(storage, sleep_after, method)
  local cluster = new_cluster(storage, sleep_after)
  for_all_plans(cluster, method, MIDNIGHT + DELAY_MS)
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

it("the first key of each sleeper lets a due one wake beyond the window", function()
  local function fill_carts(key)
    for i = 1, PLANS // 2 do
      phub.process.spawn(function() actor "cart"(i, { key = key, timeout = 60000 }):fill() end)
    end
  end
  local function count_sleepers() return require "phub.inspect.answers".status().hubs[1].asleep or 0 end
  local function sleepers_after_calls(key)
    local cluster <close> = start("directories", 1000, "timer")
    cluster[1]:run(fill_carts)
    cluster:sleep(DELAY_MS - 1000 - cluster:now())
    cluster:slow(400, 400)
    cluster:sleep(1100)
    cluster[1]:run(fill_carts, key)
    cluster:sleep(500)
    return cluster[1]:run(count_sleepers) + cluster[2]:run(count_sleepers)
  end
  local without, with = sleepers_after_calls(nil), sleepers_after_calls "k"
  assert.is_true(without - with > PLANS / 5, ("%d and %d"):format(without, with))
end)

it("a timer that waits for its turn runs before a later call of its actor", function()
  local cluster <close> = start("directories", HOUR, "timer")
  cluster:sleep(DELAY_MS + 5 - cluster:now())
  assert.is_true(count_timers(cluster) < PLANS / 2)
  assert.equal(("1"):rep(PLANS), table.concat(for_all_plans(cluster, "count")))
end)

describe("no further timers begin", function()
  it("while all commits are slow", function()
    local cluster <close> = start("directories", HOUR, "timer")
    cluster:sleep(DELAY_MS - 1000 - cluster:now())
    cluster:slow(400, 400)
    cluster:sleep(1700)
    assert.equal(WINDOWS, (count_timers(cluster)))
    cluster:sleep(20000)
    assert.equal(PLANS, (count_timers(cluster)))
  end)

  it("while the actors that the first ones have called are committing", function()
    local cluster <close> = start("directories", HOUR, "calling_timer")
    cluster:slow(50, 50)
    cluster:sleep(DELAY_MS + 100 - cluster:now()) -- places expire while the first calls only cross the network
    local before = count_timers(cluster)
    assert.is_true(before >= WINDOWS and before < PLANS - WINDOWS, before)
    cluster:sleep(100)
    local further = count_timers(cluster) - before
    assert.is_true(further < WINDOWS, further)
    cluster:sleep(20000)
    assert.equal(PLANS, (count_timers(cluster)))
  end)
end)

it("the many timers of one busy actor do not hold up those of others", function()
  local others, many = 10, 900
  local cluster <close> = new_cluster("directories", HOUR)
  cluster[1]:run(function()
    local Plan = actor "plan"
    _G.assert(Plan "busy":many_timers(MIDNIGHT + DELAY_MS, many))
    for i = 1, others do _G.assert(Plan(i):timer(MIDNIGHT + DELAY_MS + 50)) end
  end)
  cluster:slow(LATENCY_MS, LATENCY_MS)
  cluster:sleep(DELAY_MS + 100 - cluster:now())
  assert.equal(others, (count_timers(cluster)))
  cluster:sleep(DELAY_MS)
  assert.equal(many, cluster[1]:run(function() return actor "plan" "busy":count() end))
end)
