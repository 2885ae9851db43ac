-- simulate.lua NAME COUNT: sends one kind of requests.lua to three simulated nodes with storages. Runs in interpreter.c.
local testing = require "phub.testing"

local cluster <close> = testing.cluster { nodes = 3, seed = 1, actors = "spec/app/instructions/app.lua" }

local function send(name, count) require "spec.app.instructions.requests"(name, count) end

-- One full collection at the end charges for the garbage, so no count depends on where a cycle happens to fall.
local function collect()
  collectgarbage()
  collectgarbage "stop"
end

cluster[1]:run(send, "cluster", 100) -- creates the actors
if arg[1] == "page" or arg[1] == "large_reply" then cluster[1]:run(send, "fill", 100) end
cluster:sleep(3000)
cluster[1]:run(send, arg[1], 200)
for i = 1, 3 do cluster[i]:run(collect) end
collect()
_G.begin_count()
cluster[1]:run(send, arg[1], tonumber(arg[2]))
for i = 1, 3 do cluster[i]:run(collect) end
_G.end_count()
