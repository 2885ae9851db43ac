-- extra: needs Python
-- Python's library websockets as a client of /_socket.
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local websocket = require "spec.app.support.websocket"

describe("Python's websockets calls, watches, fragments, pings and closes", function()
  after_each(gateway.finish)

  local function works(server)
    local python = websocket.python("check", server.url)
    assert.same({ code = 0 }, python:wait(gateway.MS), python.errors)
  end

  it("at a gateway", function() works(websocket.node "timeout = 60000") end)

  it("behind nginx", function()
    local node = websocket.node "timeout = 60000"
    works(nginx { node, node, node })
  end)
end)
