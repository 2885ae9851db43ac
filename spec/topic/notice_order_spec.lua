local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local feed = { seen = {} }
  function feed.start()
    local pid = assert(phub.gen_server.start_link(feed))
    phub.topic.publish("news", "during the start")
    return pid
  end
  function feed.init()
    phub.topic.subscribe "news"
    return {}
  end
  function feed.handle_call(state) state.is_used = true return true end
  function feed.handle_info(_, message) table.insert(feed.seen, message[1]) end
  package.loaded.feed = feed
  assert(phub.start_link { hub_id = "h" })
end

it("a durable subscriber whose node is lost learns of the gap before the messages that follow it", function()
  local cluster <close> = testing.cluster { nodes = 3, setup = setup }
  cluster[1]:run(function()
    assert(phub.call("h", { id = "f", start = { "feed", "start" }, durable = true }, "use"))
    assert(phub.migrate_child("h", "f", phub.node.self()))
    assert(phub.call("h", "f", "use"))
  end)
  for _, node in ipairs(cluster) do node:run(function() package.loaded.feed.seen = {} end) end
  cluster[1]:kill()
  cluster:sleep(20000)
  local function seen() return table.concat(package.loaded.feed.seen, " ") end
  assert.equal("topic_missed topic", cluster[2]:run(seen) .. cluster[3]:run(seen))
end)

describe("a durable subscriber that restarts", function()
  local function start_hub()
    local reader = { seen = {} }
    function reader.start() return phub.gen_server.start_link(reader) end
    function reader.init() return {} end
    function reader.handle_call(_, names)
      for _, name in ipairs(names) do phub.topic.subscribe(name) end
      return true
    end
    function reader.handle_info(_, message)
      if message[3] == "leave" then phub.topic.unsubscribe "sports" end
      if message[3] == "slow" or message[3] == "leave" then phub.process.sleep(1000) end
      local seen = reader.seen[message[2]] or {}
      reader.seen[message[2]] = seen
      table.insert(seen, message[1] == "topic_missed" and "missed" or message[3])
    end
    package.loaded.reader = reader
    assert(phub.start_link { hub_id = "h" })
    assert(phub.call("h", { id = "r", start = { "reader", "start" }, durable = true }, { "news", "sports" }))
  end

  local function interrupt(first)
    phub.topic.publish("news", first)
    phub.process.sleep(10)
    phub.topic.publish("news", "next")
    phub.topic.publish("sports", "goal")
    assert(phub.restart_child("h", "r"))
    phub.process.sleep(3000)
    return package.loaded.reader.seen
  end

  it("learns of an interrupted callback before the messages that it had not read", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = start_hub }
    assert.same({ news = { "missed", "next" }, sports = { "missed", "goal" } }, cluster[1]:run(interrupt, "slow"))
  end)

  it("learns of no gap between callbacks", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = start_hub }
    assert.same({ news = { "quick", "next" }, sports = { "goal" } }, cluster[1]:run(interrupt, "quick"))
  end)

  it("learns of the gap in a subscription that the interrupted callback has cancelled", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = start_hub }
    assert.same({ "missed" }, cluster[1]:run(interrupt, "leave").sports)
  end)

  it("misses nothing of a subscription that terminate has cancelled", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = start_hub }
    assert.same({ sports = { "goal" } }, cluster[1]:run(function()
      local reader = package.loaded.reader
      function reader.handle_cast() phub.process.trap_exit(true) end
      function reader.terminate()
        phub.topic.unsubscribe "sports"
        phub.topic.publish("sports", "goal")
      end
      assert(phub.cast("h", "r", "trap"))
      phub.process.sleep(10)
      assert(phub.restart_child("h", "r"))
      phub.process.sleep(3000)
      return reader.seen
    end))
  end)
end)

it("a slow subscriber learns of each gap at its place", function()
  local cluster <close> = testing.cluster { nodes = 1 }
  assert.equal("3 4 missed:2 7 missed:3", cluster[1]:run(function()
    phub.topic.subscribe("news", { limit = 4 })
    for i = 1, 6 do phub.topic.publish("news", i) end
    for _ = 1, 2 do phub.process.receive() end
    for i = 7, 10 do phub.topic.publish("news", i) end
    local seen = {}
    for message in function() return phub.process.receive(0) end do
      table.insert(seen, message[1] == "topic_missed" and "missed:" .. message[3] or message[3])
    end
    return table.concat(seen, " ")
  end))
end)
