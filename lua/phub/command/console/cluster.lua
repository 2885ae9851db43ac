-- What the console remembers of its cluster: the nodes that it has seen, their hubs, and their counts of moves.
local core = require "phub.core"
local members = require "phub.command.base.members"
local relayed = require "phub.command.base.relayed"
local sorted_keys = require "phub.internal.sorted_keys"

local OTHERS_MS = 700 -- after which another node counts as silent
local RECENT_MS = 3000
local IS_SILENCE = { noconnection = true, node_receive_timeout = true }

---@alias phub.console.counts { moves: integer, restarts: integer, incarnation: string? }

---@class phub.console.cluster
---@field link phub.console.link
---@field package presence? phub.presence
---@field package hubs table<string, string[]>  by node, as it has last named them
---@field package read_at number
---@field package tallies table<string, { earlier: phub.console.counts, shares: table<string, phub.console.counts> }>
local Cluster = {}
Cluster.__index = Cluster

---@param link phub.console.link
---@return phub.console.cluster
function Cluster.new(link)
  return setmetatable({ link = link, hubs = {}, read_at = -math.huge, tallies = {} }, Cluster)
end

--- Asks which nodes answer. If the console's own node does not, another one takes its place.
---@return phub.presence?, phub.error?
function Cluster:read_presence()
  local link = self.link
  local seen, asked = {}, link.node
  for name, member in pairs(self.presence and self.presence.nodes or {}) do seen[name] = member.state end
  local presence, err = members.read(link, seen, OTHERS_MS)
  if err and IS_SILENCE[err.code] and (link.node ~= asked or link:replace()) then
    presence, err = members.read(link, seen, OTHERS_MS)
  end
  if not presence then return nil, err end
  link:learn(presence)
  local hubs = {}
  for name, member in pairs(presence.nodes) do
    hubs[name] = member.hubs or self.hubs[name]
    if member.state == "silent" then member.hubs = hubs[name] end
  end
  self.hubs = hubs
  self.presence = presence
  self.read_at = core.now()
  return presence
end

--- A node that is merely slow gets the request's own time, so an older answer stands in for a late one.
---@return phub.presence?, phub.error?
function Cluster:recent_presence()
  local is_recent = core.now() - self.read_at < RECENT_MS and self.presence.node == self.link.node
  if is_recent then return self.presence end
  local presence, err = self:read_presence()
  if err and err.code == "node_receive_timeout" then return self.presence or { node = self.link.node, nodes = {} } end
  return presence, err
end

--- The nodes that run the hub, or did when they last answered. One that has never answered may have run any hub.
---@param hub string
---@return string[]
function Cluster:members_of(hub)
  local names = {}
  for name in pairs(self.presence and self.presence.nodes or {}) do
    for _, id in ipairs(self.hubs[name] or { hub }) do
      if id == hub then table.insert(names, name) end
    end
  end
  return names
end

--- The hubs of all nodes, as they were last seen.
---@return string[]
function Cluster:hub_ids() return self.presence and sorted_keys(members.hosts(self.presence)) or {} end

--- A node that runs the hub, or else the console's own.
---@param hub string
---@return phub.console.node?, phub.error?
function Cluster:node_with(hub)
  local presence, err = self:recent_presence()
  if not presence then return nil, err end
  local host = members.hosts(presence)[hub]
  if not host or host == presence.node then return self.link end
  return relayed(self.link, host)
end

--- The console's own node, and one for each hub that it does not run.
---@return phub.console.node[]
function Cluster:nodes_with_all_hubs()
  local presence, nodes = self:recent_presence(), { self.link }
  if not presence then return nodes end
  local is_listed = { [presence.node] = true }
  for _, host in pairs(members.hosts(presence)) do
    if not is_listed[host] then table.insert(nodes, relayed(self.link, host)) end
    is_listed[host] = true
  end
  return nodes
end

---@param sum phub.console.counts
---@param more phub.console.counts
local function add(sum, more)
  sum.moves = sum.moves + more.moves
  sum.restarts = sum.restarts + more.restarts
end

--- The counts of a hub, including the last known shares of nodes that have stopped or restarted.
---@param hub string
---@param shares table<string, phub.console.counts>  of the nodes that answer now
---@return phub.console.counts
function Cluster:tally(hub, shares)
  local tally = self.tallies[hub] or { earlier = { moves = 0, restarts = 0 }, shares = {} }
  self.tallies[hub] = tally
  for name, share in pairs(shares) do
    local last = tally.shares[name]
    local has_restarted = last and last.incarnation ~= share.incarnation
    if has_restarted then add(tally.earlier, last) end
    tally.shares[name] = share
  end
  local sum = { moves = 0, restarts = 0 }
  add(sum, tally.earlier)
  for _, share in pairs(tally.shares) do add(sum, share) end
  return sum
end

return Cluster
