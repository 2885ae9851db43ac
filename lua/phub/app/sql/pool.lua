-- Lends connections in the order of the requests.
--
-- A pool has `size` places. A connection takes one from its first packet until its backend has ended, which may be long
-- after the socket was closed (backends.lua). Background processes connect, so a caller takes what comes free first.
local allowed = require "phub.app.sql.allowed"
local backends = require "phub.app.sql.backends"
local background = require "phub.internal.background"
local connections = require "phub.app.sql.connection"
local core = require "phub.core"
local in_use = require "phub.app.in_use"
require "phub.future"

local pools = {}

---@class phub.sql.pool : phub.operator.sql_pool
---@field url string
---@field size integer
---@field connecting integer  places, besides those that are `held`
---@field is_backing_off? true  after a refusal
---@field failover_ms number  that libpq may spend on the hosts before the last one
---@field idle phub.sql.connection[]
---@field backends phub.sql.backends
---@field queue table<integer, phub.sql.lease>  from `first` to `last`, without those that have given up
---@field first integer
---@field last integer
local Pool = {}
Pool.__index = Pool

---@class phub.sql.lease  for a <close> variable, so that a killed process returns it
---@field pool phub.sql.pool
---@field position? integer  in the queue, until it is answered
---@field answered? phub.future.object
---@field connection phub.sql.connection  once `await` has succeeded
---@field error? phub.error  the answer if no connection can be made
local Lease = {}
Lease.__index = Lease

local REFUSAL_MS = 1000 -- until a further connection is tried again
local TRUSTED_MS = 1000 -- for which an idle connection needs no ping
local SLOW_MS = 1000 -- a failure after this time may be a connect_timeout, which libpq counts in whole seconds
local REPLACEMENT_MS = 2000 -- for a ping to fail, and for its place to come free
local BUSY = "all connections of the pool have stayed busy"

---@param url string
---@param size integer
---@return phub.sql.pool
function pools.new(url, size)
  local pool = setmetatable({ url = url, size = size, held = 0, connecting = 0, failover_ms = 0, idle = {},
    queue = {}, first = 1, last = 0, waiting = 0 }, Pool)
  pool.backends = backends.new(pool)
  in_use.sql_pools[pool] = true
  return pool
end

-- ---- The queue

local function leave_queue(lease)
  local pool = lease.pool
  pool.queue[lease.position] = nil
  pool.waiting = pool.waiting - 1
  lease.position = nil
end

local function answer_next(pool, connection, err)
  while not pool.queue[pool.first] do pool.first = pool.first + 1 end
  local lease = pool.queue[pool.first]
  leave_queue(lease)
  lease.connection = connection
  lease.error = err
  if lease.answered then lease.answered:resolve(true) end
end

local function enqueue(lease, is_urgent)
  local pool = lease.pool
  if is_urgent then pool.first = pool.first - 1 else pool.last = pool.last + 1 end
  lease.position = is_urgent and pool.first or pool.last
  pool.queue[lease.position] = lease
  pool.waiting = pool.waiting + 1
  lease.answered = nil
  pool:dispatch()
  if lease.position then lease.answered = core.future_new() end
end

---@param is_urgent? boolean  it goes to the front of the queue
---@return phub.sql.lease
function Pool:lease(is_urgent)
  local lease = setmetatable({ pool = self }, Lease)
  enqueue(lease, is_urgent)
  return lease
end

-- ---- Places

local function connect(pool, is_hasty)
  local began = core.now()
  local attempt, problem = connections.open(pool.url, is_hasty)
  if not attempt then return nil, problem end
  pool.failover_ms = attempt.failover_ms
  local connection, err = attempt:await()
  local needs_more_time = err and attempt.is_hasty and core.now() - began >= SLOW_MS
  if needs_more_time then return connect(pool, false) end
  return connection, err
end

--- Makes a connection, without taking a place.
---@return phub.sql.connection?
---@return phub.error?
function Pool:connect() return connect(self, self.refusal == nil) end

local function room(pool) return pool.size - pool.held - pool.connecting end

-- Backends that have survived an outage go first.
local function admit(pool, connection)
  pool.held = pool.held + pool.backends:readmit(room(pool))
  if room(pool) == 0 then return connection:close() end
  pool.held = pool.held + 1
  table.insert(pool.idle, connection)
end

