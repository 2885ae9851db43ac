-- Groups the nodes of this user on this host into clusters, for a command that was not told which node to ask.
local ask = require "phub.peer.ask"
local clusters = require "phub.command.base.clusters"
local core = require "phub.core"

local local_clusters = {}

---@class phub.command.local_node
---@field name string
---@field address string
---@field is_stopped boolean
---@field shares_name boolean  as when two clusters serve the same file without --name

---@class phub.command.local_cluster : phub.cluster_identity
---@field address? string  of its first node, if that shares its name
---@field remembers table<string, boolean>  the local nodes that its first node has met, or has stored as members

---@class phub.command.survey
---@field clusters phub.command.local_cluster[]  that accept the command's credentials
---@field silent string[]  nodes that have not answered, and that none of these clusters knows
---@field error? phub.error  of the last node that has failed

local ANSWER_MS = 5000
local ABSENT_MS = 1000 -- for a node that its cluster cannot reach either
local IS_SILENCE = { timeout = true, node_receive_timeout = true }

--- The nodes of this user on this host, sorted.
---@param name? string  only the running ones of this name
---@return phub.command.local_node[]
function local_clusters.list_nodes(name)
  local nodes, counts = {}, {}
  for _, node in ipairs(core.local_nodes()) do
    counts[node.name] = (counts[node.name] or 0) + 1
    if not name or node.name == name and not node.is_stopped then table.insert(nodes, node) end
  end
  for _, node in ipairs(nodes) do node.shares_name = counts[node.name] > 1 end
  table.sort(nodes, function(a, b) return a.name .. " " .. a.address < b.name .. " " .. b.address end)
  return nodes
end

---@param node phub.command.local_node
---@param nodes phub.command.local_node[]
---@param ms number
---@return phub.command.local_cluster?, phub.error?
local function probe(node, nodes, ms)
  local address = node.shares_name and node.address or nil
  clusters.disconnect(node.name)
  local ok, problem = core.node_connect(address or node.name, ms)
  if not ok then return nil, problem end
  local cluster, err = clusters.identify(node.name, ms)
  if not cluster then return nil, err end
  ---@cast cluster phub.command.local_cluster
  cluster.remembers = {}
  cluster.address = address
  for _, other in ipairs(nodes) do
    local name = other.name
    cluster.remembers[name] = clusters.has_node(cluster, name) or ask.node(node.name, { "remembers_here", name }, ms)
  end
  return cluster
end

-- A node that restarts or is cut off is no second cluster. A copy of a directory remembers the original's members, but
-- they do not remember the copy.
---@param a phub.command.local_cluster
---@param b phub.command.local_cluster
---@return boolean
local function is_same(a, b)
  if a.nodes[1] == b.nodes[1] then return a.id ~= nil and clusters.compare(a, b) == "same" end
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
---@param nodes phub.command.local_node[]
---@return phub.command.survey
function local_clusters.survey(nodes)
  local found, unanswered = {}, {}
  local survey = { clusters = found, silent = {} }
  local function is_known(node, test) return not node.shares_name and index_of(found, test, node.name) end
  for _, node in ipairs(nodes) do
    if node.is_stopped then
      table.insert(unanswered, node)
    elseif not is_known(node, clusters.has_node) then
      local cluster, err = probe(node, nodes, is_known(node, has_met) and ABSENT_MS or ANSWER_MS)
      if cluster then add(found, cluster) else survey.error = err end
      if err and IS_SILENCE[err.code] then table.insert(unanswered, node) end
    end
  end
  for _, node in ipairs(unanswered) do
    if not is_known(node, has_met) then table.insert(survey.silent, node.name) end
  end
  return survey
end

--- A text for each cluster that the user may have meant.
---@param survey phub.command.survey
---@return string[]
function local_clusters.describe(survey)
  local texts = {}
  for i, cluster in ipairs(survey.clusters) do
    texts[i] = clusters.describe(cluster) .. (cluster.address and " (--at " .. cluster.address .. ")" or "")
  end
  for _, name in ipairs(survey.silent) do table.insert(texts, name .. ", which does not answer") end
  return texts
end

return local_clusters
