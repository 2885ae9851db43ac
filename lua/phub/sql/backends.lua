-- Asks the server about the backends of a pool whose connections were dropped, or are silent in a COMMIT.
--
-- A backend notices a closed socket through client_connection_check_interval, but not while it waits for a standby or a
-- disk, and not behind a firewall that has forgotten it. Only a backend that waits for its client is terminated: ending
-- a wait for a standby would show rows that a failover may lose.
--
-- The question goes over a connection of the pool. If none comes free, one further connection is made for it.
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
---@field wait_event? string
local Watch = {}

---@class phub.sql.backends
---@field pool phub.sql.pool
---@field watches table<phub.sql.watch, true>
---@field is_running? true
local Backends = {}
Backends.__index = Backends

--- How often a busy backend looks at its socket.
backends.CHECK_MS = 100

local PAUSES = backoff(3 * backends.CHECK_MS, 5000)
local LEASE_MS, ANSWER_MS = 200, 5000
local SILENT_MS = 20000 -- without news of a COMMIT, before a further connection is justified
local ASK = [[select wait_event, case when wait_event_type = 'Client' then pg_terminate_backend(pid) end
  from pg_stat_activity where pid = $1 and (
    extract(epoch from pg_postmaster_start_time()) = $2 and extract(epoch from backend_start) <= $3
    or exists (select from pg_locks where pid = $1 and transactionid = $4::xid and granted))]]

---@param pool phub.sql.pool
---@return phub.sql.backends
function backends.new(pool) return setmetatable({ pool = pool, watches = {} }, Backends) end

function Watch:__close() self.owner.watches[self] = nil end

-- Without an answer, a dropped connection gives up its place, and a COMMIT goes on waiting.
---@param connection? phub.sql.connection
---@param watch phub.sql.watch
local function ask(connection, watch)
  local backend, results = watch.backend, nil
  if connection and connection:is_reusable() then
    local values = { backend.pid, backend.server_started or false, backend.seen or false, backend.xid or false }
    connection.patience = ANSWER_MS
    results = connection:run { { text = ASK, values = values } }
  end
  watch.checks = watch.checks + 1
  watch.checked_at = core.now()
  local row = results and results[1][1]
  local is_alive = row and row[2] ~= "t"
  watch.wait_event = row and row[1]
  if not is_alive and (results or watch.is_dropped) then watch.has_ended = true end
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

local function add(self, connection, is_dropped)
  local watch = { owner = self, backend = connection.backend, is_dropped = is_dropped, checks = 0,
    checked_at = core.now() }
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
  add(self, connection, true)
end

--- Follows the backend of a silent connection.
---@param connection phub.sql.connection
---@return phub.sql.watch
function Backends:watch(connection) return add(self, connection, false) end

return backends
