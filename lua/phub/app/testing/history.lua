-- cluster:history. Asks the running nodes in turn, since some may have no actors, or no quorum.
local function read(id, timeout)
  local entries, err = require "phub.app.actor.observe.history".read(id, timeout)
  return entries, err and err.message
end

---@param cluster table  a phub.testing.cluster
---@param id string
---@return phub.actor.history_entry[]
return function(cluster, id)
  local problem
  for _, node in ipairs(cluster) do
    local is_up, is_paused = cluster.world:is_up(node.number)
    if is_up and not is_paused then
      local entries, text = node:run(read, id, cluster.options.timeout / 2)
      if entries then return entries end
      problem = problem or text
    end
  end
  error("history: " .. (problem or "no node runs"), 2)
end
