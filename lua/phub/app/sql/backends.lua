-- Asks the server about the backends of a pool whose connections were dropped, or are silent in a COMMIT.
--
-- A backend notices a closed socket through client_connection_check_interval, but not while it waits for a standby or a
-- disk, and not behind a firewall that has forgotten it. Only a backend that waits for its client is terminated: ending
-- a wait for a standby would show rows that a failover may lose.
--
-- The question goes over a connection of the pool. If none comes free, one further connection is made for it.
-- Without an answer, a dropped connection gives up its place, so that callers learn of an outage. Its backend is then
-- unverified: each new connection asks about it first, and a survivor gets its place back.
local background = require "phub.internal.background"
local backoff = require "phub.internal.backoff"
local core = require "phub.core"

local backends = {}

---@class phub.sql.backend  what identifies a backend, since pids are reused
---@field pid? string
---@field server_started? string  of a direct connection, in seconds since 1970
---@field seen? string  likewise: a time at which the backend has existed
---@field xid? string  of its transaction

---@class phub.sql.watch  for a <close> variable
---@field owner phub.sql.backends
---@field backend phub.sql.backend
---@field is_dropped boolean  the watch holds the place of a closed connection
---@field checks integer
---@field checked_at number
---@field has_ended? true
---@field is_alive? boolean  the last check has found the backend
---@field wait_event? string
local Watch = {}

---@class phub.sql.backends
---@field pool phub.sql.pool
---@field watches table<phub.sql.watch, true>
---@field unverified table<phub.sql.backend, true>
---@field is_running? true
local Backends = {}
Backends.__index = Backends

--- How often a busy backend looks at its socket.
backends.CHECK_MS = 100

local PAUSES = backoff(3 * backends.CHECK_MS, 5000)
local LEASE_MS, ANSWER_MS = 200, 5000
local VERIFY_MS = 30000 -- for an answer without which a new connection fails
local SILENT_MS = 20000 -- without news of a COMMIT, before a further connection is justified
local USE_LOGIN_ROLE = { text = "select set_config('role', 'none', true)" } -- others cannot see its backends
local ASK = [[select wait_event, case when wait_event_type = 'Client' then pg_terminate_backend(pid) end
  from pg_stat_activity where pid = $1 and (
    extract(epoch from pg_postmaster_start_time()) = $2 and extract(epoch from backend_start) <= $3
    or exists (select from pg_locks where pid = $1 and transactionid = $4::xid and granted))]]

---@param pool phub.sql.pool
---@return phub.sql.backends
function backends.new(pool) return setmetatable({ pool = pool, watches = {}, unverified = {} }, Backends) end

function Watch:__close() self.owner.watches[self] = nil end

---@param connection? phub.sql.connection
---@param backend phub.sql.backend
---@param patience number
---@return "alive"|"ended"|"refused"|"unreachable"
---@return string? wait_event
local function look_up(connection, backend, patience)
  if not (connection and connection:is_reusable()) then return "unreachable" end
  local values = { backend.pid, backend.server_started or false, backend.seen or false, backend.xid or false }
  connection.patience = patience
  local results = connection:run { USE_LOGIN_ROLE, { text = ASK, values = values } }
  if not results then return connection:is_reusable() and "refused" or "unreachable" end
  local row = results[2][1]
  if not row or row[2] == "t" then return "ended" end
  return "alive", row[1]
end

-- Without an answer, a COMMIT goes on waiting.
---@param connection? phub.sql.connection
---@param watch phub.sql.watch
local function ask(connection, watch)
  local answer, wait_event = look_up(connection, watch.backend, ANSWER_MS)
  watch.checks = watch.checks + 1
  watch.checked_at = core.now()
  watch.wait_event = wait_event
  watch.is_alive = answer == "alive"
  if watch.is_alive then return end
  if answer == "ended" or watch.is_dropped then watch.has_ended = true end
  if answer == "unreachable" and watch.is_dropped then watch.owner.unverified[watch.backend] = true end
end

local function is_overdue(watch) return watch.is_dropped or core.now() - watch.checked_at >= SILENT_MS end

-- Returns the further connection, if it has made one that still works.
local function ask_all(self, due)
  do
    local lease <close> = self.pool:lease(true)
    if lease:await(LEASE_MS) then
      for _, watch in ipairs(due) do ask(lease.connection, watch) end
      return nil
    end
  end
  local is_justified = false
  for _, watch in ipairs(due) do is_justified = is_justified or is_overdue(watch) end
  if not is_justified then return nil end
  local further = self.pool:connect()
  for _, watch in ipairs(due) do ask(further, watch) end
  return further and further:is_reusable() and further or nil
end

-- Behind a pooler, the backend of a read is unknown. It has had the time to notice.
local function check(self)
  local due = {}
  for watch in core.unordered_next, self.watches do
    if core.now() >= watch.checked_at + PAUSES:nth(watch.checks + 1) then
      if watch.backend.pid then table.insert(due, watch) else watch.has_ended = true end
    end
  end
  local further = due[1] and ask_all(self, due)
  local freed = 0
  for watch in core.unordered_next, self.watches do
    if watch.has_ended then self.watches[watch] = nil end
    if watch.has_ended and watch.is_dropped then freed = freed + 1 end
  end
  if further and freed == 0 then further:close() end
  for i = 1, freed do self.pool:release(i == 1 and further or nil) end
end

local function add(self, backend, is_dropped)
  local watch = { owner = self, backend = backend, is_dropped = is_dropped, checks = 0, checked_at = core.now() }
  self.watches[watch] = true
  if not self.is_running then
    background(function()
      while core.unordered_next(self.watches) do
        core.sleep(backends.CHECK_MS)
        check(self)
      end
      self.is_running = nil
    end, true)
    self.is_running = true
  end
  return setmetatable(watch, Watch)
end

--- Closes a connection, and releases its place once its backend has ended.
---@param connection phub.sql.connection
function Backends:drop(connection)
  connection:close()
  add(self, connection.backend, true)
end

--- Follows the backend of a silent connection.
---@param connection phub.sql.connection
---@return phub.sql.watch
function Backends:watch(connection) return add(self, connection.backend, false) end

--- Forgets the unverified backends that have ended.
---@param connection phub.sql.connection  a new one
---@return phub.sql.connection?  unless it has failed
---@return phub.error?
function Backends:verify(connection)
  local list = {}
  for backend in core.unordered_next, self.unverified do table.insert(list, backend) end
  for _, backend in ipairs(list) do
    local answer = look_up(connection, backend, VERIFY_MS)
    if answer == "unreachable" then
      return nil, core.error("noconnection", "the database has accepted the login, but has not answered a statement")
    end
    if answer ~= "alive" then self.unverified[backend] = nil end
  end
  return connection
end

--- Watches the others again, as far as the pool has room.
---@param room integer
---@return integer  how many places they take
function Backends:readmit(room)
  local count = 0
  for backend in core.unordered_next, self.unverified do
    if count == room then break end
    self.unverified[backend] = nil
    add(self, backend, true)
    count = count + 1
  end
  return count
end

return backends
