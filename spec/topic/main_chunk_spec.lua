-- Bursts from the main chunk, in which these tests run.
local phub = require "phub"
local process, topic = phub.process, phub.topic

describe("a burst from the main chunk", function()
  local pids, got

  -- A process that is preempted in the middle of an addition would overwrite those of the others.
  local function add(kind, count)
    process.undisturbed(function() got[kind] = got[kind] + count end)
  end

  local function subscribe(count, handle)
    local ready = 0
    for _ = 1, count do
      table.insert(pids, (process.spawn(function()
        topic.subscribe "burst"
        process.undisturbed(function() ready = ready + 1 end)
        while true do handle(process.receive()) end
      end)))
    end
    while ready < count do process.yield() end
  end

  local function count(message)
    local kind = message[1]
    add(kind, kind == "topic" and 1 or message[3])
  end

  local function publish(messages, bytes)
    for _ = 1, messages do assert(topic.publish("burst", ("x"):rep(bytes or 1))) end
  end

  local function assert_received(total)
    while got.topic + got.topic_missed < total do process.yield() end
    assert.same({ topic = total, topic_missed = 0 }, got)
  end

  before_each(function()
    pids = {}
    got = { topic = 0, topic_missed = 0 }
  end)
  after_each(function()
    for _, pid in ipairs(pids) do process.kill(pid, "kill") end
    while next(topic.subscribers "burst") do process.yield() end
  end)

  it("reaches subscribers that keep reading", function()
    subscribe(3, count)
    publish(3000)
    assert_received(3 * 3000)
  end)

  it("reaches them if their turns take many runs of the scheduler", function()
    subscribe(600, function(message)
      for _ = 1, 5000 do local _ = message end
      count(message)
    end)
    publish(6, 600000)
    assert_received(600 * 6)
  end)

  it("does not wait for a subscriber that has stopped reading", function()
    subscribe(1, function() while true do process.yield() end end)
    subscribe(1, count)
    publish(3000)
    assert_received(3000)
  end)

  it("lets no process run if it is short or undisturbed", function()
    subscribe(1, count)
    publish(20)
    process.undisturbed(publish, 200)
    assert.equal(0, got.topic)
    assert_received(220)
  end)
end)
