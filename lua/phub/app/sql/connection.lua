-- One connection to PostgreSQL. It runs a batch of statements in one round trip, and blocks only the calling process.
local allowed = require "phub.app.sql.allowed"
local core = require "phub.app.core"
local errors = require "phub.internal.error"

local connections = {}

---@class phub.sql.result  a list of rows, whose values are text
---@field [integer] table<integer, string>
---@field columns? { name: string, type: integer }[]
---@field count? integer

---@class phub.sql.connection
---@field native table  see lua/src/app/io/sql_connection.c
---@field state "connecting"|"ready"|"busy"|"closed"
---@field fd integer  to wait for
---@field failover_ms number  that libpq may spend on the hosts before the last one
---@field is_hasty boolean  its hosts get less time than usual
---@field patience number  ms for which the server may be silent
---@field answered_at number
---@field is_dirty? true  it is in a transaction, or its session needs a reset
---@field is_shared boolean  a pooler lends it sessions; nil before `identify`
---@field backend phub.sql.backend
---@field decoders table<integer, phub.sql.decoder>
local Connection = {}
Connection.__index = Connection

local CONNECT_MS = 30000 -- for all hosts and their names. libpq limits each host
local HOST_SECONDS, HASTY_HOST_SECONDS = 5, 2
local PING_MS, OVERDUE_MS = 1000, 1000
local SLACK_BYTES = 1 << 16
local NONE = {}
local PING = { { text = "select" } }
local IDENTIFY = { { text = [[select pg_backend_pid(), extract(epoch from pg_postmaster_start_time()),
  extract(epoch from now())]] } }

local function count_commas(text) return select(2, text:gsub(",", "")) end

--- Begins to connect.
---@param url string
---@param is_hasty boolean  each of several hosts gets less time, unless the URL has a connect_timeout
---@return phub.sql.connection?
---@return phub.error?
function connections.open(url, is_hasty)
  local native, problem = core.sql_open(url)
  problem = problem or allowed.refusal(native)
  if problem then return nil, core.error("noconnection", problem) end
  local spare_hosts = math.max(count_commas(native:option "host"), count_commas(native:option "hostaddr"))
  local chosen_seconds = tonumber(native:option "connect_timeout")
  is_hasty = is_hasty and spare_hosts > 0 and not chosen_seconds
  local seconds = is_hasty and HASTY_HOST_SECONDS or HOST_SECONDS
  local failover_ms = spare_hosts * (chosen_seconds or seconds) * 1000
  local fd, cause = native:connect(seconds)
  if not fd then return nil, core.error("noconnection", cause) end
  local connection = { native = native, state = "connecting", fd = fd, failover_ms = failover_ms, backend = {},
    decoders = {}, is_hasty = is_hasty }
  return (setmetatable(connection, Connection))
end

function Connection:close()
  self.state = "closed"
  self.native:close()
end

local function fail(self, code, message)
  self:close()
  return nil, core.error(code, message)
end

--- Waits until the connection is established.
---@return phub.sql.connection?
---@return phub.error?
function Connection:await()
  core.wait_fd(self.fd, "r", CONNECT_MS)
  local fd, problem = self.native:socket()
  if not fd then return fail(self, "noconnection", problem) end
  self.fd = fd
  self.state = "ready"
  self.answered_at = core.now()
  return self
end

-- ---- Batches

-- A data exception quotes the value or a part of it, and errors end up in logs.
local function sql_error(fields, statement)
  local message = fields.message
  local values = fields.sqlstate:find "^22" and statement and statement.values or NONE
  for i, value in ipairs(values) do
    local first, last = message:find('"' .. (value or "\0") .. '"', 1, true)
    if first then message = message:sub(1, first - 1) .. "$" .. i .. message:sub(last + 1) end
  end
  for i, value in ipairs(values) do
    message = message:gsub('"([^"]+)"', function(part) return value and value:find(part, 1, true) and "$" .. i end)
  end
  return errors.new("sql", message, { sqlstate = fields.sqlstate, constraint = fields.constraint })
end

