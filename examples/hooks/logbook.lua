-- Logs every event of a hub, one line per event:
--
--   phub.start_link { hub_id = "house", hooks = require "logbook" (print) }
--
-- The functions below show which data each hook receives.
local phub = require "phub"

local function ids(list)
  local names = {}
  for i, child in ipairs(list) do names[i] = child.id or child.spec.id end
  return table.concat(names, ", ")
end

local lines = {
  pre_cluster_join = function(node) return node .. " is about to join" end,
  post_cluster_join = function(node) return node .. " has joined" end,
  pre_cluster_leave = function(node) return node .. " is about to leave, or is lost" end,
  post_cluster_leave = function(node) return node .. " has gone" end,

  pre_children_start = function(data) return ids(data.children) .. " will start here" end,
  post_children_start = function(results)
    local texts = {}
    for i, child in ipairs(results) do texts[i] = child.id .. ": " .. tostring(child.result) end
    return table.concat(texts, ", ")
  end,
  process_startups = function(children) return ids(children) .. " started here" end,
  child_process_pid_update = function(child) return child.id .. " was started again" end,
  registry_pid_inserted = function(child) return ("%s runs on %s"):format(child.id, next(child.instances)) end,
  registry_pid_removed = function(child) return ("%s ends on %s"):format(child.id, child.nodes[1]) end,

  pre_nodes_redistribution = function(data) return ("children may move: %s %s"):format(data.event, data.node) end,
  post_nodes_redistribution = function(data) return ("children have moved: %s %s"):format(data.event, data.node) end,
  pre_children_redistribution = function(data)
    return ("%s: also on %s, which is %s"):format(ids(data.children), data.node, data.event)
  end,
  children_migrated = function(data) return ("%s went to %s"):format(ids(data.children), data.node) end,
  handover_delivered = function(data) return ("%s has the state of %s"):format(data.node, ids(data.children)) end,
  migration_deferred = function(data) return ids(data.children) .. " will move later" end,
  forwarded_migration = function(list)
    return ("%s will start on %s instead"):format(ids(list[1].children), list[1].node)
  end,
  priority_state_updated = function(data)
    if data.options.partitioned then return "there is no quorum" end
    return data.level > 0 and "children move" or "all is quiet"
  end,

  scoreboard_updated = function(data)
    local scores = {}
    for node, entry in pairs(data.scoreboard) do scores[#scores + 1] = ("%s %.0f"):format(node, entry.score) end
    table.sort(scores)
    return table.concat(scores, ", ")
  end,
  drain_completed = function(data)
    return ("%d children have moved away, %d are still here"):format(data.moved + data.forced, data.kept)
  end,
  state_lost = function(data) return ("%s: %s"):format(data.child_id or "any child", data.reason) end,
  coordinator_shutdown = function(reason) return "the hub ends: " .. reason end,
}

---@param write fun(line: string)
---@return table<string, phub.hook_handler[]>  for `hooks` of phub.start_link
return function(write)
  local hooks = {}
  for name, line in pairs(lines) do
    hooks[phub.hook[name]] = { { id = "logbook", fn = function(data) write(name .. ": " .. line(data)) end } }
  end
  return hooks
end
