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
