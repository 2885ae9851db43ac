-- Tells a command which cluster this node belongs to.
--
-- The id is that of the stored actors. A cluster draws it when it is founded, also from a backup. A database derives it
-- from its hub and from phub.place. A copy of the files keeps the id, but has another location.
local actor_names = require "phub.internal.actor_names"
local ask = require "phub.peer.ask"
local core = require "phub.core"

local identity = {}

---@class phub.cluster_identity
---@field nodes string[]  the answering node, and then the reachable members
---@field id? string  nil: no actors are stored, or not yet
---@field location? string  a digest of the answering node's directory or database server
---@field member_locations? string[]  the same for the other members that have answered

local HUB = actor_names.HUB
local MEMBER_MS = 1000

---@param text string
---@return string
local function digest(text) return ("%016x"):format(((">i8"):unpack(core.hmac_sha256("location", text)))) end

-- An observer has no storage, and a new member may not have its cluster's id yet.
---@param own phub.cluster_identity
---@param members string[]
local function copy_from_member(own, members)
  for _, member in ipairs(members) do
    local theirs = ask.node(member, { "identity", true }, MEMBER_MS)
    if theirs then
      own.id = theirs.id
      return
    end
  end
end

---@param members string[]
---@return string[]
local function locations_of(members)
  local locations = {}
  for _, theirs in pairs((ask.some(members, { "identity", true }, MEMBER_MS))) do
    locations[#locations + 1] = theirs.location
  end
  return locations
end

---@param is_forwarded? boolean
---@param with_members? boolean
---@return phub.cluster_identity
function identity.read(is_forwarded, with_members)
  local members = core.is_alive(HUB) and core.nodes(HUB)
  local others = members or core.node_list()
  table.sort(others)
  local id, location = core.storage_identity(HUB)
  local own = {
    nodes = { core.node_self(), table.unpack(others) },
    id = id and ("%016x"):format(id),
    location = location and digest(location),
  }
  if members and not id and not is_forwarded then copy_from_member(own, members) end
  if members and with_members then own.member_locations = locations_of(members) end
  return own
end

return identity
