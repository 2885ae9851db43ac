-- skip: thread (simulated nodes have no threads)
-- Topics between real nodes.
local cluster = require "spec.support.simulated"
local eventually = require "spec.support.eventually"

-- Processes that note what they hear, by name.
local SUBSCRIBE = [[
  heard = heard or {}
  local topic, names = phub.topic, { ... }
  for _, name in ipairs(names) do
    heard[name] = {}
    phub.process.spawn(function()
      assert(topic.subscribe("room", { info = name, presence = true }))
      while true do
        local message = phub.process.receive()
        table.insert(heard[name], message[1] .. " " .. tostring(message[4] or message[3]))
      end
    end)
  end
]]

local PRESENT = [[
  local names = {}
  for _, name in pairs(phub.topic.subscribers "room") do names[#names + 1] = name end
  table.sort(names)
  return table.concat(names, " ")
]]

local function expect_present(c, names)
  for _, node in ipairs(c:live()) do
    eventually(function()
      local seen = node:eval(PRESENT)
      return seen == names, ("%s sees: %s"):format(node.name, seen)
    end)
  end
end

local function expect_heard(node, name, wanted)
  eventually(function()
    local heard = table.concat(node:eval("return heard[...]", name), ", ")
    return heard == wanted, ("%s has heard: %s"):format(name, heard)
  end)
end

describe("a topic on several nodes", function()
  local c

  before_each(function()
    c = cluster.start(3, { hub = false })
    c:settle()
  end)
  after_each(function() c:stop() end)

  it("brings a message to all, and tells who comes and goes", function()
    c[1]:eval(SUBSCRIBE, "ann")
    expect_present(c, "ann")
    c[2]:eval(SUBSCRIBE, "bob")
    expect_present(c, "ann bob")
    c[3]:eval [[ phub.topic.publish("room", "hello") phub.topic.publish("room", "again") ]]
    expect_heard(c[1], "ann", "topic_joined bob, topic hello, topic again")
    expect_heard(c[2], "bob", "topic hello, topic again")
    c[2]:kill()
    expect_heard(c[1], "ann", "topic_joined bob, topic hello, topic again, topic_missed 1, topic_left bob")
    expect_present(c, "ann")
  end)

  it("brings all of a burst to subscribers that read", function()
    c[1]:eval [=[
      heard = {}
      phub.process.spawn(function()
        phub.topic.subscribe "burst"
        while true do
          local message = phub.process.receive()
          heard[message[1]] = (heard[message[1]] or 0) + 1
        end
      end)
    ]=]
    eventually(function() return c[2]:eval [[ return next(phub.topic.subscribers "burst") ~= nil ]] end)
    c[2]:eval [[ for i = 1, 20000 do phub.topic.publish("burst", i) end ]]
    eventually(function()
      local heard = c[1]:eval "return heard"
      assert.is_nil(heard.topic_missed)
      return heard.topic == 20000, ("%s heard"):format(heard.topic)
    end)
  end)

  it("brings what is published as soon as two nodes have met", function()
    local alone = c:add { join = false }
    c[1]:eval(SUBSCRIBE, "ann")
    alone:eval([[
      assert(phub.node.connect(...))
      for i = 1, 5 do phub.topic.publish("room", i) end
    ]], c[1].address)
    expect_heard(c[1], "ann", "topic 1, topic 2, topic 3, topic 4, topic 5")
  end)

  it("counts what it cannot keep for a node that has just come", function()
    local alone = c:add { join = false }
    c[1]:eval(SUBSCRIBE, "ann")
    alone:eval([[
      assert(phub.node.connect(...))
      phub.process.undisturbed(function() for i = 1, 1300 do phub.topic.publish("room", i) end end)
    ]], c[1].address)
    eventually(function()
      local total = 0
      for _, line in ipairs(c[1]:eval "return heard.ann") do total = total + (line:match "^topic_missed (%d+)" or 1) end
      return total == 1300, total
    end)
  end)

  it("is known to another node before the subscriber's next message arrives there", function()
    c[2]:eval [[
      local server = { init = function() return {} end }
      function server.handle_call(_, job) return phub.topic.publish(job, "done") end
      assert(phub.gen_server.start(server, nil, { name = "jobs" }))
    ]]
    assert.same({ "topic", "job", "done" }, c[1]:eval([[
      -- More changes than a node sends before it waits for an acknowledgement.
      for i = 1, 20 do phub.topic.subscribe("other " .. i, { info = ("x"):rep(40000) }) end
      phub.topic.subscribe "job"
      assert(phub.gen_server.call({ "jobs", ... }, "job"))
      return (phub.process.receive(1000))
    ]], c[2].name))
  end)

  it("brings all of a burst to more subscribers than are served in one turn", function()
    assert.same({ topic = 1100 * 1500 }, c[1]:eval_within(600000, [=[
      local me, heard = phub.process.self(), {}
      for _ = 1, 1100 do
        phub.process.spawn(function()
          phub.topic.subscribe "burst"
          phub.process.send(me, "subscribed")
          local left = 1500
          while left > 0 do
            local message = phub.process.receive()
            phub.process.undisturbed(function() heard[message[1]] = (heard[message[1]] or 0) + 1 end)
            left = left - (message[1] == "topic" and 1 or message[3])
          end
          phub.process.send(me, "done")
        end)
      end
      for _ = 1, 1100 do phub.process.receive() end
      for i = 1, 1500 do phub.topic.publish("burst", i) end
      for _ = 1, 1100 do phub.process.receive() end
      return heard
    ]=]))
  end)

  for name, restarts in pairs { ["that knew it"] = false, ["that have started meanwhile"] = true } do
    it("reports a gap to a subscriber whose paused node returns to nodes " .. name, function()
      c[1]:eval(SUBSCRIBE, "ann")
      expect_present(c, "ann")
      c[1]:pause()
      eventually(function() return c[2]:eval(PRESENT) == "" end, 60000)
      c[2]:eval [[ phub.topic.publish("room", "lost") ]]
      if restarts then c[2]:kill() c[3]:kill() end
      c[1]:resume()
      if restarts then
        eventually(function() return c[1]:eval "return #phub.node.list()" == 0 end, 60000)
        c:add()
      end
      eventually(function() return (c[1]:eval "return heard.ann[1]" or ""):find "^topic_missed" end, 60000)
    end)
  end

  it("has newcomers on a node that joins", function()
    c[1]:eval(SUBSCRIBE, "ann", "bob")
    c:add()
    expect_present(c, "ann bob")
    c[4]:eval(SUBSCRIBE, "cid")
    expect_present(c, "ann bob cid")
    c[4]:stop()
    expect_present(c, "ann bob")
  end)
end)
