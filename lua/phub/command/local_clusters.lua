-- Groups the nodes of this user on this host into clusters, for a command that was not told which node to ask.
local ask = require "phub.peer.ask"
local clusters = require "phub.command.clusters"
local core = require "phub.core"

local local_clusters = {}

---@class phub.command.local_cluster : phub.cluster_identity
---@field remembers table<string, boolean>  the local nodes that its first node has met, or has stored as members

---@class phub.command.survey
---@field clusters phub.command.local_cluster[]  that accept the command's credentials
---@field silent string[]  nodes that have not answered, and that none of these clusters knows
---@field error? phub.error  of the last node that has failed

local ANSWER_MS = 5000
local ABSENT_MS = 1000 -- for a node that its cluster cannot reach either
local IS_SILENCE = { timeout = true, node_receive_timeout = true }

---@param node string
---@param names string[]
---@param ms number
---@return phub.command.local_cluster?, phub.error?
local function probe(node, names, ms)
  local ok, problem = core.node_connect(node, ms)
  if not ok then return nil, problem end
  local cluster, err = clusters.identify(node, ms)
  if not cluster then return nil, err end
  ---@cast cluster phub.command.local_cluster
  cluster.remembers = {}
  for _, name in ipairs(names) do
    cluster.remembers[name] = clusters.has_node(cluster, name) or ask.node(node, { "remembers_here", name }, ms)
  end
  return cluster
end

-- A node that restarts or is cut off is no second cluster. A copy of a directory remembers the original's members, but
-- they do not remember the copy.
---@param a phub.command.local_cluster
---@param b phub.command.local_cluster
---@return boolean
local function is_same(a, b)
  local a_remembers = a.remembers[b.nodes[1]]
  local b_remembers = b.remembers[a.nodes[1]]
  if a.id and b.id then return a.id == b.id and a_remembers and b_remembers end
  return a_remembers or b_remembers
end

---@param cluster phub.command.local_cluster
---@param node string
---@return boolean
local function has_met(cluster, node) return cluster.remembers[node] end

---@param found phub.command.local_cluster[]
---@param test fun(cluster: phub.command.local_cluster, argument: any): boolean
---@param argument any
---@return integer?
local function index_of(found, test, argument)
  for i, cluster in ipairs(found) do
    if test(cluster, argument) then return i end
  end
end

-- Of the nodes with actors, the one that reaches the most members speaks for its cluster.
---@param found phub.command.local_cluster[]
---@param cluster phub.command.local_cluster
local function add(found, cluster)
  local i = index_of(found, is_same, cluster)
  if not i then return table.insert(found, cluster) end
  local is_better = not found[i].id or #cluster.nodes > #found[i].nodes
  if cluster.id and is_better then found[i] = cluster end
end

--- Asks one node of each cluster, and leaves the connections open.
---@param names string[]
---@return phub.command.survey
function local_clusters.survey(names)
  local found, unanswered = {}, {}
  local survey = { clusters = found, silent = {} }
  for _, name in ipairs(names) do
    if not index_of(found, clusters.has_node, name) then
      local cluster, err = probe(name, names, index_of(found, has_met, name) and ABSENT_MS or ANSWER_MS)
      if cluster then add(found, cluster) else survey.error = err end
      if err and IS_SILENCE[err.code] then table.insert(unanswered, name) end
    end
  end
  for _, name in ipairs(unanswered) do
    if not index_of(found, has_met, name) then table.insert(survey.silent, name) end
  end
  return survey
end

--- A text for each cluster that the user may have meant.
---@param survey phub.command.survey
---@return string[]
function local_clusters.describe(survey)
  local texts = {}
  for i, cluster in ipairs(survey.clusters) do texts[i] = clusters.describe(cluster) end
  for _, name in ipairs(survey.silent) do table.insert(texts, name .. ", which does not answer") end
  return texts
end

return local_clusters
