-- The round trips after which all nodes know a subscription, on simulated nodes.
local ask = require "phub.peer.ask"
local barrier = require "phub.app.actor.barrier"
local core = require "phub.core"
local testing = require "phub.testing"

local PING = require "phub.app.actor.events".PING
local FAILURES = {
  raises = function() error "not enough memory" end,
  ["is refused"] = function() return nil, core.error("busy", "the queue is full") end,
}

describe("a barrier", function()
  for name, fail in pairs(FAILURES) do
    it("is not passed while its question " .. name .. ", and is passed afterwards", function()
      local cluster <close> = testing.cluster { actors = "spec/app/support/served.lua" }
      assert.same({ false, "wake", true }, cluster[1]:run(function()
        local ask_node = ask.node
        ask.node = fail
        local round = assert(barrier.await(5000), "the barrier was passed")
        local was_passed = round.is_passed
        ask.node = ask_node
        return { was_passed, core.receive(nil, 5000), round.is_passed }
      end))
      assert.equal(1, select(2, cluster:log():gsub("events are delayed", "")))
    end)
  end

  it("is not passed while a node in view does not answer, and is passed when the node answers again", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/served.lua" }
    cluster[2]:run(function() ask.handle(PING, function() core.receive() end) end)
    cluster[3]:run(function() ask.handle(PING, function() _G.asked = (_G.asked or 0) + 1 end) end)
    cluster[1]:run(function() _G.round = assert(barrier.await(0)) end)
    local function is_passed_later()
      cluster:sleep(200000)
      return cluster[1]:run(function() return _G.round.is_passed end)
    end
    assert.is_false(is_passed_later())
    assert.matches("events are delayed[^\n]*" .. cluster[2].name .. " has not answered", cluster:log())
    cluster[2]:run(function() ask.handle(PING, function() return true end) end)
    assert.is_true(is_passed_later())
    assert.equal(1, cluster[3]:run(function() return _G.asked end))
  end)

  it("is passed when a node answers with an error", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/served.lua" }
    cluster[2]:run(function() ask.handle(PING, FAILURES.raises) end)
    assert.is_true(cluster[1]:run(function() return barrier.await(5000) == nil end))
  end)

  it("is passed when a node that has not answered is lost", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/served.lua" }
    cluster[2]:pause()
    assert.is_true(cluster[1]:run(function() return barrier.await(30000) == nil end))
  end)
end)
