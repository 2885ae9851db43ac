-- Joins and kills of the third node of a cluster, timed until every registry has settled and one child in a hundred has
-- replied to a call.
local uv = require "luv"
local measure = require "spec.bench.measure"

local membership = {}

local LIMIT_MS = 120000

-- Waits on every node, and on the first for the sample's answers too; then: when the last of it was done.
local function settle(b, nodes, held, gone)
  for i, node in ipairs(nodes) do b:on(node, "change.begin", held, gone, i == 1, LIMIT_MS) end
  return function()
    local latest = 0
    for _, node in ipairs(nodes) do latest = math.max(latest, b:on(node, "change.finish")) end
    return latest
  end
end

-- The new node gets the name of the third, so the children that it should run are known.
local function launch_third(c)
  c.count = 2
  return c:add { join = false }
end

---@alias bench.held { n: integer, counts: table<string, integer>, places: table<string, string> }

--- How many of the n children each node runs, and where a sample of them runs.
---@param b bench
---@param n integer
---@return bench.held
function membership.placement(b, c, n)
  return { n = n, counts = b:on(c[1], "change.counts", n), places = b:on(c[1], "change.places", n) }
end

--- Stops the third node and lets a new one join. Returns the seconds of the join.
---@param b bench
---@param held bench.held
---@return number
function membership.join(b, c, held)
  c[#c]:stop(LIMIT_MS)
  settle(b, { c[1], c[2] }, held, c[#c].name)()
  local third = launch_third(c)
  local settled = settle(b, { c[1], c[2], third }, held)
  local began = b:on(third, "change.connect", c[1].address)
  return settled() - began
end

--- Kills the third node. Returns the seconds of the failover.
---@param b bench
---@param held bench.held
---@return number
function membership.kill(b, c, held)
  local third = c[#c]
  local settled = settle(b, { c[1], c[2] }, held, third.name)
  local began = measure.now()
  third:kill()
  return settled() - began
end

--- Lets a third node join two, and returns the latencies of calls on the first during the next `seconds`. No node polls
--- its registry in that time, because the polling would cause pauses of its own.
---@param b bench
---@param held bench.held
---@param seconds number  how long a join takes
---@return { median: number, p99: number, max: number }
function membership.probe_join(b, c, held, seconds)
  local third = launch_third(c)
  c[1]:eval "collectgarbage()" -- the lists of earlier polls
  b:on(c[1], "probe.start")
  local began = b:on(third, "change.connect", c[1].address)
  uv.sleep(math.max(0, math.ceil((began + seconds - measure.now()) * 1000)))
  local calls = b:on(c[1], "probe.stop")
  settle(b, { c[1], c[2], third }, held)()
  return calls
end

return membership
