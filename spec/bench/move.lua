-- Children move with a state of a kilobyte: a second node joins one that holds all of them, and leaves
-- again.
local measure = require "spec.bench.measure"
local membership = require "spec.bench.membership"

local CHILDREN = 20000 -- of which one half moves
local ROUNDS = 3
local LIMIT_MS = 120000
local HUB = [[{ hub_id = "h",
  migration_strategy = require "phub".strategy.migration.hot_swap { handover = true } }]]

local function launch(c, options)
  c.count = 1 -- the name of the second again: so it is known what it should run
  return c:add(options)
end

local function join(b, c, held)
  local second = launch(c, { join = false })
  for i, node in ipairs { c[1], second } do b:on(node, "change.begin", held, nil, i == 1, LIMIT_MS) end
  local began = b:on(second, "change.connect", c[1].address)
  return math.max(b:on(c[1], "change.finish"), b:on(second, "change.finish")) - began
end

return function(b)
  local n = b:at_most(CHILDREN)
  local c = b:cluster(2, { hub = HUB })
  b:on(c[1], "move.fill", n)
  local held = membership.placement(b, c, n)
  local moved, joins, leaves = held.counts[c[2].name], {}, {}
  for i = 1, ROUNDS do
    leaves[i] = measure.timed(c[#c].stop, c[#c], LIMIT_MS)
    joins[i] = join(b, c, held)
  end
  b:on(c[1], "move.check", n)
  b:close(c, n)
  b:row { key = "move_join", what = "states of 1 KB move to a node", nodes = 2, n = moved, unit = "s",
    value = measure.median(joins), runs = joins }
  b:row { key = "move_leave", what = "and back, as it leaves", nodes = 2, n = moved, unit = "s",
    value = measure.median(leaves), runs = leaves }
end
