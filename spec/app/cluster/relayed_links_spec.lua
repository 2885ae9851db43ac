-- `phub ready` of actors whose nodes are linked only through a third.
local command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local NODE = { heartbeat_timeout = 2000 }

local function ask(node, name) return command(node, { name }) end

describe("a relayed link", function()
  it("fails phub ready on three nodes until it is repaired, but not /ready", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/carts.lua", node = NODE }
    assert.equal(0, (ask(cluster[2], "ready")))
    cluster:cut({ 1 }, { 3 })
    cluster:sleep(5000)
    local code, text = ask(cluster[2], "ready")
    assert.equal(1, code)
    assert.matches("reaches n3@%w+ only through n2@%w+, whose stop would cost the quorum", text)
    assert.is_nil(cluster[1]:run(function() return require "phub.hub.readiness".obstacle() end))
    cluster:heal()
    cluster:sleep(20000)
    assert.equal(0, (ask(cluster[2], "status")))
  end)

  it("fails phub ready right after the restart of one of its ends", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/carts.lua" }
    cluster[3]:stop()
    cluster:cut({ 1 }, { 3 })
    cluster[3]:start()
    assert.equal(1, (command(cluster[3], { "ready", "--wait", "20" })))
  end)
end)
