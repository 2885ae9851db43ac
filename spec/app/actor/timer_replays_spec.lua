-- Timers keep their due times through crashes, suspensions and migrations, and leave nothing behind.
local actor = require "phub.actor"
local core = require "phub.app.core"
local folders = require "spec.support.folders"
local gen_server = require "phub.gen_server"
local http = require "phub.http"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"

local SECOND, MINUTE, HOUR = 1000, 60000, 3600000
local FRIDAY = 1700179200000 -- 00:00 UTC

local function declare()
  local Clock = actor("clock", { state = { runs = {} }, reads = { "list" } })
  function Clock:list() return self.runs end
  function Clock:note(name) table.insert(self.runs, name .. " " .. (actor.now() - FRIDAY) // MINUTE) end
  function Clock.charge() assert(http.request { url = "http://bank.test/", method = "POST" }) end
  function Clock:bill(name)
    self:note(name)
    self.charge()
  end
  function Clock.set(_, how, when, ...) actor[how](when, ...) end
  function Clock.set_around_sleep()
    actor.after(60 * MINUTE, "note", "first")
    process.sleep(50 * MINUTE)
    actor.after(20 * MINUTE, "note", "second")
  end
  function Clock:set_and_charge(timers)
    for _, timer in ipairs(timers) do self:set(timer[1], timer[2], "note", timer[3]) end
    self.charge()
  end
  function Clock:step_and_set()
    actor.step("work", function() process.sleep(10 * MINUTE) end)
    actor.after(HOUR, "note", "late")
    if not _G.is_fixed then error "a bug" end
    self:note "set"
  end
  function Clock:cancel_and_charge()
    self:note(("%s %s"):format(actor.cancel("note", "due"), actor.cancel("note", "due")))
    self.charge()
  end
  function Clock.cancel(_, ...) return actor.cancel(...) end
  function Clock.set_and_cancel()
    actor.after(HOUR, "note", "brief")
    return actor.cancel("note", "brief")
  end

  local Order = actor("order", {})
  function Order.refuse() return nil, "no_funds" end
  function Order.place(_, method, ...)
    local clock = Clock "c"
    assert(clock[method](clock, ...) ~= nil)
    assert(Order "other":refuse())
  end
end

local function start(options)
  local folder, bank = folders.new(), { is_up = not (options and options.is_bank_down) }
  local cluster = testing.cluster { nodes = 1, time = FRIDAY, timeout = 10 * HOUR,
    http = function() return bank.is_up and { status = 200 } or nil end,
    setup = function()
      declare()
      actor.start { storage = folder .. "/data" }
    end }
  return cluster, bank
end

local function cast(cluster, method, ...)
  cluster[1]:run(function(...)
    local clock = actor "clock"("c", { cast = true })
    assert(clock[method](clock, ...))
  end, ...)
end

local function runs(cluster) return cluster[1]:run(function() return assert(actor "clock" "c":list()) end) end

describe("a replay", function()
  after_each(folders.remove)

  it("counts a delay from the time of the journal", function()
    local cluster <close> = start()
    cast(cluster, "set_around_sleep")
    cluster:sleep(45 * MINUTE)
    cluster[1]:kill()
    cluster[1]:start()
    cluster:sleep(HOUR)
    assert.same({ "first 60", "second 70" }, runs(cluster))
  end)

  it("does so behind the journal's last entry, where actor.now() is still the old time", function()
    local cluster <close> = start()
    cast(cluster, "step_and_set")
    cluster:sleep(40 * MINUTE)
    cluster[1]:run(function() _G.is_fixed = true end)
    cluster:sleep(2 * HOUR)
    assert.same({ "set 10", "late 70" }, runs(cluster))
  end)

  it("gets the same results from actor.cancel for a timer that has become overdue", function()
    local cluster <close>, bank = start { is_bank_down = true }
    cast(cluster, "set", "after", MINUTE, "note", "due")
    cast(cluster, "cancel_and_charge")
    cluster:sleep(10 * MINUTE)
    bank.is_up = true
    cluster:sleep(10 * MINUTE)
    assert.same({ "true false 0" }, runs(cluster))
  end)

  it("fires overdue timers in the order of their due times, among those that were saved", function()
    local cluster <close>, bank = start { is_bank_down = true }
    cast(cluster, "set", "after", 25 * MINUTE, "note", "c")
    cast(cluster, "set_and_charge", { { "after", 40 * MINUTE, "e" }, { "at", FRIDAY + 30 * MINUTE, "d" },
      { "every", { cron = "20 0 * * *" }, "b" }, { "after", 10 * MINUTE, "a" } })
    cluster:sleep(HOUR)
    bank.is_up = true
    cluster:sleep(HOUR)
    assert.equal("abcde", (table.concat(runs(cluster)):gsub("[%d ]", "")))
  end)

  it("keeps the phase of an interval that it sets", function()
    local cluster <close>, bank = start { is_bank_down = true }
    cast(cluster, "set_and_charge", { { "every", HOUR, "tick" } })
    cluster:sleep(150 * MINUTE)
    bank.is_up = true
    cluster:sleep(HOUR)
    assert.same({ "tick 150", "tick 180" }, runs(cluster))
  end)

  for name, when in pairs { ["a cron schedule"] = { cron = "0 * * * *" }, ["an interval"] = HOUR } do
    it("of " .. name .. " is followed by one run for the times that the suspension has missed", function()
      local cluster <close>, bank = start { is_bank_down = true }
      cast(cluster, "set", "every", when, "bill", "bill")
      cluster:sleep(210 * MINUTE)
      bank.is_up = true
      cluster:sleep(HOUR)
      assert.same({ "bill 60", "bill 210", "bill 240" }, runs(cluster))
    end)

    it("of " .. name .. " that misses no time is followed by none", function()
      local cluster <close>, bank = start { is_bank_down = true }
      cast(cluster, "set", "every", when, "bill", "bill")
      cluster:sleep(90 * MINUTE)
      bank.is_up = true
      cluster:sleep(HOUR)
      assert.same({ "bill 60", "bill 120" }, runs(cluster))
    end)
  end

  it("of a server that is no actor counts the sleeps that it repeats", function()
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 1, time = FRIDAY, setup = function()
      local server = { init = function() return {} end, handle_call = function(state) return state.fired_at or 0 end }
      function server.handle_info(state) state.fired_at = core.wall() end
      function server.handle_cast()
        gen_server.step("first", function() end)
        process.sleep(MINUTE)
        gen_server.timer("alarm", HOUR)
        gen_server.step("second", function() process.sleep(10 * MINUTE) end)
      end
      package.loaded.alarm = { start_link = function() return gen_server.start_link(server) end }
      assert(phub.start_link { hub_id = "h", storage = folder .. "/data",
        partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 } })
    end }
    cluster[1]:run(function()
      assert(phub.cast("h", { id = "a", start = { "alarm", "start_link" }, durable = true, exactly_once = true }, "go"))
    end)
    cluster:sleep(9 * MINUTE)
    cluster[1]:kill()
    cluster[1]:start()
    cluster:sleep(2 * HOUR)
    assert.equal(61, (cluster[1]:run(function() return phub.call("h", "a", "get") end) - FRIDAY) // MINUTE)
  end)
end)

