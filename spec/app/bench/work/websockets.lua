-- The node of spec/app/bench/websockets.lua. Prints the gateway's address. States stay in memory, so that no disk is measured.
local phub = require "phub"

local Room = phub.actor("room", {
  public = { shout = "" },
  view = function() return "open" end,
  allow = function() return true end,
})

function Room.shout() phub.actor.emit("shout", "hello") end

io.stdout:setvbuf "line"
phub.run(function()
  phub.actor.start()
  assert(Room("hall"):shout())
  print(assert(phub.gateway.start { listen = "127.0.0.1:0", max_connections = 20000 }).address)
  phub.process.wait_fd(0, "r")
end)
