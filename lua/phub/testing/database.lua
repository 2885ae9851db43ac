-- The simulated database of a cluster. Every hub whose `storage` is a PostgreSQL connection string uses it.
local errors = require "phub.testing.errors"

---@class phub.testing.database
---@field package cluster table  a phub.testing.cluster, with its private fields
---@field package is_down boolean
---@field package is_full boolean
---@field package share number
local Database = {}
Database.__index = Database

---@param self phub.testing.database
---@param method string
---@param level integer  of the user's call
local function check_simulated(self, method, level)
  if self.cluster.options.real then
    error(("'%s': OS processes use a real database; real = false simulates one"):format(method), level)
  end
end

---@param self phub.testing.database
---@param method string
---@param field string
---@param value boolean|number
---@param note string
local function change(self, method, field, value, note)
  check_simulated(self, method, 4)
  self[field] = value
  self.cluster.world:database_faults(self.is_down, self.is_full, self.share)
  self.cluster:note("the database " .. note, 0)
end

--- Requests fail until `start`. What was committed stays.
function Database:stop() change(self, "stop", "is_down", true, "stops") end

function Database:start() change(self, "start", "is_down", false, "starts") end

--- While the disk is full, writes fail with `storage_full`.
---@param is_full boolean
function Database:fill(is_full)
  if type(is_full) ~= "boolean" then
    error(("bad argument #1 to 'fill' (true or false expected, got %s)"):format(tostring(is_full)), 2)
  end
  change(self, "fill", "is_full", is_full, is_full and "has a full disk" or "has room again")
end

--- From now on that share of the requests is lost, loses its reply, or is executed after its sender has given up.
---@param share number  from 0 to 1
function Database:disturb(share)
  if type(share) ~= "number" or not (share >= 0 and share <= 1) then
    error(("bad argument #1 to 'disturb' (a number from 0 to 1 expected, got %s)"):format(tostring(share)), 2)
  end
  change(self, "disturb", "share", share, ("fails for %g of its requests"):format(share))
end

local CONDITIONS = { healthy = true, locked = true, failing = true, unsavable = true, unreadable = true }

--- Locks a child's row, or makes the database reject all its writes, its saves or its reads, until it is "healthy" again.
---@param id string
---@param condition "healthy"|"locked"|"failing"|"unsavable"|"unreadable"
function Database:set_row(id, condition)
  check_simulated(self, "set_row", 3)
  if type(id) ~= "string" or not CONDITIONS[condition] then
    error("bad argument to 'set_row' (a child id and healthy, locked, failing, unsavable or unreadable expected)", 2)
  end
  if not self.cluster.world:database_row(id, condition) then error("'set_row': at most 16 rows can be bad", 2) end
  self.cluster:note(("the row of %s is %s"):format(id, condition), 0)
end

errors.require_colon(Database, "cluster.database")

---@param cluster phub.testing.cluster
---@return phub.testing.database
return function(cluster)
  return setmetatable({ cluster = cluster, is_down = false, is_full = false, share = 0 }, Database)
end
