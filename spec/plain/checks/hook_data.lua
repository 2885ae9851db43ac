-- The data that the manual gives each hook, as far as that can be judged while anything may happen.
local hook_data = {}

local function is_type(name)
  return function(value) return type(value) == name end
end

local is_string, is_table = is_type "string", is_type "table"

local function is_count(value) return math.type(value) == "integer" and value >= 0 end

local function is_pid(value) return type(value) == "userdata" end

local function is_anything(value) return value ~= nil end

local function one_of(first, second)
  return function(value) return value == first or value == second end
end

local function optional(is_right)
  return function(value) return value == nil or is_right(value) end
end

--- A table with exactly these fields.
local function record(fields)
  return function(value)
    if not is_table(value) then return false end
    for name in pairs(value) do
      if not fields[name] then return false end
    end
    for name, is_right in pairs(fields) do
      if not is_right(value[name]) then return false end
    end
    return true
  end
end

--- A list that is not empty.
local function list(is_right)
  return function(value)
    if not is_table(value) then return false end
    for _, item in ipairs(value) do
      if not is_right(item) then return false end
    end
    return #value > 0
  end
end

local function is_sorted_nodes(value)
  if not is_table(value) then return false end
  for i, name in ipairs(value) do
    if not is_string(name) or (i > 1 and value[i - 1] >= name) then return false end
  end
  return true
end

local function is_spec(value) return is_table(value) and is_string(value.id) and is_table(value.start) end

local function is_altered(metadata) return is_table(metadata) and metadata.is_altered == true end

local function is_one_instance(value)
  local node, pid = next(value)
  return is_string(node) and is_pid(pid) and next(value, node) == nil
end

local is_start = record { id = is_string, result = is_anything, pid = optional(is_pid), nodes = is_sorted_nodes }

local function is_start_result(value) return is_start(value) and (value.result == "ok") == (value.pid ~= nil) end

local children = list(record { spec = is_spec, metadata = is_altered })
local move = record { node = is_string, children = children }
local redistribution = record { event = one_of("nodeup", "nodedown"), node = is_string }

local SHAPES = {
  pre_cluster_join = is_string,
  post_cluster_join = is_string,
  pre_cluster_leave = is_string,
  post_cluster_leave = is_string,
  pre_children_start = record {
    children = list(record { spec = is_spec, metadata = is_altered, nodes = is_sorted_nodes }), start_opts = is_table,
  },
  post_children_start = list(is_start_result),
  process_startups = list(record { id = is_string, pid = is_pid }),
  child_process_pid_update = record { node = is_string, id = is_string, pid = is_pid },
  registry_pid_inserted = record { id = is_string, instances = is_one_instance },
  registry_pid_removed = record { id = is_string, nodes = list(is_string) },
  children_migrated = move,
  handover_delivered = move,
  migration_deferred = record { children = children },
  forwarded_migration = list(move),
  pre_nodes_redistribution = redistribution,
  post_nodes_redistribution = redistribution,
  pre_children_redistribution = record {
    event = one_of("up", "down"), node = is_string,
    children = list(record { id = is_string, pid = is_pid, nodes = is_sorted_nodes }),
  },
  priority_state_updated = record { level = one_of(0, 10), options = is_table },
  child_data_alter = record { spec = is_spec, metadata = is_table, nodes = is_sorted_nodes },
  scoreboard_updated = record { node = is_string, scoreboard = is_table },
  drain_completed = record { moved = is_count, forced = is_count, kept = is_count },
  state_lost = record { reason = is_string, child_id = optional(is_string) },
  coordinator_shutdown = one_of "shutdown",
}

---@param name string  a field of phub.hook
function hook_data.is_right(name, data) return assert(SHAPES[name], name)(data) end

return hook_data
