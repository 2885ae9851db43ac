-- Children run only while a majority of the nodes that have a vote is in view.
local core = require "phub.core"
local schema = require "phub.internal.schema"
local builtin = require "phub.strategy.builtin"

---@class phub.strategy.majority_quorum.options
---@field initial_cluster_size? integer  without it, a starting node needs a majority of `join`
---@field track_max_size? boolean  further nodes get a vote, default true
---@field file? string  where this node keeps the list of votes
---@field forget_leavers? boolean  nodes that leave gracefully do not count as lost, default false
---@field leases? boolean  false: faster failover, but a child may briefly run on both sides; default true

---@class phub.strategy.majority_quorum : phub.partition_tolerance
---@field reset_cluster_size fun(hub: phub.hub_or_id, size: integer): true?, phub.error?
---@overload fun(options?: phub.strategy.majority_quorum.options): phub.partition_tolerance
local majority_quorum = builtin.define {
  kind = "partition_tolerance",
  name = "majority_quorum",
  own = { file = schema.string(4096), leases = schema.boolean },
}

--- From now on there are `size` votes, and the nodes in view have theirs. For when the majority is lost: also
--- without a quorum, and on one node only. Nodes that are left out must not run any more.
majority_quorum.reset_cluster_size = core.votes_reset

return majority_quorum
