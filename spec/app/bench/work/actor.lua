-- On a node: one counter as an actor, and one as a durable gen_server in the same hub.
local phub = require "phub"
local measure = require "spec.bench.measure"

local work = {}

local BATCH, ROUNDS = 500, 5

local Counter = phub.actor("counter", { state = { count = 0 } })
function Counter:add(n)
  self.count = self.count + n
  return self.count
end

function work.start() return phub.gen_server.start_link(work) end

function work.init() return { count = 0 } end

function work.handle_call(state, message) return Counter.add(state, message[2]) end

local SPEC = { id = "server", start = { "spec.app.bench.work.actor", "start" }, durable = true }

local function cost(seconds, call)
  return 1 / measure.rate(seconds / ROUNDS, BATCH, function()
    for _ = 1, BATCH do assert(call()) end
  end, measure.cpu)
end

--- The seconds of a call of each, as the best of alternating rounds.
function work.costs(seconds)
  local hub, of_actor, of_server = phub.actor.start(), math.huge, math.huge
  for _ = 1, ROUNDS do
    of_actor = math.min(of_actor, cost(seconds, function() return Counter "a":add(1) end))
    of_server = math.min(of_server, cost(seconds, function() return hub:call(SPEC, { "add", 1 }) end))
  end
  return of_actor, of_server
end

return work
