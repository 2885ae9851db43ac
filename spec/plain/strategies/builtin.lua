-- phub's own strategies, with random options.
local draw = require "spec.plain.draw"

local chance, pick = draw.chance, draw.pick

local function is_single(hub) return hub.factor == 1 end

local function has_singularity(hub) return hub.strategies.redundancy.name == "singularity" end

local function swap_options(_, plan)
  return {
    handover = chance(0.8),
    max_defer_time = pick(500, 20000),
    handover_data_wait = plan.is_gentle and 3000 or pick(100, 3000),
  }
end

return {
  { kind = "redundancy", name = "singularity", weight = 8, fits = is_single },
  { kind = "redundancy", name = "replication", weight = 3, fits = function(hub) return not is_single(hub) end,
    draw = function(hub)
      return {
        replication_factor = hub.factor,
        replication_model = pick("active_active", "active_passive"),
        redundancy_signal = pick("none", "all"),
      }
    end },

  { kind = "distribution", name = "consistent_hashing", weight = 3, draw = function(hub)
    return { max_load = has_singularity(hub) and pick(1.1, nil, nil) or nil }
  end },
  { kind = "distribution", name = "guided" },
  { kind = "distribution", name = "centralized_load_balancer", fits = has_singularity, draw = function()
    return { push_interval = 1000, nodeup_redistribution = chance(0.5) }
  end },

  { kind = "migration", name = "cold_swap", draw = swap_options },
  { kind = "migration", name = "hot_swap", draw = function(hub, plan)
    local options = swap_options(hub, plan)
    options.confirm_handover = chance(0.3)
    return options
  end },

  { kind = "synchronization", name = "pubsub", weight = 2 },
  { kind = "synchronization", name = "gossip", draw = function() return { recipients = 1, sync_interval = 2000 } end },

  { kind = "partition_tolerance", name = "divergence", weight = 5 },
  { kind = "partition_tolerance", name = "static_quorum", draw = function(_, plan)
    return { quorum_size = plan.nodes // 2 + 1, leases = chance(0.5) }
  end },
  { kind = "partition_tolerance", name = "majority_quorum", draw = function(_, plan)
    return { initial_cluster_size = plan.nodes, leases = chance(0.5) }
  end },
  { kind = "partition_tolerance", name = "dynamic_quorum", draw = function() return { quorum_size = 51 } end },
}
