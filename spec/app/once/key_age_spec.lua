-- extra: many simulated outages and deploys
-- A key ages only while its actor could have been served (doc/dev/uptime.md).
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local late_timers = require "spec.app.support.late_timers"
local testing = require "phub.testing"

local LIFETIME, WALLETS, SETTLING_MS = 150000, 12, 3000
local SOURCE = [[
local actor = require "phub.actor"
for name, ms in pairs { sleeper = 1000, waker = 1000000000 } do
  local Wallet = actor(name, { state = { n = 0 }, sleep_after = ms })
  function Wallet:pay() self.n = self.n + 1 return self.n end
  function Wallet:visit() self.visits = (self.visits or 0) + 1 end
  function Wallet:fail_for(ms) actor.after(0, "check", actor.now() + ms) end
  function Wallet:check(time) assert(require "phub.app.core".wall() >= time) end
end
]]

local function write(source)
  local path = folders.new() .. "/app.lua"
  assert(io.open(path, "w")):write(source):close()
  return path
end

-- Returns how many wallets have paid more than once.
local function pay(node)
  return node:run(function()
    local count = 0
    for i = 1, WALLETS do
      for _, name in ipairs { "sleeper", "waker" } do
        local n = _G.assert(actor(name)(i, { key = "k", key_lifetime = LIFETIME, timeout = 60000 }):pay())
        if n > 1 then count = count + 1 end
      end
    end
    return count
  end)
end

local function each(c, verb, ...)
  for _, i in ipairs { ... } do c[i][verb](c[i]) end
end

local function set_rows(c, condition)
  for _, id in ipairs { "sleeper:1", "waker:1" } do c.database:set_row(id, condition) end
end

local function with_migration(text)
  return (SOURCE:gsub("sleep_after", "state_version = 2, migrate_state = " .. text .. ", %0"))
end

