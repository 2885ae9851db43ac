-- The usual delays of a simulated cluster, as opposed to those of a fault.
local delays = {}

---@class phub.testing.delays  each in ms, up to a minute
---@field network? number  one way between two nodes; default: 0.05 to 0.2
---@field sync? number  a write to a directory, or a commit of the database; default: 0
---@field database? number  one way between a node and the database; default: `network`, else 0.05 to 0.45

local IS_DELAY = { network = true, sync = true, database = true }
local MAX_MS = 60000
local RESOLUTION_MS = 0.001

---@param given any
---@return string? expected  nil if the delays are valid
function delays.check(given)
  if type(given) ~= "table" then return "a table with network, sync or database" end
  for name, ms in pairs(given) do
    if not IS_DELAY[name] then return ("network, sync or database instead of %s"):format(tostring(name)) end
    local is_valid = type(ms) == "number" and ms >= 0 and ms <= MAX_MS
    if not is_valid then return ("0 to %d ms for %s"):format(MAX_MS, name) end
  end
end

---@param world table
---@param given phub.testing.delays
---@param a integer  a node's number
---@param b integer
function delays.set_link(world, given, a, b)
  world:delay(a, b, given.network or 0.05, given.network or 0.2)
end

---@param world table
---@param given phub.testing.delays
function delays.set_storage(world, given)
  local sync = given.sync or 0
  local trip = given.database or given.network
  world:storage_delay(sync, trip and math.max(trip, RESOLUTION_MS) or 0, sync) -- a trip of 0 means the default
end

---@param given phub.testing.delays
---@return string
function delays.describe(given)
  local network = given.network or "default"
  return ("delays in ms: network %s, sync %s, database %s"):format(network, given.sync or 0, given.database or network)
end

return delays