local function fill_place(pool)
  local connection, err = pool:connect()
  if connection then connection, err = pool.backends:verify(connection) end
  pool.connecting = pool.connecting - 1
  pool.refusal = err and err.message
  if connection then
    admit(pool, connection)
  elseif pool.held + pool.connecting == 0 then
    while pool.waiting > 0 do answer_next(pool, nil, core.copy(err)) end
  elseif not pool.is_backing_off then
    pool.is_backing_off = true
    core.sleep(REFUSAL_MS)
    pool.is_backing_off = nil
  end
  pool:dispatch()
end

-- The pool at most doubles, because a server that is near its limit may refuse all of several simultaneous logins.
local function may_connect(pool)
  local taken = pool.held + pool.connecting
  if taken == 0 then return true end
  if taken >= pool.size or pool.is_backing_off then return false end
  return pool.connecting < (pool.refusal and 1 or pool.held)
end

--- Serves the queue. Follows each change of the pool.
function Pool:dispatch()
  while self.waiting > 0 and self.idle[1] do answer_next(self, table.remove(self.idle)) end
  while self.connecting < self.waiting and may_connect(self) do
    background(function() fill_place(self) end, true)
    self.connecting = self.connecting + 1
  end
  assert(self.held + self.connecting <= self.size, "a pool has more connections than places")
  local is_limited = self.refusal ~= nil and self.waiting > 0
  local is_full = not self.idle[1] and (self.held == self.size or is_limited)
  self.full_since = is_full and (self.full_since or core.now()) or nil
end

--- Returns a place.
---@param connection? phub.sql.connection  that stays in it. Without one, the place's backend has ended
function Pool:release(connection)
  if connection then table.insert(self.idle, connection) else self.held = self.held - 1 end
  self:dispatch()
end

--- When one connection is lost, the others may be dead without a sign.
function Pool:distrust_idle()
  for _, connection in ipairs(self.idle) do connection.answered_at = -math.huge end
end

local function is_trusted(connection) return core.now() - connection.answered_at < TRUSTED_MS end

local function drop_untrusted(pool)
  for i = #pool.idle, 1, -1 do
    if not is_trusted(pool.idle[i]) then pool.backends:drop(table.remove(pool.idle, i)) end
  end
end

-- ---- Leases

-- Takes a dead connection from the lease. A firewall forgets idle connections, and tells neither side.
---@return true? has_failed_ping
local function check_connection(lease)
  local pool, connection = lease.pool, lease.connection
  local is_new = connection.is_shared == nil and is_trusted(connection)
  if is_new then return end -- a server that hangs up at once must cause an error, and no loop
  if connection.native:is_stale() then
    connection:close()
    lease.connection = nil
    pool:release()
    return
  end
  local err = not is_trusted(connection) and connection:ping()
  if not err then return end
  core.log("info", "phub.sql: replaces its idle connections: " .. err.message)
  lease.connection = nil
  pool.backends:drop(connection)
  drop_untrusted(pool)
  return true
end

local function timeout_error(pool)
  if pool.held == 0 then return core.error("timeout", "no connection to the database in time") end
  if not pool.refusal then return core.error("timeout", BUSY) end
  return core.error("timeout", ("%s, and a further one has failed: %s"):format(BUSY, pool.refusal))
end

local function await_answer(lease, deadline)
  if lease.position then lease.answered:await(math.max(deadline - core.now(), 0)) end
end

--- Waits for a working connection. After a timeout, the lease keeps its position in the queue.
---@param ms number  silent hosts before the last one extend this time, as does a silent idle connection
---@return true?
---@return phub.error?  `noconnection`, `timeout`
function Lease:await(ms)
  local pool, deadline = self.pool, core.now() + ms
  while true do
    await_answer(self, deadline)
    if pool.connecting > 0 then await_answer(self, deadline + pool.failover_ms) end
    if self.position then return nil, timeout_error(pool) end
    if self.error then return nil, self.error end
    local refusal = allowed.refusal(self.connection.native) -- a restore may have followed the connect
    if refusal then return nil, core.error("noconnection", refusal) end
    if check_connection(self) then deadline = deadline + REPLACEMENT_MS end
    if self.connection then return true end
    enqueue(self, true)
  end
end

function Lease:__close()
  local pool, connection = self.pool, self.connection
  if self.position then leave_queue(self) end
  if not connection then return end
  if connection:is_reusable() then pool:release(connection) else pool.backends:drop(connection) end
end

return pools