local function send(native, batch)
  for _, statement in ipairs(batch) do
    local ok, problem = native:queue(statement.text, statement.values or NONE, statement.types or NONE)
    if not ok then return nil, problem end
  end
  return native:sync()
end

local function await_socket(self, mode, keeps_waiting)
  if core.wait_fd(self.fd, mode, self.patience) then return true end
  while keeps_waiting and keeps_waiting() do
    if core.wait_fd(self.fd, mode, OVERDUE_MS) then return true end
  end
  return false
end

-- Waits for the next event of `native:next`, or returns "overflow". A bytea arrives at twice its size.
local function next_event(self, max_size, keeps_waiting)
  local native, received = self.native, nil
  while true do
    local event, value, number = native:next()
    if event ~= "busy" then return event, value, number end
    local has_had_notice = value
    if has_had_notice then received = nil end
    if received and received > 2 * max_size + SLACK_BYTES then return "overflow" end
    local mode, problem = native:flush()
    if not mode then return nil, problem end
    if not await_socket(self, mode, keeps_waiting) then return "silence" end
    local bytes, cause = native:receive(received ~= nil)
    if not bytes then return nil, cause end
    received = (received or 0) + bytes
  end
end

--- The server skips the statements after one that fails. Any error but `sql` closes the connection.
---@param batch phub.sql.statement[]
---@param max_size? number  bytes of each result
---@param keeps_waiting? fun(): boolean  is asked once a second, after the patience has run out
---@return phub.sql.result[]?
---@return phub.error?  `sql`, `too_large`, `noconnection`, `timeout`
---@return phub.sql.result[]?  with `sql`: the results before the error
function Connection:run(batch, max_size, keeps_waiting)
  if self.state ~= "ready" then return fail(self, "invalid_argument", "a transaction runs one statement at a time") end
  self.state = "busy"
  max_size = max_size or math.huge
  local is_sent, problem = send(self.native, batch)
  if not is_sent then return fail(self, "noconnection", problem) end
  local results, result, bytes, err = {}, {}, 0, nil
  repeat
    local event, value, number = next_event(self, max_size, keeps_waiting)
    if event == "row" then
      result[#result + 1] = value
      bytes = bytes + number
    elseif event == "done" then
      result.columns = value
      result.count = math.max(assert(number), #result) -- the tags of SHOW, CALL and EXPLAIN have no count
      table.insert(results, result)
      result, bytes = {}, 0
    elseif event == "error" then
      err = err or sql_error(value, batch[#results + 1])
    elseif event == "silence" then
      return fail(self, "timeout", ("the database has been silent for %d ms"):format(self.patience))
    elseif not event then
      return fail(self, "noconnection", err and err.message or value)
    end
    if event == "overflow" or bytes > max_size then
      return fail(self, "too_large", ("the result exceeds the pool's max_size of %d bytes"):format(max_size))
    end
  until event == "synced"
  self.state = "ready"
  self.answered_at = core.now()
  if err then return nil, err, results end
  return results
end

-- ---- The session

---@return phub.error?
function Connection:ping()
  self.patience = PING_MS
  return (select(2, self:run(PING)))
end

--- Finds out once whether the peer is a pooler, which makes up the pid that it sends at the login.
---@param patience number
---@return phub.error?
function Connection:identify(patience)
  if self.is_shared ~= nil then return nil end
  self.patience = patience
  local results, err = self:run(IDENTIFY)
  if not results then return err end
  local pid, server_started, now = table.unpack(results[1][1])
  self.is_shared = tonumber(pid) ~= self.native:pid()
  if not self.is_shared then self.backend = { pid = pid, server_started = server_started, seen = now } end
end

---@param row string[]  the pid and the xid
function Connection:note_transaction(row)
  self.backend.pid = row[1]
  self.backend.xid = row[2]
end

--- The transaction has ended, and the session is reset.
function Connection:mark_clean()
  self.is_dirty = nil
  if self.is_shared then self.backend = {} end
end

---@return boolean
function Connection:is_reusable() return self.state == "ready" and not self.is_dirty end

return connections
