-- One connection to PostgreSQL. It runs a batch of statements in one round trip, and blocks only the calling process.
local allowed = require "phub.sql.allowed"
local core = require "phub.core"
local errors = require "phub.internal.error"

local connections = {}

---@class phub.sql.result  a list of rows, whose values are text
---@field [integer] table<integer, string>
---@field columns? { name: string, type: integer }[]
---@field count? integer

---@class phub.sql.connection
---@field native table  see lua/src/io/sql_connection.c
---@field state "connecting"|"ready"|"busy"|"closed"
---@field fd integer  to wait for
---@field connects_until number
---@field timeout number  ms of a statement, as the running transaction has set it
---@field decoders table<integer, phub.sql.decoder>
local Connection = {}
Connection.__index = Connection

local CONNECT_MS = 30000 -- for all hosts and their names. libpq limits each host
local GRACE_MS = 5000 -- for the server to report its own timeout
local SLACK_BYTES = 1 << 16
local NONE = {}

--- Begins to connect.
---@param url string
---@param timeout integer  ms of a statement
---@return phub.sql.connection?
---@return phub.error?
function connections.open(url, timeout)
  local native, problem = core.sql_open(url)
  local fd
  problem = problem or allowed.refusal(native)
  if not problem then fd, problem = native:connect() end
  if not fd then return nil, core.error("noconnection", problem) end
  local connection = { native = native, state = "connecting", fd = fd, connects_until = core.now() + CONNECT_MS,
    timeout = timeout, decoders = {} }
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

--- Waits until the connection is established. After a timeout, another process may go on waiting.
---@param deadline number
---@return true?
---@return phub.error?
function Connection:await(deadline)
  if self.state == "ready" then return true end
  local is_done = core.wait_fd(self.fd, "r", math.max(math.min(deadline, self.connects_until) - core.now(), 0))
  local fd, problem = self.native:socket()
  if not fd then
    if is_done or deadline >= self.connects_until then return fail(self, "noconnection", problem) end
    return nil, core.error("timeout", problem)
  end
  self.fd = fd
  self.state = "ready"
  return true
end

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

-- Waits for the next event of `native:next`, or returns "overflow". A bytea arrives at twice its size.
local function next_event(self, max_size)
  local native, received = self.native, nil
  while true do
    local event, value, number = native:next()
    if event ~= "busy" then return event, value, number end
    if received and received > 2 * max_size + SLACK_BYTES then return "overflow" end
    local mode, problem = native:flush()
    if not mode then return nil, problem end
    if not core.wait_fd(self.fd, mode, self.timeout + GRACE_MS) then return "silence" end
    local bytes, cause = native:receive(received ~= nil)
    if not bytes then return nil, cause end
    received = (received or 0) + bytes
  end
end

--- The server skips the statements after one that fails. Any error but `sql` closes the connection.
---@param batch phub.sql.statement[]
---@param max_size? number  bytes of each result
---@return phub.sql.result[]?
---@return phub.error?  `sql`, `too_large`, `noconnection`, `timeout`
function Connection:run(batch, max_size)
  if self.state ~= "ready" then return fail(self, "invalid_argument", "a transaction runs one statement at a time") end
  self.state = "busy"
  max_size = max_size or math.huge
  local is_sent, problem = send(self.native, batch)
  if not is_sent then return fail(self, "noconnection", problem) end
  local results, result, bytes, err = {}, {}, 0, nil
  repeat
    local event, value, number = next_event(self, max_size)
    if event == "row" then
      result[#result + 1] = value
      bytes = bytes + number
    elseif event == "done" then
      result.columns = value
      result.count = number
      table.insert(results, result)
      result, bytes = {}, 0
    elseif event == "error" then
      err = err or sql_error(value, batch[#results + 1])
    elseif event == "silence" then
      return fail(self, "timeout", ("the database has been silent for %d ms"):format(self.timeout + GRACE_MS))
    elseif not event then
      return fail(self, "noconnection", err and err.message or value)
    end
    if event == "overflow" or bytes > max_size then
      return fail(self, "too_large", ("the result exceeds the pool's max_size of %d bytes"):format(max_size))
    end
  until event == "synced"
  self.state = "ready"
  if err then return nil, err end
  return results
end

return connections
