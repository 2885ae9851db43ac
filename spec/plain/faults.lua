-- What happens to the nodes and their network. Each fault gets a node that runs.
local draw = require "spec.plain.draw"
local on = require "spec.plain.on"

return {
  { name = "nothing", run = function() end },
  { name = "join", weight = 2, run = function(run)
    if #run.cluster < #run.plan.names then run.cluster:add() end
  end },
  { name = "leave", weight = 2, ends_node = true, run = function(_, node)
    on(node, "prepare_to_leave")
    node:stop()
  end },
  { name = "crash", is_harsh = true, ends_node = true, run = function(_, node) node:kill() end },
  { name = "pause", is_harsh = true, run = function(run, node)
    local ms = draw.pick(200, 3000, 10000)
    on(node, "excuse_until", run.cluster:now() + ms)
    node:pause()
    run.cluster:sleep(ms)
    node:resume()
  end },
  { name = "cut", is_harsh = true, run = function(run, node)
    for _, other in ipairs(run.cluster) do
      if other ~= node and draw.chance(0.8) then run.cluster:cut({ node.number }, { other.number }) end
    end
    local has_database = run.plan.hubs[1].storage == "database"
    if has_database and draw.chance(0.3) then run.cluster:cut({ node.number }, { "database" }) end
  end },
  { name = "heal", weight = 2, is_harsh = true, run = function(run) run.cluster:heal() end },
}
