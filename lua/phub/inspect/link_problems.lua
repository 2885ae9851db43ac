-- The problems of a node's links to the other members. problem_kinds.lua gives them their order.
local core = require "phub.core"

local link_problems = {}

local CHECK_LINKS = "Check firewalls, routes and advertised addresses."

--- The nodes that this one would reach over any way, itself included.
---@param nodes string[]
---@param stopped? string  passes nothing on
---@return table<string, true>
local function find_reachable(nodes, stopped)
  local queue = { core.node_self() }
  local reached = { [queue[1]] = true }
  for _, from in ipairs(queue) do
    for _, to in ipairs(nodes) do
      local is_candidate = not reached[to] and to ~= stopped
      if is_candidate and core.nodes_are_linked(from, to) then
        reached[to] = true
        table.insert(queue, to)
      end
    end
  end
  return reached
end

---@param names string[]
---@param is_wanted fun(name: string): boolean?
---@return string[]  sorted
local function filter(names, is_wanted)
  local list = {}
  for _, name in ipairs(names) do
    if is_wanted(name) then table.insert(list, name) end
  end
  table.sort(list)
  return list
end

--- Finds a relay whose stop would leave this node without a quorum. A link counts as soon as it is missing, because
--- `phub ready` is asked right after a restart.
---@param facts phub.problem.facts
---@return string? relay
---@return string[] behind  the members that it alone connects to this node
local function find_needed_relay(facts)
  local own = core.node_self()
  local others = facts.quorum > 1 and core.nodes(facts.hub) or {}
  local unlinked = filter(others, function(name) return not core.nodes_are_linked(own, name) end)
  local has_links_to_spare = #others - #unlinked >= facts.quorum
  if not unlinked[1] or has_links_to_spare then return nil, {} end
  local nodes = core.node_list()
  table.sort(nodes)
  local now = find_reachable(nodes)
  for _, relay in ipairs(nodes) do
    local later = find_reachable(nodes, relay)
    local behind = filter(unlinked, function(name) return name ~= relay and now[name] and not later[name] end)
    local remaining = 1 + #filter(others, function(name) return later[name] end)
    if behind[1] and remaining < facts.quorum then return relay, behind end
  end
  return nil, {}
end

---@type phub.problem.kind
link_problems.unsteady = {
  name = "unsteady", severity = "warning",
  advice = "Check the node's network and load. It gets children again after a minute without a loss.",
  find = function(facts, report)
    if facts.keeps_losing then report { text = "takes no children, because it keeps losing " .. facts.keeps_losing } end
  end,
}

---@type phub.problem.kind
link_problems.broken_link = {
  name = "broken_link", severity = "warning",
  advice = CHECK_LINKS .. " Repair the link before you stop a node.",
  find = function(facts, report)
    local relay, behind = find_needed_relay(facts)
    if not relay then return end
    local text = "reaches %s only through %s, whose stop would cost the quorum"
    report { text = text:format(table.concat(behind, ", "), relay), count = #behind }
  end,
}

---@type phub.problem.kind
link_problems.relayed_link = {
  name = "relayed_link", severity = "warning", allows_stop = true,
  advice = CHECK_LINKS,
  find = function(facts, report)
    local relayed = filter(core.nodes(facts.hub) or {}, core.node_is_relayed)
    if not relayed[1] or find_needed_relay(facts) then return end
    report { text = ("reaches %s only through other nodes"):format(table.concat(relayed, ", ")), count = #relayed }
  end,
}

return link_problems