describe("a timer that a migration sets in place of a suspended one", function()
  after_each(folders.remove)

  local APP = [[
    local actor = require "phub.actor"
    local journal = require "phub.app.once.replay.journal"
    local Feed = actor("feed", { state = { polls = 0 }, reads = { "count" }, %s })
    function Feed:begin() %s end
    function Feed:poll() %s self.polls = self.polls + 1 end
    function Feed:count() return self.polls end
  ]]
  local MIGRATION =
    [[state_version = 2, migrate_state = function() actor.cancel "poll" actor.after(3600000, "poll") end]]
  local AS_0_8_0 = [[require "phub.app.core".once_saved_due = function() end ]]

  local function write(path, ...)
    local file <close> = assert(io.open(path, "w"))
    file:write(APP:format(...))
    return path
  end

  for _, first in ipairs { 'actor.every(60000, "poll")', 'actor.after(60000, "poll")' } do
    for journal, prelude in pairs { ["this release"] = "", ["0.8.0"] = AS_0_8_0 } do
      it(("fires, after %s and a journal of %s"):format(first, journal), function()
        local folder = folders.new()
        local cluster <close> =
          testing.cluster { nodes = 1, actors = write(folder .. "/1.lua", "", first, prelude .. 'error "a bug"') }
        local function count() return cluster[1]:run(function() return actor "feed" "f":count() end) end
        cluster[1]:run(function() assert(actor "feed" "f":begin()) end)
        cluster:sleep(2 * MINUTE)
        cluster:deploy(write(folder .. "/2.lua", MIGRATION, first, ""))
        cluster:sleep(50 * MINUTE)
        assert.equal(1, count())
        cluster:sleep(3 * HOUR)
        assert.equal(2, count())
      end)
    end
  end

  local UNRELATED_MIGRATION = "state_version = 2, migrate_state = function() end"
  for behind_ms, options in pairs { [30 * SECOND] = UNRELATED_MIGRATION, [HOUR] = "" } do
    it(("is not assumed if 0.8.0 has fired a timer with its clock %d ms behind"):format(behind_ms), function()
      local folder, first = folders.new(), 'actor.after(60000, "poll")'
      local cluster <close> = testing.cluster { nodes = 1, time = FRIDAY,
        actors = write(folder .. "/1.lua", "", first, AS_0_8_0 .. 'error "a bug"') }
      cluster[1]:run(function() assert(actor "feed" "f":begin()) end)
      cluster[1]:kill()
      cluster[1]:set_time(FRIDAY - behind_ms)
      cluster[1]:start()
      cluster:sleep(2 * MINUTE)
      cluster:deploy(write(folder .. "/2.lua", options, first, ""))
      cluster:sleep(2 * HOUR)
      assert.equal(1, cluster[1]:run(function() return actor "feed" "f":count() end))
    end)
  end
end)

