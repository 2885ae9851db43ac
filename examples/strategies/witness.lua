-- Two nodes run the children, and a third node without the hub is the witness. In a partition, the node that can still
-- reach the witness keeps running, and the other one stops its children.
--
-- If both nodes can reach the witness, there is no partition, because phub relays their messages through the witness.
-- The witness has no vote for saved states, so durable children need both nodes.
local phub = require "phub"

local witness = { name = "witness", version = 1, options = { node = "witness@127.0.0.1" } }

local function sees(name)
  for _, node in ipairs(phub.node.list()) do
    if node == name then return true end
  end
  return false
end

-- Any two of the three nodes are a quorum.
local function has_quorum(self, hub)
  return #hub:nodes() > 0 or sees(self.options.node)
end

-- The witness runs no hub, so the toggle methods are not called for it. The strategy monitors that node itself.
function witness.init(self, hub)
  local watch = phub.node.monitor(function(_, name)
    if name == self.options.node and hub:is_alive() then hub:set_partitioned(not has_quorum(self, hub)) end
  end)
  phub.process.spawn(function()
    phub.process.monitor(hub.pid)
    phub.process.receive() -- wait until the hub has stopped
    phub.node.demonitor(watch)
  end)
  hub:set_partitioned(not has_quorum(self, hub))
end

function witness.toggle_lock(self, hub) return not has_quorum(self, hub) end

function witness.toggle_unlock(self, hub) return has_quorum(self, hub) end

return witness
