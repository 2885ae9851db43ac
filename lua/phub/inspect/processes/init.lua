-- The questions about processes: { "processes", name, arguments... }. The asked node puts them to the others.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local inspect = require "phub.inspect.answers"
local list = require "phub.inspect.processes.list"
local report = require "phub.inspect.processes.report"
local targets = require "phub.inspect.processes.targets"

local processes = {}

local INSPECT_MS, LIST_MS = 4000, 20000 -- for the answer of another node

---@class phub.processes.filter : phub.inspect.filter
---@field has_all? boolean  also processes that are no children
---@field text? string  that the pid, the id, a name or the module contains

---@class phub.processes.ranking
---@field by phub.processes.measure
---@field most integer
---@field keeps_zeros? boolean

---@class phub.processes.findings
---@field reports phub.processes.report[]
---@field knowers string[]  nodes that know a child with that id
---@field failed table<string, phub.error>  by node
---@field refusal? phub.error  of a match that lacks the query's path

---@param node? string  default: all in view
local function ask_nodes(node, question, ms, say)
  if node then return ask.some({ node }, question, ms, say) end
  return ask.all(question, ms, say)
end

---@param target string
---@param query phub.processes.query
function processes.inspect_here(_, target, query)
  local reports, refusal = {}, nil
  for _, match in ipairs(targets.find(target, query.hub)) do
    local found, err = report.of(match.pid, query)
    refusal = refusal or err
    if found and match.hub then
      found.hub = match.hub
      found.id = target
    end
    reports[#reports + 1] = found
  end
  return { reports = reports, refusal = refusal, knows_child = targets.hubs_with(target, query.hub)[1] ~= nil }
end

---@param target string
---@param query phub.processes.query
---@return phub.processes.findings
function processes.inspect(_, target, query)
  local node = query.node or target:find "^<.*>$" and targets.parse_pid(target) or nil
  local answers, failed = ask_nodes(node, { "processes", "inspect_here", target, query }, INSPECT_MS)
  local findings = { reports = {}, knowers = {}, failed = failed } ---@type phub.processes.findings
  for name, answer in pairs(answers) do
    table.move(answer.reports, 1, #answer.reports, #findings.reports + 1, findings.reports)
    if answer.knows_child then table.insert(findings.knowers, name) end
    findings.refusal = findings.refusal or answer.refusal
  end
  table.sort(findings.reports, function(a, b) return a.pid < b.pid end)
  table.sort(findings.knowers)
  return findings
end

--- Puts a question to another node, for a command that is connected only to this one.
---@param say phub.peer.say
---@param node string
---@param question table
---@param ms number
function processes.relay(say, node, question, ms)
  local answers, failed = ask.some({ node }, question, ms, say)
  return answers[node], failed[node]
end

-- Without the process that answers, which is always busy.
---@param filter phub.processes.filter
---@return phub.pid[]
local function select_pids(filter)
  local has_all = filter.has_all and not filter.hub and not filter.tag
  local pids = has_all and core.processes() or inspect.pids(filter) or {}
  local self = core.self()
  for i = 1, #pids do
    if pids[i] == self then
      pids[i] = pids[#pids]
      pids[#pids] = nil
      break
    end
  end
  return filter.text and list.matching(pids, filter.text) or pids
end

---@param say phub.peer.say
---@param filter phub.processes.filter
---@param ranking? phub.processes.ranking
---@return { rows?: phub.processes.row[], count: integer, has_hub: boolean }
function processes.list_here(say, filter, ranking)
  local pids = select_pids(filter)
  local answer = { count = #pids, has_hub = inspect.hubs(filter.hub) ~= nil }
  if ranking then
    answer.rows = list.rank(pids, ranking.by, ranking.most, ranking.keeps_zeros)
  else
    list.send(pids, say)
  end
  return answer
end

--- Without a ranking, all rows are sent as parts.
---@param say phub.peer.say
---@param filter phub.processes.filter
---@param ranking? phub.processes.ranking
---@return { rows: phub.processes.row[], count: integer, failed: table<string, phub.error> }?
---@return phub.error?
function processes.list(say, filter, ranking)
  local answers, failed = ask_nodes(filter.node, { "processes", "list_here", filter, ranking }, LIST_MS, say)
  local all, has_hub = { rows = {}, count = 0, failed = failed }, false
  for _, answer in pairs(answers) do
    all.count = all.count + answer.count
    has_hub = has_hub or answer.has_hub
    if ranking then
      for _, row in ipairs(answer.rows or {}) do list.insert_ranked(all.rows, row, ranking.by, ranking.most) end
    end
  end
  if has_hub or next(failed) then return all end
  return nil, core.error("not_alive", "no node runs a hub " .. filter.hub)
end

return processes
