-- The inspection of actors, and of servers with exactly_once.
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/inspect/processes_fixture.lua", "t", _ENV))()
local says = fixture.says
local decoded = fixture.decoded
local has = fixture.has
local it_follows_casts = fixture.it_follows_casts

describe("phub inspect", function()
  it("does not count phub's own messages as a queue, and shows an actor's fields", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local Document = phub.actor("document", { state = { title = "draft" } })
      function Document.submit() phub.actor.task "review" end
      function Document.tasks.review() phub.process.sleep(3600000) end
      assert(phub.actor.start {})
    end }
    cluster[1]:run(function() assert(select(2, phub.actor("document")("d"):submit()) == nil) end)
    cluster:sleep(3000)
    assert.same({ title = "draft" }, decoded(cluster[1], "inspect", "document:d")[1].state)
    assert.same({ title = "draft" }, cluster[1]:run(function()
      return phub.gen_server.get_state { hub = "actors", child = "document:d" }
    end))
    local task = says(cluster[1], "why", "document:d"):match "_task%.document:%x+"
    assert.is_true(cluster[1]:run(function() return phub.process.info(phub.get_pid("actors", task)).mailbox > 0 end))
    assert.not_matches("queued", says(cluster[1], "why", task))
    has(says(cluster[1], "inspect", task), "no unread messages")
    assert.same({}, decoded(cluster[1], "ps", "--queued"))
  end)

  it("shows each unread cast to an actor once", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local Clerk = phub.actor("clerk", {})
      function Clerk.work() phub.process.sleep(3600000) end
      assert(phub.actor.start {})
    end }
    local function send(count)
      cluster[1]:run(function()
        for i = 1, count do assert(phub.actor("clerk")("c", { cast = true }):work(i)) end
      end)
      cluster:sleep(1000)
    end
    send(1)
    send(3)
    local text = says(cluster[1], "inspect", "clerk:c")
    has(text, "unread messages %(3%)", '1%. cast from a process of %S+: { "work", 1, n = 2 }')
    assert.not_matches("spec", text:match "unread.*")
    has(says(cluster[1], "why", "clerk:c"), "3 messages")
    send(1500)
    has(says(cluster[1], "inspect", "clerk:c", "--path", "messages[1503]"), '{ "work", 1500, n = 2 }')
  end)

  it("names the callback and the sender of a cast between actors, and of a replay", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local Clerk = phub.actor("clerk", {})
      function Clerk.work() phub.process.sleep(3600000) end
      function Clerk.delegate() Clerk("helper", { cast = true }):work() end
      function Clerk.plan() phub.actor.after(1, "work") end
      assert(phub.actor.start {})
    end }
    cluster[1]:run(function()
      assert(phub.actor("clerk")("boss"):delegate())
      assert(phub.actor("clerk")("planner"):plan())
    end)
    for _ = 1, 2 do
      cluster:sleep(5000)
      has(says(cluster[1], "inspect", "clerk:helper"), "is in handle_cast, from child clerk:boss\n")
      has(says(cluster[1], "inspect", "clerk:planner"), "is in handle_info, from timer\n", "no unread messages")
      cluster[1]:run(function()
        for _, id in ipairs { "clerk:helper", "clerk:planner" } do
          phub.process.kill(phub.get_pid("actors", id), "kill")
        end
      end)
    end
  end)
end)

describe("gen_server.get_state", function()
  it_follows_casts("a child with exactly_once", { once = { durable = true, exactly_once = true } })
end)
