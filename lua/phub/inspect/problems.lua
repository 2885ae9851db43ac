-- The one list of problems, which feeds `phub status` and its exit code, the console, and the metric that the alert
-- rules use. Each node finds its own problems (problem_kinds.lua), and the node that is asked merges those of all nodes.
local ask = require "phub.peer.ask"
local census = require "phub.inspect.census"
local core = require "phub.core"
local deadline = require "phub.backup.node.deadline"
local extension = require "phub.inspect.extension"
local groups = require "phub.inspect.groups"
local kinds = require "phub.inspect.problem_kinds"
local metrics = require "phub.inspect.metrics"
local node_options = require "phub.internal.node_options"
local readiness = require "phub.hub.readiness"
local trial = require "phub.inspect.trial"
local zone = require "phub.peer.zone"

local problems = {}

---@class phub.problem : phub.problem.finding
---@field kind string
---@field severity "critical"|"warning"
---@field advice string
---@field count integer
---@field allows_stop? true  `phub ready` ignores it
---@field unlisted? integer  children beyond `children`, which has about 16 KiB from each node
---@field hub? string  nil: it concerns a node as a whole
---@field nodes? string[]  that have the problem; nil: it concerns the whole hub, or the text names the node

---@class phub.problems.report  of one node
---@field problems phub.problem[]
---@field errors phub.inspect.recent_error[]
---@field has_hub boolean
---@field is_loading? boolean  its program will start a hub
---@field zone? string
---@field labels? phub.labels
---@field obstacle? string  why the node is not ready, apart from its hubs
---@field refused_copy? string  see readiness.refused_copy

local LISTED_BYTES = 16384

local RANKS = {}
for rank, kind in ipairs(kinds) do RANKS[kind.name] = rank end

---@param waiting table<string, table<string, integer>>
---@return phub.problem.facts[]
local function gather_facts(waiting)
  local missed_points = deadline.missed()
  local add_facts = extension.read_facts(waiting)
  local all = metrics.of_hubs()
  ---@cast all phub.problem.facts[]
  for _, facts in ipairs(all) do
    local id = facts.hub.hub_id
    facts.waiting = waiting[id] or {}
    facts.is_first_hub = facts == all[1]
    facts.missed_point = missed_points[id]
    add_facts(facts)
  end
  return all
end

---@param ids? string[]
---@return string[]? listed
---@return integer? unlisted
local function list_children(ids)
  if not ids then return nil end
  local listed, room = {}, LISTED_BYTES
  for i, id in ipairs(ids) do
    room = room - #id - 1
    if room < 0 then return listed, #ids - #listed end
    listed[i] = id
  end
  return listed
end

--- The problems of this node's hubs.
---@param waiting table<string, table<string, integer>>  children by hub and reason. Counting takes time, so the caller does it
---@return phub.problem[]
function problems.here(waiting)
  local list = {}
  for _, facts in ipairs(gather_facts(waiting)) do
    for _, kind in ipairs(kinds) do
      kind.find(facts, function(found)
        local children, unlisted = list_children(found.children)
        list[#list + 1] = {
          children = children, unlisted = unlisted,
          kind = kind.name, severity = kind.severity, hub = facts.hub.hub_id, text = found.text,
          advice = found.advice or kind.advice, count = found.count or 1, child = found.child, waiting = found.waiting,
          cause = found.cause, example = found.example, allows_stop = kind.allows_stop or kind.only_asked_node,
          nodes = not kind.is_shared and { core.node_self() } or nil,
        }
      end)
    end
  end
  for _, problem in ipairs(trial.missing_hubs()) do table.insert(list, problem) end
  return list
end

---@param waiting? table<string, table<string, integer>>
---@return phub.problems.report
function problems.report(waiting)
  return { problems = problems.here(waiting or {}), has_hub = core.hubs()[1] ~= nil, obstacle = readiness.of_node(),
    errors = extension.recent_errors(), refused_copy = readiness.refused_copy(), zone = zone.name,
    labels = node_options.in_force.labels, is_loading = readiness.is_loading() }
end

--- The report for another node, which finds the problems of whole hubs only for those that it runs.
---@param its_hubs? table<string, true>  by id; nil: the node has not said
---@return phub.problems.report
function problems.report_for(its_hubs)
  local others, waiting = {}, {}
  for _, hub in ipairs(core.hubs()) do
    if its_hubs and not its_hubs[hub.hub_id] then table.insert(others, hub) end
  end
  for hub, counts in pairs(census.recent_waiting(others)) do waiting[hub.hub_id] = counts end
  return problems.report(waiting)
end

