-- phub.metrics: what this node does, in numbers.
local core = require "phub.core"
local extension = require "phub.inspect.extension"
local max_memory = require "phub.inspect.max_memory"
local resources = require "phub.inspect.resources"

local metrics = {}

---@class phub.histogram
---@field bounds number[]  inclusive upper bounds of the buckets, in seconds
---@field buckets integer[]  not cumulative; the last one has no bound
---@field count integer
---@field sum number  seconds

---@class phub.zone_stats  see ph_zone_stats in core/hub/reports/stats.h
---@field is_strict boolean
---@field same_zone_states integer
---@field voters integer
---@field majority integer
---@field quorum integer
---@field own_voters integer
---@field present_elsewhere integer

---@class phub.blockage  see core/hub/reports/blockage.h
---@field kind string  of the problem
---@field nodes integer  how many are awaited
---@field text string
---@field advice string

---@class phub.hub_stats
---@field zones? phub.zone_stats  if there are several
---@field hub phub.hub
---@field children integer
---@field local_children integer
---@field nodes integer
---@field missing_nodes integer
---@field quorum integer  how many members this node must reach, itself included; 0: it needs no quorum
---@field quorum_blockage? phub.blockage  while too few nodes are in view for a quorum
---@field drained_nodes string[]
---@field drained boolean
---@field kept? { count: integer, example: string }  the children that this node has although it is drained
---@field keeps_losing? string  what this node loses, while it takes no children because it keeps dropping out
---@field partitioned boolean
---@field storage_failing boolean
---@field slow_write_ms integer  how long a write takes while the disk is slow; otherwise 0
---@field mismatched boolean
---@field single_copy_states integer  saved states with only one copy, although the hub has other members
---@field missing_voters string[]  nodes that have a vote under majority_quorum and are not in view, in no order
---@field foreign_nodes string[]  nodes in view that run the hub in another cluster
---@field outdated_nodes string[]  nodes in view that the hub refuses because their release is too old
---@field isolated boolean  its storage has never met another member, and nodes of `join` have not answered
---@field refused boolean  the hub runs nothing on this node, because it does not belong to the cluster that it reaches
---@field founding? { needed: integer, present: integer }  while there are too few members to found the cluster
---@field blockage? phub.blockage  while children wait for other nodes
---@field coming_blockage? phub.blockage  while the first child that saves would wait
---@field awaits_upgrade boolean  members of 0.10.0 have no voters yet, so the hub is refused
---@field counters { name: string, help: string, value: integer }[]  those of core/hub/reports/stats.h
---@field calls phub.histogram
---@field call_errors table<string, integer>  by code
---@field commits phub.histogram

-- Those of the application layer stand between the two lists.
local FIRST_TOTALS = {
  { "nodes", "gauge", "Nodes in view, this one included." },
  { "hubs", "gauge", "Hubs of this node." },
  { "partitioned_hubs", "gauge", "Those of them that have no quorum, so that their children do not run here." },
  { "failing_storages", "gauge", "Storages of these hubs that cannot be written." },
  { "missing_nodes", "gauge", "Nodes that are down, and for which children wait; summed over the hubs." },
  { "children", "gauge", "Children that should run in these hubs, on any node." },
  { "local_children", "gauge", "Those of them that this node runs or is about to start." },
  { "waiting_children", "gauge", "Those of them that have failed and wait for their next start." },
}
local LAST_TOTALS = {
  { "child_restarts_total", "counter", "Children of this node that have ended and were to start again." },
  { "child_moves_total", "counter", "Children that have come to this node after they had run on another one." },
  { "processes", "gauge", "Processes of this node." },
  { "runnable_processes", "gauge", "Processes that wait for their turn." },
  { "messages_total", "counter", "Messages that processes of this node were sent." },
  { "busy_seconds_total", "counter", "Time for which processes have run." },
  { "cpu_seconds_total", "counter", "CPU time of the program, in all threads." },
  { "memory_bytes", "gauge", "Resident memory of the program." },
  { "max_memory_bytes", "gauge", "The option max_memory in force, or 0 without a limit." },
  { "memory_limit_bytes", "gauge", "Memory of the host or the limit of a cgroup, whichever is fuller." },
  { "memory_limit_used_bytes", "gauge", "What all programs use of that limit, without reclaimable caches." },
  { "lua_memory_bytes", "gauge", "Memory that Lua uses." },
  { "keys", "gauge", "Idempotency keys in this node's memory, those of replicas included." },
  { "key_memory_bytes", "gauge", "Memory that these keys and their replies take." },
  { "certificate_expiry_timestamp_seconds", "gauge", "The earliest end of its certificate and CAs, or 0 without one." },
  { "log_errors_total", "counter", "Errors in the log." },
  { "log_warnings_total", "counter", "Warnings in the log." },
}

--- Name, type and meaning of each number of `read`.
---@return string[][]
function metrics.totals()
  local totals = {}
  for _, list in ipairs { FIRST_TOTALS, extension.totals, LAST_TOTALS } do
    table.move(list, 1, #list, #totals + 1, totals)
  end
  return totals
end

--- The statistics of this node's hubs, in the order of their ids.
---@return phub.hub_stats[]
function metrics.of_hubs()
  local all = {}
  for _, hub in ipairs(core.hubs()) do all[#all + 1] = core.hub_stats(hub) end
  table.sort(all, function(a, b) return a.hub.hub_id < b.hub.hub_id end)
  return all
end

--- What this node does, in numbers. Those whose name ends in `_total` only grow, but begin anew with the program.
---@return table<string, number>
function metrics.read()
  local values = core.counters()
  values.partitioned_hubs, values.failing_storages, values.missing_nodes = 0, 0, 0
  for _, stats in ipairs(metrics.of_hubs()) do
    if stats.partitioned then values.partitioned_hubs = values.partitioned_hubs + 1 end
    if stats.storage_failing then values.failing_storages = values.failing_storages + 1 end
    values.missing_nodes = values.missing_nodes + stats.missing_nodes
  end
  extension.add_totals(values)
  values.cpu_seconds_total = os.clock()
  values.key_memory_bytes, values.keys = core.key_memory()
  values.memory_bytes = resources.resident()
  values.max_memory_bytes = max_memory.bytes or 0
  local limit = resources.memory_limit()
  values.memory_limit_bytes = limit and limit.bytes or 0
  values.memory_limit_used_bytes = limit and limit.used or 0
  values.certificate_expiry_timestamp_seconds = core.certificate_expiry()
  values.lua_memory_bytes = math.floor(collectgarbage "count" * 1024)
  return values
end

return metrics
