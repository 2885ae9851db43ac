-- Children run only while enough of the nodes that were seen lately are in view.
local builtin = require "phub.strategy.builtin"

---@class phub.strategy.dynamic_quorum.options
---@field quorum_size number  percent of the nodes seen lately, above 50
---@field threshold_time? number  seconds for which a node that has gone counts, default 30
---@field forget_leavers? boolean  nodes that leave gracefully do not count as lost, default true

---@class phub.strategy.dynamic_quorum : phub.partition_tolerance
---@overload fun(options: phub.strategy.dynamic_quorum.options): phub.partition_tolerance
local dynamic_quorum = builtin.define {
  kind = "partition_tolerance",
  name = "dynamic_quorum",
  defaults = { forget_leavers = true },
}

return dynamic_quorum