-- Nobody calls, and the fix comes before the alarms of the sleepers.
local function unnoticed_deploy(bad, fixed)
  return function(c)
    c:deploy(write(bad))
    c:sleep(LIFETIME)
    c:deploy(write(fixed))
    c:sleep(LIFETIME // 2)
  end
end

local RENAMED = SOURCE:gsub("sleeper", "other")

local FAULTS = {
  ["an unnoticed deploy without their type"] = { unnoticed_deploy(RENAMED, SOURCE), spares = WALLETS },
  ["an unnoticed deploy without their type on the only node"] =
    { unnoticed_deploy(RENAMED, SOURCE), spares = WALLETS, nodes = 1 },
  ["an unnoticed failing migration that is rolled back"] = { unnoticed_deploy(with_migration "error", SOURCE) },
  ["an unnoticed failing migration that is fixed"] =
    { unnoticed_deploy(with_migration "error", with_migration "function(saved) return saved end") },
  ["frozen nodes"] = { function(c)
    each(c, "pause", 1, 2, 3)
    c:sleep(2 * LIFETIME)
    each(c, "resume", 1, 2, 3)
  end },
  ["many partitions that end before they are detected"] = { only = "directories", function(c)
    for _ = 1, 60 do
      c:cut({ 1 }, { 2 }, { 3 })
      c:sleep(4000)
      c:heal()
      c:sleep(1500)
    end
  end },
  ["the absence of both copies, while a majority serves"] = { only = "directories", nodes = 5, function(c)
    c[1]:run(function() for i = 101, 200 do actor "sleeper"(i):pay() end end) -- so that each pair has some
    c:sleep(3000)
    c:cut({ 1, 2, 3 }, { 4, 5 })
    c:sleep(LIFETIME)
    c:heal()
    c:sleep(LIFETIME // 2)
  end },
  ["an outage that one node sits out"] = { only = "directories", function(c)
    each(c, "kill", 2, 3)
    c:sleep(2 * LIFETIME)
    each(c, "start", 2, 3)
  end },
  ["a full database"] = { only = "PostgreSQL", function(c)
    c.database:fill(true)
    c:sleep(LIFETIME)
    c.database:fill(false)
    c:sleep(LIFETIME // 2)
  end },
  ["locked rows"] = { only = "PostgreSQL", function(c)
    set_rows(c, "locked")
    c[1]:run(function() actor "sleeper"(1, { timeout = 3000 }):check(0) end)
    c:sleep(LIFETIME)
    set_rows(c, "healthy")
    c:sleep(LIFETIME // 2)
  end, spares = WALLETS + 1 },
  ["an unreadable row during a failover"] = { only = "PostgreSQL", function(c)
    local holder = c[1]:run(function() return require "phub.app.core".get_pid("actors", "waker:1").node end)
    local node = c[tonumber(holder:match "%d+")]
    c.database:set_row("waker:1", "unreadable")
    node:kill()
    c:sleep(LIFETIME)
    c.database:set_row("waker:1", "healthy")
    c:sleep(LIFETIME // 2)
    node:start()
  end, spares = 1 },
  ["the unreadable row of a sleeper, which a call meets late"] = { only = "PostgreSQL", function(c)
    c.database:set_row("sleeper:1", "unreadable")
    c:sleep(LIFETIME - 20000)
    c[1]:run(function() actor "sleeper"(1, { timeout = 3000 }):check(0) end)
    c:sleep(20000)
    c.database:set_row("sleeper:1", "healthy")
    c:sleep(LIFETIME // 2)
  end, spares = WALLETS },
  ["a deploy that cannot start their actors"] = { function(c)
    c:deploy(write(with_migration "error"))
    c:sleep(2 * LIFETIME)
    c:deploy(write(SOURCE))
  end },
  ["a shorter deploy in which their actors have failed to start"] = { function(c)
    c:deploy(write(with_migration "error"))
    c[1]:run(function()
      for i = 1, WALLETS do actor "sleeper"(i, { timeout = 500 }):check(0) end
    end)
    c:sleep(LIFETIME)
    c:deploy(write(SOURCE))
    c:sleep(LIFETIME // 2)
  end },
  ["repeated suspensions"] = { function(c)
    for _ = 1, 8 do
      c[1]:run(function()
        for i = 1, WALLETS do _G.assert(actor "sleeper"(i):fail_for(30000) and actor "waker"(i):fail_for(30000)) end
      end)
      c:sleep(35000)
    end
  end },
}

local ROUTINES = {
  ["beside a dead node"] = { function(c, round) if round == 1 then c[3]:kill() end end },
  ["with frequent deploys"] = { function(c) c:deploy(write(SOURCE)) end },
  ["while other types come and go"] = { function(c, round)
    c:deploy(write(SOURCE .. ("actor('type%d', { state = {} })"):format(round)))
  end },
  ["with frequent restarts of the only node"] = { nodes = 1, function(c)
    c[1]:kill()
    c[1]:start()
  end },
}

-- The claim of such a row succeeds, so only a save shows the fault. A sleeper's alarm comes after 1.4 lifetimes.
local function unsavable_row(lifetimes, meet, is_before_timer)
  local spares = lifetimes < 1.4 and WALLETS or 1 -- the other sleepers have removed their keys by then
  return { only = "PostgreSQL", spares = spares, function(c)
    c.database:set_row("sleeper:1", "unsavable")
    c:sleep(lifetimes * LIFETIME)
    if is_before_timer then
      late_timers.set_clocks_back(c, lifetimes * LIFETIME - LIFETIME // 3 + 2 * SETTLING_MS)
      late_timers.delay(c)
    end
    c[1]:run(function() meet(actor "sleeper") end)
    c:sleep(LIFETIME // 4)
    c.database:set_row("sleeper:1", "healthy")
    c:sleep(math.max(1.3 - lifetimes, 0) * LIFETIME)
  end }
end

FAULTS["the unsavable row of a sleeper, which its alarm meets"] = unsavable_row(2, function() end)
for title, meet in pairs {
  ["a call"] = function(wallets) wallets(1, { timeout = 3000 }):visit() end,
  ["a call with a shorter key"] = function(wallets)
    wallets(1, { timeout = 3000, key = "short", key_lifetime = LIFETIME // 10 }):visit()
  end,
  ["a repetition"] = function(wallets) wallets(1, { timeout = 3000, key = "k", key_lifetime = LIFETIME }):pay() end,
} do
  for _, lifetimes in ipairs { 0.5, 0.9, 1.2, 1.35 } do
    local fault = ("the unsavable row of a sleeper, which %s meets after %g lifetimes"):format(title, lifetimes)
    FAULTS[fault] = unsavable_row(lifetimes, meet)
    FAULTS[fault .. " before its timer"] = unsavable_row(lifetimes, meet, true)
  end
end

for name, url in pairs { directories = false, PostgreSQL = "postgresql:///keys" } do
  local function start(nodes)
    local c = testing.cluster { nodes = nodes, actors = { write(SOURCE), storage = url or nil } }
    pay(c[1])
    c:sleep(SETTLING_MS)
    return c
  end

  describe("with " .. name .. ", keys", function()
    after_each(folders.remove)

    for title, fault in pairs(FAULTS) do
      if (fault.only or name) == name then
        it("outlast " .. title .. ", and expire later", function()
          local c <close> = start(fault.nodes)
          fault[1](c)
          assert.equal(fault.spares and 2 * WALLETS - fault.spares or 0, pay(c[1]))
          c:sleep(1.5 * LIFETIME)
          assert.equal(2 * WALLETS, pay(c[1]))
        end)
      end
    end

    it("that have expired in a sleep count as new for the call that ends it", function()
      local c <close> = start()
      local function pay_with_short_key()
        local payments = 0
        for i = 1, WALLETS do
          payments = payments + _G.assert(actor "sleeper"(i, { key = "short", key_lifetime = LIFETIME // 10 }):pay())
        end
        return payments
      end
      assert.equal(2 * WALLETS, c[1]:run(pay_with_short_key))
      c:sleep(LIFETIME // 2)
      assert.equal(3 * WALLETS, c[1]:run(pay_with_short_key))
      c:sleep(LIFETIME // 2)
      late_timers.set_clocks_back(c, LIFETIME // 2 - SETTLING_MS)
      late_timers.delay(c)
      assert.equal(4 * WALLETS, c[1]:run(pay_with_short_key))
    end)

    for title, routine in pairs(ROUTINES) do
      it("expire " .. title, function()
        local c <close> = start(routine.nodes)
        for round = 1, 8 do
          routine[1](c, round)
          c:sleep(LIFETIME // 5)
        end
        assert.equal(2 * WALLETS, pay(c[1]))
      end)
    end
  end)
end

describe("with PostgreSQL, a sleeper's key", function()
  after_each(folders.remove)

  it("outlasts a crash between the commit of a save that was held up and the next one", function()
    local c <close> = testing.cluster { nodes = 1, actors = { write(SOURCE), storage = "postgresql:///keys" } }
    pay(c[1])
    c:sleep(SETTLING_MS)
    c.database:set_row("sleeper:1", "unsavable")
    c:sleep(2 * LIFETIME)
    c[1]:run(function()
      local core = require "phub.app.core"
      function core.once_take_hold_up()
        _G.has_committed = true
        core.sleep(10 * LIFETIME)
      end
    end)
    c.database:set_row("sleeper:1", "healthy")
    c:sleep(SETTLING_MS)
    assert.is_true(c[1]:run(function() return _G.has_committed end))
    c[1]:kill()
    c[1]:start()
    c:sleep(SETTLING_MS)
    assert.equal(2 * WALLETS - 1, pay(c[1]))
  end)
end)

describe("with PostgreSQL, the key of an awake actor", function()
  after_each(folders.remove)

  it("expires beside a bad row of its type, although its calls keep being rolled back", function()
    local c <close> = testing.cluster { nodes = 1, actors = { write(SOURCE), storage = "postgresql:///keys" } }
    pay(c[1])
    c.database:set_row("waker:2", "unsavable")
    c[1]:run(function() actor "waker"(2, { timeout = 100 }):visit() end)
    for _ = 1, 30 do
      assert.is_true(c[1]:run(function() return select(2, actor "waker"(1):check(math.huge)).rolled_back end))
      c:sleep(LIFETIME // 20)
    end
    assert.equal(2, c[1]:run(function() return actor "waker"(1, { key = "k", key_lifetime = LIFETIME }):pay() end))
  end)

  it("expires although its saves keep meeting brief locks", function()
    local c <close> = testing.cluster { nodes = 1, actors = { write(SOURCE), storage = "postgresql:///keys" } }
    pay(c[1])
    for _ = 1, 16 do
      c.database:set_row("waker:1", "locked")
      local err = c[1]:run(function() return select(2, actor "waker"(1, { timeout = 100 }):visit()) end)
      assert.equal("timeout", err.code)
      c.database:set_row("waker:1", "healthy")
      c:sleep(LIFETIME // 10)
    end
    assert.equal(2 * WALLETS, pay(c[1]))
  end)
end)

describe("with PostgreSQL, new keys", function()
  after_each(folders.remove)

  it("do not age by the time that another node has served while their nodes were paused", function()
    local c <close> = testing.cluster { nodes = 3, actors = { write(SOURCE), storage = "postgresql:///keys" } }
    c[3]:run(function() actor "waker"(0, { key = "k", key_lifetime = 10 * LIFETIME }):pay() end)
    c:sleep(3000)
    each(c, "pause", 1, 2)
    c:sleep(1.3 * LIFETIME)
    c[3]:kill()
    c:sleep(30000)
    each(c, "resume", 1, 2)
    pay(c[1])
    c:sleep(3000)
    each(c, "kill", 1, 2)
    each(c, "start", 1, 2, 3)
    assert.equal(0, pay(c[1]))
    c:sleep(LIFETIME // 2)
    assert.equal(0, pay(c[1]))
  end)

  it("do not age by the time that the other side of a partition has counted", function()
    local c <close> = testing.cluster { nodes = 2, actors = { write(SOURCE), storage = "postgresql:///keys" } }
    c:cut({ 1 }, { 2 })
    c:sleep(20000)
    c[2]:run(function() actor "waker"(0, { key = "k", key_lifetime = 10 * LIFETIME }):pay() end)
    c:sleep(1.2 * LIFETIME)
    pay(c[1])
    c:sleep(3000)
    c[1]:kill()
    c:sleep(10000)
    assert.equal(0, pay(c[2]))
    c:sleep(LIFETIME // 2)
    assert.equal(0, pay(c[2]))
  end)
end)
