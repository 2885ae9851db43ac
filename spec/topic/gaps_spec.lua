-- A publisher that restarts knows of no gap, so the subscriber's node has to report it.
local phub = require "phub"
local testing = require "phub.testing"

local function subscribe()
  local heard = {}
  package.loaded.heard = heard
  phub.process.spawn(function()
    assert(phub.topic.subscribe "room")
    while true do table.insert(heard, phub.process.receive()[1]) end
  end)
end

local function heard() return { table.unpack(package.loaded.heard) } end

describe("a subscriber whose node keeps another node in view", function()
  it("learns of a gap after a partition in which the publisher has restarted", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    cluster[1]:run(subscribe)
    cluster:cut({ 1, 2 }, { 3 })
    cluster:sleep(30000)
    cluster[3]:run(function() phub.topic.publish("room", "lost") end)
    cluster[3]:kill()
    cluster[3]:start()
    cluster:heal()
    cluster:sleep(30000)
    assert.same({ "topic_missed", "topic_missed" }, cluster[1]:run(heard)) -- at the loss, and at the return
  end)

  it("is told of no gap when the publisher only restarts", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    cluster[1]:run(subscribe)
    cluster[3]:stop()
    cluster:sleep(30000)
    cluster[3]:start()
    cluster:sleep(30000)
    assert.same({}, cluster[1]:run(heard))
  end)

  it("is told of no gap when its own node leaves", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    cluster[1]:run(subscribe)
    cluster[1]:run(function() assert(phub.node.stop()) end)
    assert.same({}, cluster[1]:run(heard))
  end)
end)

describe("a subscriber", function()
  for nodes = 2, 3 do
    it(("gets one notice when one of %d nodes crashes with an unsent message"):format(nodes), function()
      local cluster <close> = testing.cluster { nodes = nodes }
      cluster[1]:run(subscribe)
      cluster:sleep(1000)
      cluster:slow(100, 100)
      cluster[2]:run(function() phub.topic.publish("room", "lost") end)
      cluster[2]:kill()
      cluster:sleep(30000)
      assert.equal("topic_missed", table.remove(cluster[1]:run(heard)))
      local before_return = cluster[1]:run(heard)
      cluster[2]:start()
      cluster:sleep(30000)
      assert.same(before_return, cluster[1]:run(heard))
    end)
  end
end)

describe("a subscriber on a node whose join list does not answer", function()
  --- The nodes from `first` on start behind a partition, so the others have not lost them.
  local function start_cut_off(first, others, newcomers)
    local cluster <close> = testing.cluster { nodes = 3 }
    for i = first, 3 do cluster[i]:stop() end
    cluster:cut(others, newcomers)
    for i = first, 3 do cluster[i]:start() end
    cluster[3]:run(subscribe)
    cluster:sleep(30000)
    cluster[1]:run(function() phub.topic.publish("room", "lost") end)
    cluster:heal()
    cluster:sleep(60000)
    return cluster[3]:run(heard)[1]
  end

  it("learns of the gap", function() assert.equal("topic_missed", start_cut_off(3, { 1, 2 }, { 3 })) end)

  it("does so if its node has met another new one", function()
    assert.equal("topic_missed", start_cut_off(2, { 1 }, { 2, 3 }))
  end)

  it("is told of no gap when the others only start later", function()
    local cluster <close> = testing.cluster { nodes = 2 }
    for i = 1, 2 do cluster[i]:stop() end
    cluster[1]:start()
    cluster[1]:run(subscribe)
    cluster:sleep(30000)
    cluster[2]:start()
    cluster:sleep(30000)
    assert.same({}, cluster[1]:run(heard))
  end)
end)

describe("a message that a node publishes as it starts", function()
  local function restart(during_start)
    local cluster <close> = testing.cluster { nodes = 3, time = 0, setup = function()
      if os.time() < 10 then return end
      phub.topic.publish("room", "early")
      if during_start then during_start() end
    end }
    cluster[1]:run(subscribe)
    cluster:sleep(20000)
    for i = 2, 3 do cluster[i]:stop() end
    for i = 2, 3 do cluster[i]:start() end
    cluster:sleep(10000)
    return cluster[1]:run(heard)
  end

  it("arrives, also if another node starts with it", function() assert.same({ "topic", "topic" }, restart()) end)

  it("arrives if the node leaves at once", function()
    assert.same({ "topic", "topic" }, restart(function() assert(phub.node.stop()) end))
  end)
end)
