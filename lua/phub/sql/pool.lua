-- Lends a bounded number of connections, in the order of the requests.
local connections = require "phub.sql.connection"
local core = require "phub.core"
require "phub.future"

local pools = {}

---@class phub.sql.pool
---@field url string
---@field settings phub.sql.settings
---@field free integer  leases that can be granted at once
---@field idle phub.sql.connection[]
---@field queue table<integer, phub.sql.lease>  from `first` to `last`, without those that have given up
---@field first integer
---@field last integer
local Pool = {}
Pool.__index = Pool

---@class phub.sql.lease  for a <close> variable, so that a killed process returns it
---@field pool phub.sql.pool
---@field position? integer  in the queue, until it is granted
---@field granted? phub.future.object
---@field connection phub.sql.connection  once `await` has succeeded
---@field is_in_transaction? boolean
local Lease = {}
Lease.__index = Lease

---@param url string
---@param settings phub.sql.settings
---@return phub.sql.pool
function pools.new(url, settings)
  return setmetatable({ url = url, settings = settings, free = settings.size, idle = {}, queue = {},
    first = 1, last = 0 }, Pool)
end

---@return phub.sql.lease
function Pool:lease()
  local lease = setmetatable({ pool = self }, Lease)
  if self.free > 0 then
    self.free = self.free - 1
    return lease
  end
  lease.granted = core.future_new()
  self.last = self.last + 1
  lease.position = self.last
  self.queue[self.last] = lease
  return lease
end

--- When one connection is lost, the others may be dead without a sign.
function Pool:close_idle()
  while self.idle[1] do table.remove(self.idle):close() end
end

local function take_connection(pool)
  while pool.idle[1] do
    local connection = table.remove(pool.idle)
    if not connection.native:is_stale() then return connection end
    connection:close()
  end
  return connections.open(pool.url, pool.settings.timeout)
end

--- Waits for an established connection.
---@param ms number
---@return true?
---@return phub.error?
function Lease:await(ms)
  local deadline = core.now() + ms
  if self.granted and not self.granted:await(ms) then
    return nil, core.error("timeout", "all connections of the pool have stayed busy")
  end
  local connection, err = take_connection(self.pool)
  if not connection then return nil, err end
  self.connection = connection
  return connection:await(deadline)
end

local function grant_next(pool)
  while pool.first <= pool.last do
    local lease = pool.queue[pool.first]
    pool.queue[pool.first] = nil
    pool.first = pool.first + 1
    if lease then
      lease.position = nil
      return lease.granted:resolve(true)
    end
  end
  pool.free = pool.free + 1
end

function Lease:__close()
  local pool, connection = self.pool, self.connection
  if self.position then
    pool.queue[self.position] = nil
    return
  end
  if connection then
    local is_clean = connection.state == "ready" and not self.is_in_transaction
    if is_clean or connection.state == "connecting" then table.insert(pool.idle, connection) else connection:close() end
  end
  grant_next(pool)
end

return pools
