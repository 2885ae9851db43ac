-- actor.every and actor.on_start, on simulated nodes.
-- quick: schedules
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local json = require "phub.json"
local phub = require "phub"
local testing = require "phub.testing"

local MINUTE, HOUR, DAY = 60000, 3600000, 86400000
local MARCH_29 = 1774742400000 -- 2026, in UTC. Berlin's clocks go from 2:00 to 3:00 an hour later
local OCTOBER_25 = MARCH_29 + 210 * DAY -- and from 3:00 back to 2:00
local NIGHTLY, MINUTELY = { cron = "30 2 * * *", zone = "Europe/Berlin" }, { cron = "* * * * *" }

local function declare()
  local Job = actor("job", { state = { runs = {} }, sleep_after = 20000 })
  function Job.set(_, when, method, ...) actor.every(when, method or "run", ...) end
  function Job.stop(_, method) return actor.cancel(method or "run") end
  function Job:run(value) self.runs[#self.runs + 1], self.value = actor.now(), value and json.encode(value) end
  function Job:run_slowly()
    self:run()
    actor.step("work", function() phub.process.sleep(5000) end)
  end
  function Job:run_twice()
    self:run()
    if #self.runs == 2 then assert(actor.cancel "run_twice") end
  end
  function Job:check() return self.is_open or nil, "closed" end
  function Job:run_if_open()
    assert(self:check())
    self:run()
  end
  function Job:open() self.is_open = true end
  function Job:get() return self end
end

local function start(time, nodes)
  local folder = folders.new()
  return testing.cluster { nodes = nodes or 1, time = time, rehearse = true, timeout = 600000, setup = function()
    declare()
    actor.start { storage = folder .. "/" .. phub.node.self(), cluster_size = nodes }
  end }
end

local function call(cluster, method, ...)
  return cluster[1]:run(function(...)
    local job = actor "job"("j", { timeout = 60000 })
    return job[method](job, ...)
  end, ...)
end

-- The times of the runs since `origin`, in whole units.
local function runs(cluster, origin, unit)
  local list = {}
  for i, time in ipairs(call(cluster, "get").runs) do list[i] = (time - origin) // unit end
  return list
end

local function sleep_until(cluster, time) cluster:sleep(time - cluster[1]:run(actor.now)) end

-- An outage of the only node, until that time.
local function skip_to(cluster, time)
  cluster[1]:kill()
  cluster[1]:set_time(time)
  cluster[1]:start()
end

after_each(folders.remove)

describe("actor.every", function()
  for name, when in pairs { ["an interval"] = MINUTE, ["a cron expression"] = MINUTELY } do
    describe("with " .. name, function()
      it("does not drift, keeps its due time when it is set again, and ends with actor.cancel", function()
        local cluster <close> = start(MARCH_29)
        local origin = when == MINUTE and cluster[1]:run(actor.now) or MARCH_29
        for _ = 1, 7 do
          call(cluster, "set", when, "run_slowly")
          cluster:sleep(45000)
        end
        assert.is_true(call(cluster, "stop", "run_slowly"))
        cluster:sleep(3 * MINUTE)
        assert.same({ 60, 120, 180, 240, 300 }, runs(cluster, origin, 1000))
      end)

      it("runs once after an outage, and once for a run that a crash has cut", function()
        local cluster <close> = start(MARCH_29)
        call(cluster, "set", when, "run_slowly")
        skip_to(cluster, MARCH_29 + 10.5 * MINUTE)
        sleep_until(cluster, MARCH_29 + 11 * MINUTE + 4000)
        cluster[1]:kill()
        cluster[1]:start()
        sleep_until(cluster, MARCH_29 + 13.5 * MINUTE)
        assert.same({ 10, 11, 12, 13 }, runs(cluster, MARCH_29, MINUTE))
      end)

      it("goes on after a refusal, and can be cancelled by its own method", function()
        local cluster <close> = start(MARCH_29)
        call(cluster, "set", when, "run_if_open")
        sleep_until(cluster, MARCH_29 + 2.5 * MINUTE)
        call(cluster, "open")
        sleep_until(cluster, MARCH_29 + 4.5 * MINUTE)
        assert.same({ 3, 4 }, runs(cluster, MARCH_29, MINUTE))
        cluster[1]:run(function() actor "job"("k"):set(when, "run_twice") end)
        cluster:sleep(5 * MINUTE)
        assert.equal(2, cluster[1]:run(function() return #actor "job"("k"):get().runs end))
      end)

      it("ends when a run is abandoned whose method a deploy has removed", function()
        local folder = folders.new()
        local cluster <close> = testing.cluster { nodes = 1, time = MARCH_29, setup = function()
          declare()
          if actor.now() < MARCH_29 + HOUR then actor "job".removed = function() end end
          actor.start { storage = folder }
        end }
        local function abandon()
          cluster:sleep(2 * MINUTE)
          return cluster[1]:run(function()
            return require "phub.app.operator.stuck".abandon("actors", "job:j") ~= nil
          end)
        end
        assert(call(cluster, "set", when, "removed"))
        skip_to(cluster, MARCH_29 + DAY)
        assert.same({ true, false }, { abandon(), abandon() })
        assert.is_true(call(cluster, "open"))
      end)

      for what, case in pairs {
        cancels = { minutes = { 60 } },
        ["sets a cron expression for"] = { minutes = { 60, 65, 70 }, new = { cron = "*/5 * * * *" } },
        ["sets an interval for"] = { minutes = { 60, 64, 68 }, new = 4 * MINUTE },
      } do
        it("obeys a migration that " .. what .. " the schedule of a suspended run", function()
          local folder = folders.new()
          local cluster <close> = testing.cluster { nodes = 1, time = MARCH_29, rehearse = true, setup = function()
            local is_fixed = actor.now() >= MARCH_29 + HOUR
            local Job = actor("job", { state = { runs = {} }, state_version = is_fixed and 2 or 1,
              migrate_state = function()
                if case.new then actor.every(case.new, "run") else actor.cancel "run" end
              end })
            function Job.set() actor.every(when, "run") end
            function Job:run()
              _G.assert(is_fixed, "as planned")
              phub.process.sleep(100)
              table.insert(self.runs, os.time() * 1000)
            end
            function Job:get() return self end
            actor.start { storage = folder }
          end }
          call(cluster, "set")
          cluster:sleep(2 * MINUTE)
          skip_to(cluster, MARCH_29 + HOUR)
          cluster:sleep(11 * MINUTE)
          assert.same(case.minutes, runs(cluster, MARCH_29, MINUTE))
        end)
      end

      it("keeps its arguments and its times through moves and failovers", function()
        local cluster <close> = start(MARCH_29, 3)
        call(cluster, "set", when, "run", { json.object(), {} })
        for i = 1, 6 do
          sleep_until(cluster, MARCH_29 + i * MINUTE + 10000)
          local node = cluster[i % 3 + 1]
          if i > 3 then node:kill() else node:stop() end
          cluster:sleep(15000)
          node:start()
        end
        assert.same({ 1, 2, 3, 4, 5, 6 }, runs(cluster, MARCH_29, MINUTE))
        assert.equal("[{},[]]", call(cluster, "get").value)
      end)
    end)
  end

  it("runs at the change that skips its time, and once when its time is repeated", function()
    local cluster <close> = start(MARCH_29 + 59 * MINUTE)
    call(cluster, "set", NIGHTLY)
    cluster:sleep(2 * MINUTE)
    assert.same({ 3600 }, runs(cluster, MARCH_29, 1000))
    for _, time in ipairs { -HOUR, 29 * MINUTE, 89 * MINUTE, DAY + 89 * MINUTE } do
      skip_to(cluster, OCTOBER_25 + time)
      cluster:sleep(2 * MINUTE)
    end
    assert.same({ -60, 30, 24 * 60 + 90 }, { table.unpack(runs(cluster, OCTOBER_25, MINUTE), 2) })
  end)

  it("does not run twice for a clock that is set back", function()
    local cluster <close> = start(MARCH_29 + 58 * MINUTE)
    call(cluster, "set", { cron = "0 1 * * *" })
    cluster[1]:set_time(MARCH_29 + 57 * MINUTE + 30000)
    for _ = 1, 30 do -- the actor stays awake, so its timer stays on the monotonic clock
      call(cluster, "get")
      cluster:sleep(10000)
    end
    assert.same({ 59 }, runs(cluster, MARCH_29, MINUTE))
  end)

  it("replaces another schedule of the same call", function()
    local cluster <close> = start(MARCH_29)
    local last = { cron = "4 1 * * *", zone = "Europe/Paris" }
    for _, when in ipairs { MINUTELY, 1000, 2 * MINUTE, { cron = "3 * * * *" }, last } do call(cluster, "set", when) end
    cluster:sleep(6 * MINUTE)
    assert.same({ 4 }, runs(cluster, MARCH_29, MINUTE))
  end)

  it("raises at once for a wrong schedule, and names the field", function()
    local cluster <close> = start()
    for when, problem in pairs {
      [0] = "ms", ["0 2 * * *"] = "such as { cron", [{}] = "cron: missing", [{ cron = "0 25 * * *" }] = "cron: hour",
      [{ cron = "@daily", zone = "Berlin" }] = "zone: ", [{ cron = "@daily", tz = "UTC" }] = "unknown option",
    } do
      assert.matches("actor.every: [^\n]*" .. problem, tostring(select(2, call(cluster, "set", when))))
    end
    assert.error_matches(function() actor.every(1000, "run") end, "only inside a method")
  end)
end)

describe("actor.on_start", function()
  it("runs on each node once actors can be called, and again after an error", function()
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 3, setup = function()
      declare()
      local attempts = 0
      actor.on_start(function()
        attempts = attempts + 1
        assert(actor "job"("j"):set(HOUR))
        if attempts == 1 then error "a first failure" end
        assert(actor "job"("j"):run())
      end)
      _G.begin = function() actor.start { storage = folder .. "/" .. phub.node.self(), cluster_size = 3 } end
    end }
    local function begin() _G.begin() end
    cluster[1]:run(begin)
    cluster:sleep(MINUTE)
    assert.not_matches("on_start", cluster:log())
    for i = 2, 3 do cluster[i]:run(begin) end
    cluster:sleep(MINUTE)
    assert.equal(3, #call(cluster, "get").runs)
    assert.equal(3, select(2, cluster:log():gsub("on_start has failed[^\n]*a first failure", "")))
    cluster[2]:run(function() actor.on_start(function() actor "job"("j"):run() end) end)
    cluster[3]:run(function() actor.on_start(error) end)
    cluster[3]:stop()
    cluster:sleep(1000)
    assert.equal(4, #call(cluster, "get").runs)
    assert.error_matches(function() actor.on_start "f" end, "a function expected")
  end)
end)
