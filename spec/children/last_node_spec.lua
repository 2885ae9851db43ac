-- The last node of a hub stops while a call is starting a child.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local echo = { init = function() return {} end, handle_call = function(_, message) return message end }
  function echo.start() return phub.gen_server.start_link(echo) end
  package.loaded.echo = echo
  assert(phub.start_link { hub_id = "h", storage = "postgresql://db/app" })
end

local function call_new_child()
  phub.process.spawn(function()
    phub.call("h", { id = "new", start = { "echo", "start" }, durable = true }, "hello", 30000)
  end)
end

it("the last node does not wait for a start that no node will serve", function()
  for tenths = 0, 30 do
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    cluster[1]:run(call_new_child)
    cluster:sleep(tenths / 10)
    local began = cluster:now()
    cluster[1]:stop()
    assert.is_true(cluster:now() - began < 10000)
  end
end)
