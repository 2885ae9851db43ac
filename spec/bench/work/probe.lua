-- On a node: how promptly it answers a call each millisecond while something else goes on.
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local child = require "spec.bench.child"
local measure = require "spec.bench.measure"

local probe = {}

local EACH = 0.001

local samples

--- Begins to call a server of this node; a call that comes late counts from when it was due.
function probe.start()
  samples = {}
  local mine = samples
  process.spawn(function()
    local server = gen_server.start_link(child, "x")
    while mine == samples do
      local due = measure.now() + EACH
      process.sleep(EACH * 1000)
      assert(gen_server.call(server, 1))
      mine[#mine + 1] = measure.now() - due
    end
    gen_server.stop(server)
  end)
end

-- Ends the calls and returns their latencies. Waits for the call that is due, which a pause at the very end has delayed.
local function finish()
  local taken, count = samples, #samples
  repeat process.sleep(EACH * 1000) until #taken > count
  samples = nil
  return taken
end

--- Ends it: a summary, in seconds.
function probe.stop()
  return measure.summary(finish())
end

--- Adds to a list the latencies of the calls that are made while `fn(...)` runs.
---@param latencies number[]
---@param fn function
function probe.during(latencies, fn, ...)
  probe.start()
  process.yield() -- the first call is due from now on
  fn(...)
  local taken = finish()
  table.move(taken, 1, #taken, #latencies + 1, latencies)
end

return probe