-- Equal problems of several nodes become one. Of a problem of the whole hub, the highest count stays.
---@param merged table<string, phub.problem>
---@param problem phub.problem
local function merge(merged, problem)
  local identity = problem.cause and problem.cause.key or problem.nodes and problem.text or problem.waiting
  local key = table.concat({ problem.hub, problem.kind, identity }, "\0")
  local known = merged[key]
  if known and known.cause then
    groups.merge(known, problem)
    known.text = groups.text(known.kind, known)
  elseif known and problem.children then
    local listed = known.children or {}
    known.children = table.move(problem.children, 1, #problem.children, #listed + 1, listed)
    if problem.unlisted then known.unlisted = (known.unlisted or 0) + problem.unlisted end
  end
  if known and known.nodes then
    table.insert(known.nodes, problem.nodes[1])
    table.sort(known.nodes)
    known.allows_stop = known.allows_stop and problem.allows_stop -- the asked node's may differ
  elseif not known or known.count < problem.count then
    merged[key] = problem
  end
end

-- The problems of all hubs, except on nodes that run one of this node's hubs in another cluster.
-- An empty node that waits for a restore shows the state of that restore, which may never finish.
---@param reports table<string, phub.problems.report>
---@return phub.problem[]
local function of_hubs(reports)
  local merged, list, foreign = {}, {}, {}
  local awaits_restore = {}
  for _, stats in ipairs(metrics.of_hubs()) do
    awaits_restore[stats.hub.hub_id] = core.restore_wait(stats.hub) == "excluded"
    for _, name in ipairs(stats.foreign_nodes) do foreign[name .. "\0" .. stats.hub.hub_id] = true end
  end
  for name, report in pairs(reports) do
    for _, problem in ipairs(report.problems) do
      local is_awaited = problem.kind == "restore" and awaits_restore[problem.hub]
      if is_awaited or not foreign[name .. "\0" .. problem.hub] then merge(merged, problem) end
    end
  end
  for _, problem in pairs(merged) do
    problem.child = problem.child or problem.example -- the merge has chosen the example
    if problem.children then table.sort(problem.children) end
    list[#list + 1] = problem
  end
  return list
end

---@param list phub.problem[]
---@param reports table<string, phub.problems.report>
---@param errors table<string, phub.error>
local function add_nodes(list, reports, errors)
  local function add(kind, text, advice)
    local severity = RANKS[kind] and kinds[RANKS[kind]].severity or "warning"
    list[#list + 1] = { kind = kind, severity = severity, text = text, advice = advice, count = 1 }
  end
  local may_have_data = core.node_joins()
  for _, report in pairs(reports) do may_have_data = may_have_data or report.has_hub end
  for name, report in pairs(reports) do
    if report.refused_copy then
      add("refused", ("%s is refused: %s"):format(name, report.refused_copy),
        "Restart that node with an empty storage directory.")
    elseif report.obstacle and (may_have_data or report.is_loading) then
      add("not_ready", ("%s is not ready: %s"):format(name, report.obstacle), kinds[RANKS.not_ready].advice)
    end
  end
  for name, err in pairs(errors) do
    if err.code == "not_supported" then
      add("refused", ("%s is refused: its release of phub is too old"):format(name),
        "Upgrade that node, one release at a time.")
    else
      add("silent_node", name .. " does not answer",
        "Check whether the node is down or overloaded. If Lua code blocks the node, its log names the place.")
    end
  end
end

---@param a phub.problem
---@param b phub.problem
---@return boolean
local function precedes(a, b)
  if a.hub ~= b.hub then return (a.hub or "") < (b.hub or "") end
  local rank_a, rank_b = RANKS[a.kind] or 0, RANKS[b.kind] or 0
  if rank_a ~= rank_b then return rank_a < rank_b end
  if (a.child == nil) ~= (b.child == nil) then return a.child ~= nil end
  if a.child and a.count ~= b.count then return a.count > b.count end
  return a.text < b.text
end

---@return table<string, true>
local function outdated_nodes()
  local names = {}
  for _, stats in ipairs(metrics.of_hubs()) do
    for _, name in ipairs(stats.outdated_nodes) do names[name] = true end
  end
  return names
end

--- The problems of all nodes in view.
---@param hubs phub.inspect.hub[]  of this node
---@param timeout number  ms for the answers of the other nodes
---@return phub.problem[]
---@return table<string, phub.problems.report>  by node
---@return table<string, string>? zones  by node, if any has one
function problems.all(hubs, timeout)
  local waiting, own_hubs = {}, {}
  for _, hub in ipairs(hubs) do
    waiting[hub.id] = hub.waiting
    own_hubs[hub.id] = true
  end
  local own = problems.report(waiting)
  for _, problem in ipairs(own.problems) do
    if kinds[RANKS[problem.kind]].only_asked_node then problem.allows_stop = nil end
  end
  local reports, errors = ask.some(core.node_list(), { "problems_here", own_hubs }, timeout)
  local outdated = outdated_nodes()
  for name in pairs(reports) do
    if outdated[name] then
      reports[name] = nil
      errors[name] = core.error("not_supported", "the node is too old")
    end
  end
  reports[core.node_self()] = own
  local list = of_hubs(reports)
  add_nodes(list, reports, errors)
  table.sort(list, precedes)
  local zones = {}
  for name, report in pairs(reports) do zones[name] = report.zone end
  return list, reports, next(zones) and zones
end

return problems
