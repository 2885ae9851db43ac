-- Tempting mistakes with messages in actors are harmless, or get an error or a warning that names them.
local actor = require "phub.actor"
local gen_server = require "phub.gen_server"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"
local topic = require "phub.topic"

local function accept_all() return true end

local function receive(has_match, ms)
  return actor.step("receive", function()
    if has_match then return process.receive(accept_all, ms) or "nothing" end
    return process.receive(ms) or "nothing"
  end)
end

local function declare()
  local Desk = actor("desk", { reads = { "get" } })
  function Desk:get() return self.value end
  function Desk:set(value) self.value = value end
  function Desk.begin(_, has_match) actor.task("listen", has_match) end
  function Desk.tasks.listen(desk, has_match) assert(desk:set(receive(has_match, 5000))) end
  function Desk.listen(_, has_match)
    process.register "desk"
    return receive(has_match, 5000)
  end
  function Desk.begin_serving() actor.task "serve" end
  function Desk.tasks.serve(desk)
    assert(desk:set(actor.step("serve", function()
      process.register "task"
      local cast = process.receive(function(message) return message[1] == "$gen_cast" end, 5000)
      local call = process.receive(function(message) return message[1] == "$gen_call" end, 5000)
      if call then gen_server.reply(call[2], "thanks") end
      return cast and cast[2]
    end)))
  end
  function Desk:subscribe() self.value = topic.subscribe "news" end
  function Desk.subscribe_in_step() return actor.step("subscribe", function() return topic.subscribe "news" end) end
  function Desk.read() return gen_server.get_state "tariff" end
  function Desk.read_in_step() return actor.step("read", function() return gen_server.get_state "tariff" end) end
  function Desk.join()
    actor.emit("joined", true)
  end
  function Desk.leave() actor.delete() end
  function Desk.overlap(_, what)
    local script = coroutine.create(function() return Desk "slow":listen() end)
    assert(phub.future.resume(script))
    local _, err = pcall(function()
      if what == "marker" then return actor.changed "new" end
      return Desk("other", { cast = what == "cast" }):set(1)
    end)
    while coroutine.status(script) ~= "dead" do
      process.sleep(1000)
      assert(phub.future.resume(script))
    end
    return err.message
  end

  local Parcel = actor("parcel", { created_by = { "book" } })
  function Parcel.book() end
  function Parcel.move() end
  function Parcel.check() return nil, "lost" end
  function Desk:raise(i) assert(Parcel(i):check()) self.value = i end
  actor.start()
end

local function start() return testing.cluster { nodes = 1, setup = declare, timeout = 600000 } end

describe("process.receive", function()
  for name, has_match in pairs { ["without a match function"] = false, ["with one that accepts all"] = true } do
    it(name .. " gives a task none of phub's own messages", function()
      local cluster <close> = start()
      cluster[1]:run(function() assert(actor "desk" "d":begin(has_match)) end)
      cluster:sleep(10000)
      assert.equal("nothing", cluster[1]:run(function() return actor "desk" "d":get() end))
    end)

    it(name .. " gives a method a plain message, and leaves calls and casts to their methods", function()
      local cluster <close> = start()
      local received, is_answered = cluster[1]:run(function()
        local desk = actor "desk"("d", { timeout = 20000 })
        local listening = phub.future.async(function() return desk:listen(has_match) end)
        process.sleep(500)
        assert(actor "desk"("d", { cast = true }):set(1))
        local calling = phub.future.async(function() return desk:set(2) end)
        process.sleep(500)
        assert(process.send("desk", "hello"))
        return listening:await(), (calling:await())
      end)
      assert.equal("hello", received)
      assert.is_true(is_answered)
    end)
  end

  it("offers a match function the calls and casts that the program sends to the process", function()
    local cluster <close> = start()
    local reply, cast = cluster[1]:run(function()
      assert(actor "desk" "d":begin_serving())
      process.sleep(500)
      assert(gen_server.cast("task", "approved"))
      local reply = gen_server.call("task", "hello")
      process.sleep(500)
      return reply, actor "desk" "d":get()
    end)
    assert.equal("thanks", reply)
    assert.equal("approved", cast)
  end)
end)

describe("an actor", function()
  it("subscribes to a topic only in a step, and gets one warning for the messages that it drops", function()
    local cluster <close> = start()
    local err = cluster[1]:run(function()
      local _, err = actor "desk" "d":subscribe()
      assert(actor "desk" "d":set(1) and actor "desk" "d":subscribe_in_step())
      for i = 1, 3 do topic.publish("news", i) end
      return err
    end)
    assert.matches("stray_messages_spec.lua:%d+: an actor would drop the messages of a topic", tostring(err))
    cluster:sleep(1000)
    assert.equal(1, select(2, cluster:log():gsub("type desk has got a message, which is dropped", "")))
  end)

  it("reads the state of a server only in a step", function()
    local cluster <close> = start()
    local state, err = cluster[1]:run(function()
      assert(gen_server.start({ init = function() return { cents = 5 } end }, nil, { name = "tariff" }))
      return actor "desk" "d":read_in_step(), select(2, actor "desk" "d":read())
    end)
    assert.same({ cents = 5 }, state)
    assert.matches("call gen_server.get_state inside a step", tostring(err))
  end)

  it("learns what it may not make during a coroutine's call", function()
    local cluster <close> = start()
    local function refusal(what)
      return cluster[1]:run(function() return actor "desk"("d", { timeout = 20000 }):overlap(what) end)
    end
    assert.matches("cannot make a cast while .* finish first$", refusal "cast")
    assert.matches("cannot make the first call of actor.changed while .* finish first$", refusal "marker")
    assert.matches("cannot make a call while .* use casts", refusal "call")
  end)

  it("leaves no process behind when it is deleted and created again", function()
    local cluster <close> = start()
    local counts = cluster[1]:run(function()
      local counts = {}
      for round = 1, 20 do
        assert(actor "desk"("d", { key = "join " .. round }):join())
        assert(actor "desk"("d", { key = "leave " .. round }):leave())
        process.sleep(1000)
        counts[round] = phub.metrics().processes
      end
      return counts
    end)
    assert.equal(counts[1], counts[20])
  end)
end)

describe("the log", function()
  for how, type_name in pairs { move = "parcel", raise = "desk" } do
    it("sums up the refusals of the cast " .. how, function()
      local cluster <close> = start()
      cluster[1]:run(function()
        for i = 1, 50 do
          local target = actor(type_name)(i, { cast = true })
          assert(target[how](target, i))
        end
      end)
      cluster:sleep(70000)
      assert.equal(20, select(2, cluster:log():gsub("actors: child " .. type_name .. ":%d+ has refused", "")))
      assert.matches(("30 further refusals of %s.%s were not logged"):format(type_name, how), cluster:log())
    end)
  end
end)
