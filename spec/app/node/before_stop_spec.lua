-- The functions of node.before_stop, and gateways.
-- skip: valgrind (too slow there)
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/node/before_stop_fixture.lua", "t", _ENV))()
local run = fixture.run

describe("node.before_stop", function()
  after_each(os_process.finish)

  it("runs them after the gateways have closed", function()
    assert.equal("open closed", (run [[
      start()
      assert(phub.actor.start())
      local gateway = assert(phub.gateway.start { listen = "127.0.0.1:0" })
      local function look() print(phub.socket.connect(gateway.address:match "(.*):(%d+)") and "open" or "closed") end
      node.before_stop(look)
      phub.run(function() look() print "ready" process.sleep(math.huge) end)
    ]]))
  end)
end)
