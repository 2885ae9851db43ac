-- Whether a program has said where the saved states of a hub go. lua/src/hubs/in_memory.h has the refusals.
local core = require "phub.core"

local in_memory = {}

--- True if the hub has no storage, and nobody has chosen memory. On a node, it then refuses new saving children.
--- An observer keeps no states, and a simulated node has none that could matter.
---@param config { storage: any, runs_children: boolean? }
---@return boolean
function in_memory.needs_storage(config)
  if config.storage ~= nil or config.runs_children == false or core.is_simulated then return false end
  return os.getenv "PHUB_IN_MEMORY" ~= "1"
end

return in_memory
