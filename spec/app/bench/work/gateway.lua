-- The node of spec/app/bench/gateway.lua. Prints the gateway's address, and answers each number of callers on stdin.
-- States stay in memory, so that no disk is measured.
local phub = require "phub"

local Counter = phub.actor("counter", {
  state = { n = 0 },
  public = { add = "by: integer" },
  view = function(self, user) return { n = self.n, user = user and user.sub } end,
  allow = function() return true end,
})

function Counter:add(by)
  self.n = self.n + by
  return self.n
end

local CALLS = 200

-- Seconds of CPU time for one call without the gateway.
local function direct(callers)
  local began = os.clock()
  for _ = 1, callers do
    phub.process.spawn_monitor(function()
      for _ = 1, CALLS do assert(Counter("hot"):add(1)) end
    end)
  end
  for _ = 1, callers do assert(phub.process.receive()[4] == "normal") end
  return (os.clock() - began) / (callers * CALLS)
end

io.stdout:setvbuf "line"
phub.run(function()
  phub.actor.start()
  print(assert(phub.gateway.start { listen = "127.0.0.1:0", max_connections = 20000 }).address)
  while phub.process.wait_fd(0, "r") do print(direct(tonumber(io.read()))) end
end)