describe("an actor", function()
  after_each(folders.remove)

  it("stores nothing of timers that have fired or were cancelled", function()
    local cluster <close> = start()
    local saved = cluster[1]:run(function()
      local clock = actor "clock" "c"
      assert(clock:set("after", HOUR, "cancel", "note", "running"))
      assert(clock:set("after", 10, "cancel", "note", "has fired"))
      assert(clock:set("after", HOUR, "note", "was cancelled"))
      assert(clock:cancel("note", "was cancelled"))
      assert.is_false(clock:cancel("note", "was never set"))
      process.sleep(SECOND)
      return assert(require "phub.hub.states".read_one("actors", "clock:c", SECOND))
    end)
    assert.matches("running", saved)
    for _, text in ipairs { "has fired", "was cancelled", "was never set" } do assert.not_matches(text, saved) end
  end)

  local function outcome_after(...)
    local cluster <close> = start()
    return cluster[1]:run(function(...)
      local clock = actor "clock" "c"
      assert(clock:set("every", HOUR, "note", "interval"))
      assert(clock:set("every", { cron = "@daily" }, "note", "cron"))
      assert(clock:set("at", FRIDAY + HOUR, "note", "time"))
      process.sleep(SECOND)
      local _, err = actor "order" "o":place(...)
      return err.suspended and "suspended" or err.code
    end, ...)
  end

  it("has had no effect if its call leaves the timers as they were", function()
    assert.equal("refused", outcome_after("cancel", "note", "unknown"))
    assert.equal("refused", outcome_after("set", "every", HOUR, "note", "interval"))
    assert.equal("refused", outcome_after("set", "every", { cron = "@daily" }, "note", "cron"))
    assert.equal("refused", outcome_after("set", "at", FRIDAY + HOUR, "note", "time"))
    assert.equal("refused", outcome_after "set_and_cancel")
  end)

  it("has had one if its call changes a timer", function()
    assert.equal("suspended", outcome_after("cancel", "note", "time"))
    assert.equal("suspended", outcome_after("set", "every", MINUTE, "note", "interval"))
    assert.equal("suspended", outcome_after("set", "at", FRIDAY + HOUR + SECOND, "note", "time"))
  end)
end)
