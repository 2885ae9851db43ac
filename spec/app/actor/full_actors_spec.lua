-- A full actor refuses callers, and loses no work that it has accepted. The totals are lowered, so that tests are quick.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local MINUTE = 60000

local function declare()
  local format, room = require "phub.app.rows.format", require "phub.app.actor.timers.room"
  local Box = actor("box", { state = { booked = {} },
    rows = { plain = {}, chat = { keep = 5 }, archive = { keep = 20 } } })
  format.MAX_ROWS, format.MAX_BYTES = 20, 10000
  room.MAX_TIMERS, room.MAX_BYTES = 5, 1000

  function Box.fill(_, name, count, bytes)
    for _ = 1, count do actor.rows(name):append(("x"):rep(bytes or 1)) end
  end
  function Box.clear() actor.rows "plain":clear() end
  function Box.count(_, name) return actor.rows(name):count() end
  function Box:get() return self.booked end
  function Box:book(value)
    actor.rows "plain":append(value)
    table.insert(self.booked, value)
  end
  function Box.relay(_, name, value) assert(Box(name):book(value)) end
  function Box.cast(_, name, method, ...)
    local box = Box(name, { cast = true })
    box[method](box, ...)
  end
  function Box.after(_, ...) actor.after(...) end
  function Box.every(_, ...) actor.every(...) end
  function Box.cancel(_, ...) return actor.cancel(...) end
  function Box.idle() end
  function Box.plan_late(_, count)
    actor.step("effect", function() end)
    for i = 1, count do actor.after(60 * MINUTE, "idle", i) end
  end
  function Box:plan_bookings(count)
    self:fill("plain", 20)
    actor.step("effect", function() end)
    for i = 1, count do actor.after(1000 + i, "book", i) end
  end
  function Box.swap(_, old, new)
    actor.cancel("idle", old)
    actor.after(60 * MINUTE, "idle", new)
  end
  function Box:chain(text)
    table.insert(self.booked, #text)
    if #text < 4000 then actor.after(1000, "chain", text .. text) end
  end
  function Box:try_and_wait()
    self.booked = { (pcall(actor.after, 60 * MINUTE, "idle", "a")), (pcall(actor.after, 60 * MINUTE, "idle", "b")) }
    actor.step("wait", function() phub.process.sleep(5000) end)
  end
end

local function start()
  local folder = folders.new()
  local cluster = testing.cluster { nodes = 1, rehearse = true, timeout = 10 * MINUTE, setup = function()
    declare()
    actor.start { storage = folder }
  end }
  local function call(name, method, ...)
    return cluster[1]:run(function(...)
      local box = actor "box"(name)
      return box[method](box, ...)
    end, ...)
  end
  return cluster, call
end

local function restart(cluster)
  cluster[1]:kill()
  cluster[1]:start()
end

local function reason_of(_, err) return err and err.reason end

after_each(folders.remove)

describe("an actor that is full of rows", function()
  it("leaves casts in their outbox, and runs them in order once there is room", function()
    local cluster <close>, call = start()
    assert(call("full", "fill", "plain", 20))
    for value = 1, 3 do assert(call("sender", "cast", "full", "book", value)) end
    assert(call("sender", "cast", "relay", "relay", "full", 4))
    cluster:sleep(MINUTE)
    assert.equal("too_large", reason_of(call("full", "book", 0)))
    restart(cluster)
    assert(call("full", "clear"))
    cluster:sleep(MINUTE)
    local booked = call("full", "get")
    for i = #booked, 1, -1 do
      if booked[i] == 4 then table.remove(booked, i) end
    end
    assert.same({ { 1, 2, 3 }, 4 }, { booked, call("full", "count", "plain") })
  end)

  it("runs a call that is repeated under its key once there is room", function()
    local cluster <close>, call = start()
    local function book() return actor "box"("full", { key = "delivery" }):book "paid" end
    assert(call("full", "fill", "plain", 20))
    assert.equal("too_large", reason_of(cluster[1]:run(book)))
    assert(call("full", "clear"))
    cluster:sleep(3 * MINUTE)
    assert(cluster[1]:run(book))
    assert.same({ "paid" }, call("full", "get"))
  end)

  it("drops a cast whose row could never fit", function()
    local cluster <close>, call = start()
    assert(call("sender", "cast", "box", "fill", "plain", 1, 2 << 20))
    assert(call("sender", "cast", "box", "book", 1))
    cluster:sleep(1000)
    assert.same({ 1 }, call("box", "get"))
  end)

  for name, timer in pairs {
    ["a timer"] = { "after", 1000 },
    ["the run of an interval"] = { "every", 30 * MINUTE },
    ["the run of a cron schedule"] = { "every", { cron = "*/30 * * * *" } },
  } do
    it("tries " .. name .. " again, and answers calls meanwhile", function()
      local cluster <close>, call = start()
      assert(call("full", "fill", "plain", 20))
      cluster:sleep(30 * MINUTE - cluster[1]:run(function() return actor.now() end) % (30 * MINUTE) + 1000)
      assert(call("full", timer[1], timer[2], "book", "late"))
      cluster:sleep(32 * MINUTE)
      restart(cluster)
      assert.same({}, call("full", "get"))
      assert(call("full", "clear"))
      cluster:sleep(5 * MINUTE)
      assert.same({ "late" }, call("full", "get"))
      cluster:sleep(24 * MINUTE)
      assert.equal(timer[1] == "every" and 2 or 1, #call("full", "get"))
    end)
  end

  it("answers calls at once while many timers wait for room, and then runs them in order", function()
    local cluster <close>, call = start()
    local values = {}
    assert(call("full", "plan_bookings", 20))
    for value = 1, 20 do
      values[value] = value
      cluster:sleep(5000)
      assert.same({}, call("full", "get"))
    end
    assert(call("full", "clear"))
    cluster:sleep(MINUTE)
    assert.same(values, call("full", "get"))
  end)

  it("refuses instead of dropping kept rows for a collection that takes most of the room", function()
    local _ <close>, call = start()
    assert(call("rows", "fill", "plain", 17) and call("rows", "fill", "chat", 3))
    assert.equal("too_large", reason_of(call("rows", "fill", "chat", 1)))
    assert(call("bytes", "fill", "plain", 1, 8000) and call("bytes", "fill", "chat", 2, 800))
    assert.equal("too_large", reason_of(call("bytes", "fill", "chat", 1, 800)))
    assert.same({ 3, 2 }, { call("rows", "count", "chat"), call("bytes", "count", "chat") })
  end)

  it("accepts a row that takes the place of a kept one", function()
    local _ <close>, call = start()
    assert(call("box", "fill", "plain", 15) and call("box", "fill", "chat", 9))
    assert.equal(5, call("box", "count", "chat"))
  end)

  it("drops the rows of its largest collection with keep", function()
    local _ <close>, call = start()
    assert(call("box", "fill", "plain", 2) and call("box", "fill", "archive", 30) and call("box", "fill", "chat", 4))
    assert.same({ 14, 4 }, { call("box", "count", "archive"), call("box", "count", "chat") })
  end)
end)

describe("the timers of an actor", function()
  it("have a total count and a total size", function()
    local _ <close>, call = start()
    for i = 1, 5 do assert(call("many", "after", MINUTE, "idle", i)) end
    assert.equal("too_large", reason_of(call("many", "after", MINUTE, "idle", 6)))
    assert.equal("too_large", reason_of(call("many", "every", MINUTE, "idle", 1)))
    assert(call("large", "after", MINUTE, "idle", ("a"):rep(600)))
    assert.equal("too_large", reason_of(call("large", "after", MINUTE, "idle", ("b"):rep(600))))
    assert(call("large", "cancel", "idle", ("a"):rep(600)) and call("large", "after", MINUTE, "idle", ("b"):rep(600)))
  end)

  it("exceed it after an effect, and may then be replaced and cancelled", function()
    local cluster <close>, call = start()
    assert(call("box", "plan_late", 8))
    restart(cluster)
    assert(call("box", "after", MINUTE, "idle", 1) and call("box", "swap", 2, 20) and call("box", "cancel", "idle", 3))
    assert.equal("too_large", reason_of(call("box", "after", MINUTE, "idle", 3)))
  end)

  it("may each set a successor, and make room for a cast when they fire", function()
    local cluster <close>, call = start()
    for i = 1, 4 do assert(call("box", "after", 2 * MINUTE, "idle", i)) end
    assert(call("box", "after", 1000, "chain", ("x"):rep(500)))
    cluster:sleep(500)
    assert(call("sender", "cast", "box", "after", 0, "book", "cast"))
    cluster:sleep(5 * MINUTE)
    assert.same({ 500, 1000, 2000, 4000, "cast" }, call("box", "get"))
  end)

  it("are refused at the same place in a replay and a rehearsal", function()
    local cluster <close>, call = start()
    for i = 1, 4 do assert(call("box", "after", 60 * MINUTE, "idle", i)) end
    assert(call("sender", "cast", "box", "try_and_wait"))
    cluster:sleep(1000)
    restart(cluster)
    cluster:sleep(MINUTE)
    assert.same({ true, false }, call("box", "get"))
  end)
end)
