-- The simulated database of a cluster. Every hub whose `storage` is a PostgreSQL connection string uses it.

---@class phub.testing.database
---@field package cluster table  a phub.testing.cluster, with its private fields
---@field package is_down boolean
---@field package is_full boolean
---@field package share number
local Database = {}
Database.__index = Database

---@param self phub.testing.database
---@param method string
---@param field string
---@param value boolean|number
---@param note string
local function change(self, method, field, value, note)
  if self.cluster.options.real then
    error(("'%s': OS processes use a real database; real = false simulates one"):format(method), 3)
  end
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

---@param cluster phub.testing.cluster
---@return phub.testing.database
return function(cluster)
  return setmetatable({ cluster = cluster, is_down = false, is_full = false, share = 0 }, Database)
end
