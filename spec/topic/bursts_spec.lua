-- Bursts to subscribers that do nothing but read. One run of the scheduler is too short to give all of them a turn.
local testing = require "phub.testing"
local phub = require "phub"
require "spec.support.valgrind_nodes"
local process, topic = phub.process, phub.topic

local function subscribe(case)
  _G.finished = {}
  for _ = 1, case.subscribers do
    process.spawn(function()
      topic.subscribe "room"
      local counts = { got = 0, missed = 0 }
      while counts.got + counts.missed < case.messages do
        local message = process.receive()
        for _ = 1, case.work or 0 do local _ = message end
        local name = message[1] == "topic" and "got" or "missed"
        counts[name] = counts[name] + (name == "got" and 1 or message[3])
      end
      table.insert(_G.finished, counts.missed)
    end)
  end
end

local function most_missed(case)
  while #_G.finished < case.subscribers do process.sleep(20) end
  return math.max(table.unpack(_G.finished))
end

local function count_subscribers()
  local count = 0
  for _ in pairs(topic.subscribers "room") do count = count + 1 end
  return count
end

local function publish(case)
  while count_subscribers() < case.subscribers do process.sleep(1) end
  local message = ("x"):rep(case.bytes or 1)
  for _ = 1, case.messages do topic.publish("room", message) end
end

describe("subscribers that keep reading miss nothing", function()
  for name, case in pairs {
    ["if they are many"] = { subscribers = 300, messages = 1500, work = 100 },
    ["if the messages are large"] = { subscribers = 3, messages = 60, bytes = 50000 },
  } do
    for number, place in ipairs { "on their node", "on another node" } do
      it(("%s, with the publisher %s"):format(name, place), function()
        local cluster <close> = testing.cluster { nodes = 2, real = true } -- short simulated turns take no time
        cluster[1]:run(subscribe, case)
        cluster[number]:run(publish, case)
        assert.equal(0, cluster[1]:run(most_missed, case))
      end)
    end
  end
end)

describe("a subscriber that computes instead of reading", function()
  it("delays a burst by only a few time slices", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local began = cluster:now()
    cluster[1]:run(function()
      local pid = process.spawn(function()
        topic.subscribe "room"
        repeat until false
      end)
      publish { subscribers = 1, messages = 2000 }
      process.kill(pid, "kill")
    end)
    assert.is_true(cluster:now() - began < 100)
  end)
end)
