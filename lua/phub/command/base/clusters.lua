-- Reads, compares and describes the identities of clusters (phub.inspect.identity).
local ask = require "phub.peer.ask"
local core = require "phub.core"

local clusters = {}

local NAMED = 3

---@param name string
---@return boolean
function clusters.is_connected(name)
  for _, connected in ipairs(core.node_list()) do
    if connected == name then return true end
  end
  return false
end

---@param name string
function clusters.disconnect(name)
  while clusters.is_connected(name) do
    assert(core.node_disconnect(name))
    core.sleep(1)
  end
end

---@param node string  that is connected
---@param ms number
---@param with_members? boolean  also asks for `member_locations`
---@return phub.cluster_identity?, phub.error?
function clusters.identify(node, ms, with_members)
  return ask.node(node, { "identity", false, with_members }, ms)
end

---@param cluster phub.cluster_identity
---@param node string
---@return boolean
function clusters.has_node(cluster, node)
  for _, name in ipairs(cluster.nodes) do
    if name == node then return true end
  end
  return false
end

---@param a phub.cluster_identity
---@param b phub.cluster_identity
---@return boolean
local function has_common_node(a, b)
  for _, name in ipairs(a.nodes) do
    if clusters.has_node(b, name) then return true end
  end
  return false
end

---@param a phub.cluster_identity
---@param b phub.cluster_identity
---@return boolean
local function has_common_member_location(a, b)
  for _, location in ipairs(a.member_locations or {}) do
    for _, other in ipairs(b.member_locations or {}) do
      if location == other then return true end
    end
  end
  return false
end

--- A copy of a cluster's files has its id, but another location. Only the members of one cluster differ in that too.
---@param expected phub.cluster_identity
---@param found phub.cluster_identity
---@return "same"|"other"|"unknown"  unknown: the node may still be starting
function clusters.compare(expected, found)
  local is_related = has_common_node(expected, found)
  if not expected.id then return is_related and "same" or "other" end
  if not found.id then return is_related and "unknown" or "other" end
  if expected.id ~= found.id then return "other" end
  local has_locations = expected.location and found.location
  if has_locations and expected.location == found.location then return "same" end
  if has_common_member_location(expected, found) then return "same" end -- the node has a new disk
  local is_copy = not is_related or has_locations and expected.nodes[1] == found.nodes[1]
  return is_copy and "other" or "same"
end

---@param cluster phub.cluster_identity
---@return string
function clusters.describe(cluster)
  local nodes = table.concat(cluster.nodes, ", ", 1, math.min(#cluster.nodes, NAMED))
  if #cluster.nodes > NAMED then nodes = ("%s and %d more"):format(nodes, #cluster.nodes - NAMED) end
  if not cluster.id then return "the cluster of " .. nodes end
  return ("the cluster %s of %s"):format(cluster.id, nodes)
end

return clusters
