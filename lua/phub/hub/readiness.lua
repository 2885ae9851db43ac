-- Whether this node should get requests, and whether a rolling update may go on to the next node.
local core = require "phub.core"
local zone = require "phub.peer.zone"

local readiness = {}

-- How long a node may take to start a hub, and a hub to meet the others. Afterwards the node counts as ready, because
-- some programs never start a hub.
local STARTUP_MS = 30000

local started_at, leaving = 0, false

--- The node has started.
function readiness.begin() started_at, leaving = core.now(), false end

local is_loading = false

--- The node will serve a program, and is not ready until `end_loading`, however long that takes.
function readiness.begin_loading() is_loading = true end

--- The program has loaded, and its gateway listens. Its hub has only now begun to meet the others.
function readiness.end_loading()
  is_loading = false
  started_at = core.now()
end

---@return boolean
function readiness.is_loading() return is_loading end

local hubs_before_leaving = 0

--- The node has begun to leave.
function readiness.leave()
  if not leaving then hubs_before_leaving = #core.hubs() end
  leaving = true
end

---@return boolean
function readiness.is_leaving() return leaving end

local connecting = 0
local Connecting = { __close = function() connecting = connecting - 1 end }

--- A hub waits for its database before it starts, until the result is closed.
---@return table
function readiness.begin_connecting()
  connecting = connecting + 1
  return setmetatable({}, Connecting)
end

--- True while the node may run only some of its program's hubs.
---@return boolean
function readiness.are_hubs_changing()
  local has_stopped_a_hub = leaving and #core.hubs() < hubs_before_leaving
  return is_loading or connecting > 0 or has_stopped_a_hub
end

---@type table<string, string>  by the id of a hub
local directories = {}
readiness.directories = directories

--- A hub is about to start, with this storage directory or with none.
---@param hub_id string
---@param path? string
function readiness.note_directory(hub_id, path) directories[hub_id] = path end

--- Names a hub that does not run because its storage is a copy, if there is one.
---@return string?
function readiness.refused_copy()
  for hub_id, path in next, directories do
    local original = not core.has_storage(hub_id) and core.storage_original(path)
    if original then return ("the storage of hub %s is a copy of that of %s"):format(hub_id, original) end
  end
end

--- True while the node's hubs may still be meeting the others.
---@return boolean
function readiness.is_starting() return core.now() - started_at < STARTUP_MS end

readiness.NO_STORAGE = "has children that save, but neither a storage nor storage = false"

local OBSTACLES = {
  joins = "has not met the other nodes yet",
  repairs = "has states with only one copy, which are being repaired",
  refused = "does not belong to the cluster of the nodes that it reaches",
}

---@param hub phub.hub
---@return boolean
local function has_same_zone_states(hub)
  local zones = zone.name and core.hub_stats(hub).zones
  return zones ~= nil and zones.same_zone_states > 0
end

--- Why this hub keeps the node from being ready, as what follows "hub ID ". The wait for replicas has no time limit,
--- because data would be lost after it. A hub that waits for the storage of other nodes is ready: an orchestrator may
--- start these only after this node.
---@param hub phub.hub
---@return string?
function readiness.of_hub(hub)
  local state, displaced_voter = core.hub_readiness(hub)
  if select(2, core.hub_database(hub)) then return "has lost its database" end
  if core.is_partitioned(hub) and state ~= "refused" then return "is partitioned" end
  if displaced_voter then return ("waits for the directory that %s had before"):format(displaced_voter) end
  if state == "repairs" and has_same_zone_states(hub) then return "is moving replicas to other zones" end
  return OBSTACLES[state] or readiness.is_starting() and core.hub_is_joining(hub) and OBSTACLES.joins or nil
end

--- Why the node is not ready, whatever the state of its hubs is.
---@return string?
function readiness.of_node()
  if leaving then return "the node leaves" end
  if is_loading then return "the node has not loaded its program yet" end
  if core.node_joins() then return "the node looks for others" end
  return readiness.is_starting() and not core.hubs()[1] and "the node has no hub yet" or nil
end

--- Why the node is not ready, or nil.
---@return string?
function readiness.obstacle()
  if not leaving and not core.node_started() then return "the node has not started" end
  local obstacle = readiness.refused_copy() or readiness.of_node()
  if obstacle then return obstacle end
  for _, hub in ipairs(core.hubs()) do
    obstacle = core.hub_lacks_storage(hub) and readiness.NO_STORAGE or readiness.of_hub(hub)
    if obstacle then return ("hub %s %s"):format(hub.hub_id, obstacle) end
  end
end

return readiness
