-- Selective receive, timers and registered names as in OTP, beside process_spec's.
local process = require "phub.process"
local inside = require "spec.support.inside"
local later_timer = require "spec.support.timer"

local soon, flush, ended, code = inside.soon, inside.flush, inside.ended, inside.code

local function is(value)
  return function(msg) return msg == value end
end

describe("a selective receive", function()
  it("takes the oldest that fits and keeps the order of the others, however often", inside(function()
    local me = process.self()
    for i = 1, 12 do process.send(me, i) end
    for _, wanted in ipairs { 12, 1, 7, 6 } do assert.equal(wanted, process.receive(is(wanted))) end
    assert.equal(2, process.receive(function(m) return m % 2 == 0 end))
    assert.same({ 3, 4, 5, 8, 9, 10, 11 }, flush())
  end))

  it("of 0 ms looks at all that is there, once, and does not wait", inside(function()
    local me = process.self()
    assert.equal("timeout", code(process.receive(0)))
    assert.equal("timeout", code(process.receive(is(1), 0)))
    process.send(me, 2)
    process.send(me, 1)
    assert.equal("timeout", code(process.receive(is(3), 0)))
    assert.equal(1, process.receive(is(1), 0))
    assert.equal(2, process.receive(0))
  end))

  it("counts its time from its start, however many messages come that do not fit", inside(function()
    local me = process.self()
    local pest = process.spawn(function()
      while true do
        process.send(me, "no")
        process.sleep(2)
      end
    end)
    local began, is_before_timer = process.now(), later_timer(1000)
    assert.equal("timeout", code(process.receive(is "yes", 50)))
    assert.is_true(process.now() - began >= 50)
    assert.is_true(is_before_timer())
    process.kill(pest, "kill")
    ended(pest)
    for _, msg in ipairs(flush()) do assert.equal("no", msg) end
  end))

  it("asks about each message once while it waits", inside(function()
    local me, asked = process.self(), {}
    for i = 1, 3 do process.send(me, i) end
    process.spawn(function()
      for i = 4, 6 do
        process.sleep(2)
        process.send(me, i)
      end
    end)
    assert.equal(6, process.receive(function(m)
      asked[m] = (asked[m] or 0) + 1
      return m == 6
    end))
    for i = 1, 6 do assert.equal(1, asked[i]) end
    assert.same({ 1, 2, 3, 4, 5 }, flush())
  end))

  it("takes false, and what is true of a message may be any value but false and nil", inside(function()
    process.send(process.self(), false)
    process.send(process.self(), 1)
    assert.equal(1, process.receive(function(m) return m and 0 end))
    assert.is_false(process.receive(function() return "" end))
    assert.same({}, flush())
  end))

  it("hands out the message that match saw: a change by match is seen", inside(function()
    process.send(process.self(), { 1 })
    local seen
    local got = process.receive(function(m) seen = m return true end)
    assert.same({ 1 }, got)
    assert.same({ 1 }, seen)
  end))

  it("finds EXIT and DOWN among others, and refs tell them apart", inside(function()
    process.trap_exit(true)
    local pids, refs = {}, {}
    for i = 1, 5 do
      pids[i], refs[i] = process.spawn_monitor(function() process.exit(i) end)
      process.send(process.self(), "noise")
    end
    for i = 5, 1, -1 do
      local msg = process.receive(function(m) return m[2] == refs[i] end, 2000)
      assert.same({ "DOWN", refs[i], pids[i], i }, msg)
    end
    assert.same({ "noise", "noise", "noise", "noise", "noise" }, flush())
    process.trap_exit(false)
  end))

  it("looks once at each message of a long mailbox", inside(function()
    local me = process.self()
    for i = 1, 20000 do process.send(me, i) end
    local looks = 0
    local function is_x(msg)
      looks = looks + 1
      return msg == "x"
    end
    for _ = 1, 20 do
      process.send(me, "x")
      assert.equal("x", process.receive(is_x))
    end
    assert.equal(20 * 20001, looks)
    assert.equal(20000, #flush())
  end))
end)

describe("a timer", function()
  it("fires once, not before its time, in the order of times", inside(function()
    -- Time passes between the calls, so each timer is due somewhere between `earliest` and `latest`.
    local due = {}
    for _, ms in ipairs { 30, 10, 20 } do
      local earliest = process.now() + ms
      process.send_after(ms, process.self(), ms)
      due[ms] = { earliest = earliest, latest = process.now() + ms }
    end
    local previous = 0
    for _ = 1, 3 do
      local ms = assert(process.receive(2000))
      assert.is_true(process.now() >= due[ms].earliest)
      assert.is_true(due[ms].latest >= previous)
      previous, due[ms] = due[ms].earliest, nil
    end
    assert.same({}, flush())
  end))

  it("of equal times fires in the order made", inside(function()
    local me = process.self()
    for i = 1, 20 do process.send_after(5, me, i) end
    for i = 1, 20 do assert.equal(i, process.receive(2000)) end
  end))

  it("of 0 ms fires at once, but after the caller has gone on", inside(function()
    local me = process.self()
    process.send_after(0, me, "timer")
    process.send(me, "sent")
    assert.equal("sent", process.receive(2000))
    assert.equal("timer", process.receive(2000))
  end))

  it("that is cancelled says what was left, once, and does not fire", inside(function()
    local me = process.self()
    local timer = process.send_after(10000, me, "never")
    local left = process.cancel_timer(timer)
    assert.is_true(left > 5000 and left <= 10000, left)
    assert.is_false(process.cancel_timer(timer))
    local short = process.send_after(1, me, "fired")
    assert.equal("fired", process.receive(2000))
    assert.is_false(process.cancel_timer(short))
    assert.same({}, flush())
  end))

  it("may be cancelled by another, and outlives who made it", inside(function()
    local me, timer = process.self(), nil
    ended(process.spawn(function()
      process.send_after(20, me, "kept")
      timer = process.send_after(20, me, "cancelled")
    end))
    assert.is_truthy(process.cancel_timer(timer))
    assert.equal("kept", process.receive(2000))
    process.sleep(5)
    assert.same({}, flush())
  end))

  it("for one that has ended, or a name that nobody has then, is lost without a word", inside(function()
    local gone = process.spawn(process.receive)
    process.register("timed", gone)
    process.send_after(10, gone, 1)
    process.send_after(10, "timed", 1)
    process.kill(gone, "kill")
    process.sleep(20)
    assert.same({}, flush())
  end))

  it("copies its message when it is made", inside(function()
    local msg = { 1 }
    process.send_after(5, process.self(), msg)
    msg[1] = 2
    assert.same({ 1 }, process.receive(2000))
  end))
end)

describe("a registered name", function()
  it("is one process's, of one name or several", inside(function()
    local me = process.self()
    assert.is_true(process.register "n1")
    assert.equal("already_registered", code(process.register "n1"))
    local other = process.spawn(process.receive)
    assert.equal("already_registered", code(process.register("n1", other)))
    assert.equal(me, process.whereis "n1")
    assert.is_true(process.unregister "n1")
    assert.equal("noproc", code(process.unregister "n1"))
    assert.equal("noproc", code(process.send("n1", 1)))
    assert.is_true(process.register("n1", other))
    process.kill(other, "kill")
    soon(function() return process.whereis "n1" == nil end)
  end))

  it("is refused for a process that has ended", inside(function()
    local gone = process.spawn(function() end)
    ended(gone)
    assert.equal("noproc", code(process.register("of the dead", gone)))
    assert.is_nil(process.whereis "of the dead")
  end))

  it("is looked up when the message is sent, also for { name, node }", inside(function()
    process.register "looked up"
    local node = process.self().node
    assert.is_true(process.send("looked up", 1))
    assert.is_true(process.send({ "looked up", node }, 2))
    assert.same({ 1, 2 }, flush())
    process.unregister "looked up"
    assert.equal("noproc", code(process.send("looked up", 1)))
    assert.equal("noproc", code(process.send({ "looked up", node }, 1)))
    assert.equal("noconnection", code(process.send({ "looked up", "no@where" }, 1)))
  end))
end)

describe("messages between two processes", function()
  it("keep the order of each pair, whatever else is sent", inside(function()
    local me, N = process.self(), 200
    for s = 1, 3 do
      process.spawn(function()
        for i = 1, N do
          process.send(me, { s, i })
          if i % 7 == 0 then process.yield() end
        end
      end)
    end
    local last = { 0, 0, 0 }
    for _ = 1, 3 * N do
      local msg = process.receive(2000)
      assert.equal(last[msg[1]] + 1, msg[2])
      last[msg[1]] = msg[2]
    end
  end))

  it("to oneself arrive, and are copies", inside(function()
    local t = { {} }
    process.send(process.self(), t)
    local got = process.receive(100)
    assert.same(t, got)
    assert.not_equal(t, got)
    assert.not_equal(t[1], got[1])
  end))

  it("are dropped silently for the dead", inside(function()
    local gone = process.spawn(function() end)
    ended(gone)
    assert.is_true(process.send(gone, 1))
  end))
end)
