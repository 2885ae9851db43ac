-- The round trips after which all nodes know a subscription, on simulated nodes.
local ask = require "phub.peer.ask"
local barrier = require "phub.gateway.barrier"
local core = require "phub.core"
local testing = require "phub.testing"

local FAILURES = {
  raises = function() error "not enough memory" end,
  ["is refused"] = function() return nil, core.error("busy", "the queue is full") end,
}

describe("a barrier", function()
  for name, fail in pairs(FAILURES) do
    it("is not passed while its question " .. name .. ", and is passed afterwards", function()
      local cluster <close> = testing.cluster { actors = "spec/support/served.lua" }
      assert.same({ false, "wake", true }, cluster[1]:run(function()
        local ask_node = ask.node
        ask.node = fail
        local round = assert(barrier.await(5000), "the barrier was passed")
        local was_passed = round.is_passed
        ask.node = ask_node
        return { was_passed, core.receive(nil, 5000), round.is_passed }
      end))
    end)
  end

  it("is passed when a node answers with an error", function()
    local cluster <close> = testing.cluster { actors = "spec/support/served.lua" }
    cluster[2]:run(function() ask.handle(require "phub.actor.events".PING, FAILURES.raises) end)
    assert.is_true(cluster[1]:run(function() return barrier.await(5000) == nil end))
  end)

  it("is passed when a node that has not answered is lost", function()
    local cluster <close> = testing.cluster { actors = "spec/support/served.lua" }
    cluster[2]:pause()
    assert.is_true(cluster[1]:run(function() return barrier.await(30000) == nil end))
  end)
end)
