-- The part of a journal that concerns one child: a list of its entries for each kind, and those of the nodes.
local History = {}
History.__index = History

local OWN_KINDS = {
  "init", "callback", "terminate", "sent", "stop", "restart", "migrate", "placed", "final", "hang", "loss",
  "misplaced", "update",
}
local NODE_KINDS = {
  "leave", "drain", "undrain", "roll", "published", "defer", "probe", "finished", "final_job", "select",
}

--- The first entry that passes the test.
function History.find(entries, test)
  for _, entry in ipairs(entries) do
    if test(entry) then return entry end
  end
  return nil
end

---@param fail fun(rule: string, entry: table, format: string, ...)
---@return table[] histories  in the order of `plan.ids`
---@return table<string, table[]> node_entries  by kind
function History.split(plan, journal, fail)
  local of_nodes, of_child, histories = {}, {}, {}
  for _, kind in ipairs(NODE_KINDS) do of_nodes[kind] = {} end
  for i, id in ipairs(plan.ids) do
    local history = setmetatable({ plan = plan, child = plan.children[id], fail = fail }, History)
    for _, kind in ipairs(OWN_KINDS) do history[kind] = {} end
    for kind, entries in pairs(of_nodes) do history[kind] = entries end
    histories[i] = history
    of_child[id] = history
  end
  for _, entry in ipairs(journal) do table.insert((of_child[entry.child] or of_nodes)[entry.kind], entry) end
  return histories, of_nodes
end

--- True if the node had begun to leave by that time.
function History:was_leaving(node, time)
  return History.find(self.leave, function(leave) return leave.node == node and leave.at <= time end) ~= nil
end

--- True if a request or a new spec may have restarted the child between these times. That is no move.
function History:may_have_restarted(from, to)
  if History.find(self.restart, function(restart) return restart.at <= to and restart.ended >= from end) then
    return true
  end
  if not (self.child.static and self.child.durable) then return false end
  return History.find(self.roll, function(roll) return roll.change == "static_specs" and roll.at <= to end) ~= nil
end

return History
