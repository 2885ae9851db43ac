-- Reads and transactions on PostgreSQL. phub.testing and `phub check` replace this module.
--
-- All settings are local to a transaction, and all statements are unnamed, so they pass through PgBouncer.
local background = require "phub.internal.background"
local claims = require "phub.sql.claims"
local core = require "phub.core"
local pools = require "phub.sql.pool"
local rows = require "phub.sql.rows"
local secrets = require "phub.internal.secrets"
local statements = require "phub.sql.statements"

local postgres = {}

---@class phub.sql.driver
---@field pool phub.sql.pool
---@field settings phub.sql.settings
---@field configure phub.sql.statement  follows each BEGIN
---@field prunes_at number
local Driver = {}
Driver.__index = Driver

---@class phub.sql.session  one attempt at a read or a transaction, for a <close> variable
---@field driver phub.sql.driver
---@field lease phub.sql.lease
---@field timeout? number  ms of a statement, if the transaction's function has changed settings
---@field answered_at? number
---@field has_idled? boolean  for so long that the server ends the transaction
local Session = {}
Session.__index = Session

---@class phub.sql.claim
---@field outcome? string  that an earlier attempt has committed
---@field is_expired? boolean  such an outcome may have been pruned

local IDLE_MS = 5000 -- for which a stalled node keeps its locks
local PRUNE_MS = 600000
local IS_MISSING = { ["42P01"] = true, ["3F000"] = true } -- a table, a schema
local BEGIN, BEGIN_READ = { text = "begin isolation level read committed" }, { text = "begin read only" }
local COMMIT, ROLLBACK = { text = "commit" }, { text = "rollback" }
local DISCARD = { text = "discard all" } -- in the batch of COMMIT or ROLLBACK, before PgBouncer passes the session on
local CHECK_DEFERRED, RESTORE_ROLE = { text = "set constraints all immediate" }, { text = "set local role to default" }
local SHOW_TIMEOUT = { text = "select extract(epoch from current_setting('statement_timeout')::interval) * 1000" }
local CONFIGURE = [[select where concat(set_config('statement_timeout', '%d', true),
  set_config('idle_in_transaction_session_timeout', '%d', true), set_config('client_encoding', 'UTF8', true),
  set_config('datestyle', 'ISO', true), set_config('extra_float_digits', '3', true),
  set_config('bytea_output', 'hex', true),
  set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)) is null]]

---@param url any
---@param settings phub.sql.settings
---@return phub.sql.driver
function postgres.new(url, settings)
  if type(url) ~= "string" then statements.raise("sql.pool takes the URL of a database, got %s", type(url)) end
  if url == "" or url:find("\0", 1, true) then statements.raise "sql.pool: the URL is empty, or has a NUL byte" end
  secrets.remember_database(url)
  return setmetatable({ pool = pools.new(url, settings), settings = settings, prunes_at = 0,
    configure = { text = CONFIGURE:format(settings.timeout, IDLE_MS) } }, Driver)
end

---@return phub.sql.session
function Driver:session() return setmetatable({ driver = self, lease = self.pool:lease() }, Session) end

function Session:__close() self.lease:__close() end

--- Sends no statement.
---@param ms number
---@return true?
---@return phub.error?
function Session:connect(ms) return self.lease:await(ms) end

local function run(self, batch, max_size)
  self.has_idled = self.answered_at and core.now() - self.answered_at >= IDLE_MS
  self.lease.is_in_transaction = true
  self.lease.connection.timeout = self.timeout or self.driver.settings.timeout
  local results, err = self.lease.connection:run(batch, max_size)
  self.answered_at = core.now()
  local has_ended = results and batch[#batch] == DISCARD
  self.lease.is_in_transaction = not has_ended
  if err and (err.code == "noconnection" or err.code == "timeout") then self.driver.pool:close_idle() end
  return results, err
end

--- Makes the connection reusable after a failure. Otherwise it is closed with the session.
function Session:roll_back()
  if self.lease.connection.state == "ready" then run(self, { ROLLBACK, DISCARD }) end
end

--- A whole transaction that only reads.
---@param statement phub.sql.statement
---@return phub.sql.row[]?
---@return any count_or_error
function Session:read(statement)
  local driver = self.driver
  local batch = { BEGIN_READ, driver.configure, statement, ROLLBACK, DISCARD }
  local results, err = run(self, batch, driver.settings.max_size)
  if results then return rows.decode(self.lease.connection, results[3]) end
  self:roll_back()
  return nil, err
end

-- ---- phub's own tables

-- Commits one statement, and returns how many rows it has changed.
local function execute(self, text, ...)
  local results, err = run(self, { BEGIN, self.driver.configure, statements.new(text, ...), COMMIT, DISCARD })
  return results and results[3].count, err
end

local function execute_in_turn(driver, ...)
  local session <close> = driver:session()
  local ok, err = session:connect(math.huge)
  if not ok then return nil, err end
  return execute(session, ...)
end

local function prune(driver)
  local count, err = execute_in_turn(driver, claims.ADVANCE, core.wall(), driver.settings.keep)
  while count do
    count, err = execute_in_turn(driver, claims.PRUNE)
    if count == 0 then return end
  end
  core.log("warn", "phub.sql: cannot prune phub_sql.once: " .. tostring(err))
end

local function prune_if_due(driver)
  if core.now() < driver.prunes_at then return end
  driver.prunes_at = core.now() + PRUNE_MS
  background(function() prune(driver) end)
end

-- ---- Transactions

--- Begins a transaction, and claims the step's id in it.
---@param step phub.once.transaction
---@param isolation string
---@return phub.sql.claim?
---@return phub.error?
function Session:claim(step, isolation)
  local batch = { { text = "begin isolation level " .. isolation }, self.driver.configure,
    { text = claims.CLAIM, values = { step.id, tostring(step.began) } } }
  local results, err = run(self, batch)
  if err and IS_MISSING[err.sqlstate] then
    err = select(2, run(self, { ROLLBACK })) or select(2, execute(self, claims.CREATE))
    if not err then results, err = run(self, batch) end
  end
  if err and err.code == "sql" then err.message = "cannot claim a row of phub_sql.once: " .. err.message end
  if not results then return nil, err end
  local outcome, is_recent = table.unpack(results[3][1], 1, 2)
  return { outcome = outcome and rows.as_bytes(outcome), is_expired = not outcome and is_recent ~= "t" }
end

---@param statement phub.sql.statement
---@return phub.sql.row[]?
---@return any count_or_error
function Session:query(statement)
  local batch = { statement, statement.changes_settings and SHOW_TIMEOUT or nil }
  local results, err = run(self, batch, self.driver.settings.max_size)
  if not results then return nil, err end
  if statement.changes_settings then
    local ms = math.floor(assert(tonumber(results[2][1][1])))
    self.timeout = ms > 0 and ms or math.huge
  end
  return rows.decode(self.lease.connection, results[1])
end

---@param step phub.once.transaction
---@param outcome string
---@return true?
---@return phub.error?
function Session:commit(step, outcome)
  local store = { text = claims.STORE, values = { step.id, tostring(step.began), outcome },
    types = { [3] = statements.BYTEA } }
  local batch = { store, COMMIT, DISCARD }
  -- The function may have taken a role that cannot store the outcome. Deferred triggers still run in that role.
  if self.timeout then batch = { CHECK_DEFERRED, RESTORE_ROLE, store, COMMIT, DISCARD } end
  local results, err = run(self, batch)
  if not results then return nil, err end
  prune_if_due(self.driver)
  return true
end

return postgres
