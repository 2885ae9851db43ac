-- One attempt at a read or a transaction.
--
-- All settings are local to a transaction, and all statements are unnamed, so they pass through PgBouncer.
local backends = require "phub.app.sql.backends"
local claims = require "phub.app.sql.claims"
local core = require "phub.core"
local errors = require "phub.internal.error"
local resets = require "phub.app.sql.resets"
local rows = require "phub.app.sql.rows"
local statements = require "phub.app.sql.statements"

local sessions = {}

---@class phub.sql.session  for a <close> variable
---@field driver phub.sql.driver
---@field lease phub.sql.lease
---@field on_wait? fun(cause: string)  is called once a second while a COMMIT is overdue
---@field timeout number  ms of a statement, which the transaction's function may change
---@field has_idled? boolean  for so long that the server ends the transaction
---@field found phub.sql.found  once a transaction has begun
---@field isolation string  likewise
---@field check_interval string  likewise: its client_connection_check_interval
---@field claiming phub.sql.statement  likewise
---@field preamble? phub.sql.statement[]  under snapshot isolation: the statements so far, while none has needed a snapshot
---@field is_tainted? boolean  an opaque statement has run in a pooler's session, which no other client may get
---@field watch? phub.sql.watch  of an overdue COMMIT
local Session = {}
Session.__index = Session

---@class phub.sql.claim
---@field outcome? string  that an earlier attempt has committed
---@field is_expired? boolean  such an outcome may have been pruned

local IDLE_MS = 5000 -- for which a stalled node keeps its locks
local GRACE_MS = 5000 -- for the server to report its own timeout
local OVERDUE_MS = 10000 -- of silence, after which a COMMIT is watched even with a long timeout
local READ_COMMITTED = "read committed"
local IS_MISSING = { ["42P01"] = true, ["3F000"] = true } -- a table, a schema
local NEEDS_NO_SNAPSHOT = { lock = true, set = true, reset = true, show = true, listen = true, notify = true }
local NONE = {}

local BEGIN_READ, BEGIN_AGAIN = { text = "begin read only" }, { text = "rollback and chain" }
local COMMIT, ROLLBACK = { text = "commit" }, { text = "rollback" }
local CHECK_DEFERRED, CLOSE_CURSORS = { text = "set constraints all immediate" }, { text = "close all" }
local USE_UTF8 = { text = "set local client_encoding = 'UTF8'" }
local IDENTIFY = { text = [[select pg_backend_pid(), pg_current_xact_id_if_assigned()::xid,
  current_setting('client_connection_check_interval')]] }
local SHOW_TIMEOUT = { text = "select extract(epoch from current_setting('statement_timeout')::interval) * 1000" }
-- JSON has numeric offsets under every date style.
local IN_TIME_ZONE = [[select translate(to_json($1::timestamptz[])::text, 'T["]', ' ')]]
-- Servers on some other systems refuse client_connection_check_interval.
local CONFIGURE = [[select where concat(set_config('statement_timeout', '%d', true),
  set_config('idle_in_transaction_session_timeout', '%d', true), set_config('client_encoding', 'UTF8', true),
  set_config('datestyle', 'ISO', true), set_config('extra_float_digits', '3', true),
  set_config('bytea_output', 'hex', true),
  case when strpos(version(), 'linux') > 0 then set_config('client_connection_check_interval', '%d', true) end,
  set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)) is null]]
-- A transaction may only raise its durability. A cancelled wait for a standby is reported by a warning.
local SECURE_COMMIT = [[select set_config('client_min_messages', 'warning', true), set_config('synchronous_commit',
    levels[greatest(array_position(levels, replace($1, 'off', 'on')),
      array_position(levels, current_setting('synchronous_commit')))], true)
  from cast('{local,remote_write,on,remote_apply}' as text[]) levels]]

--- The statement that follows each BEGIN.
---@param timeout integer
---@return phub.sql.statement
function sessions.configuration(timeout) return { text = CONFIGURE:format(timeout, IDLE_MS, backends.CHECK_MS) } end

---@param driver phub.sql.driver
---@param on_wait? fun(cause: string)
---@return phub.sql.session
function sessions.new(driver, on_wait)
  local session = { driver = driver, lease = driver.pool:lease(), on_wait = on_wait, timeout = driver.settings.timeout }
  return (setmetatable(session, Session))
end

function Session:__close()
  local _ <close> = self.watch
  self.lease:__close()
end

--- May be repeated after a timeout.
---@param ms number
---@return true?
---@return phub.error?
function Session:connect(ms) return self.lease:await(ms) end

-- ---- Batches

local function join(...)
  local batch = {}
  for _, list in ipairs { ... } do table.move(list, 1, #list, #batch + 1, batch) end
  return batch
end

local function run(self, batch, max_size, keeps_waiting)
  local connection = self.lease.connection
  self.has_idled = core.now() - connection.answered_at >= IDLE_MS
  connection.is_dirty = true
  connection.patience = math.min(self.timeout + GRACE_MS, keeps_waiting and OVERDUE_MS or math.huge)
  local results, err, completed = connection:run(batch, max_size, keeps_waiting)
  if err and (err.code == "noconnection" or err.code == "timeout") then self.driver.pool:distrust_idle() end
  return results, err, completed
end

-- Runs a batch that ends the transaction, and then the reset. A failure of the reset only costs the connection.
local function finish(self, batch, reset, max_size, keeps_waiting)
  if self.is_tainted then reset = resets.WITHHOLD end
  local results, err, completed = run(self, join(batch, reset), max_size, keeps_waiting)
  if results then self.lease.connection:mark_clean() end
  if results and self.is_tainted then self.lease.connection:close() end
  if completed and #completed >= #batch then return completed end
  return results, err
end

local function identify(self) return self.lease.connection:identify(self.timeout + GRACE_MS) end

local function taint_if_opaque(self, statement)
  if self.lease.connection.is_shared and statements.is_opaque(statement) then self.is_tainted = true end
end

--- Makes the connection reusable after a failure. Otherwise it is dropped with the session.
function Session:roll_back()
  local connection = self.lease.connection
  local is_needed = connection.state == "ready" and connection.is_dirty
  if is_needed then finish(self, { ROLLBACK }, resets.after_rollback(connection.is_shared)) end
end

-- The server infers the type of an array, and a `timestamp` ignores an offset. So the times of an array are sent in the
-- session's zone, to which a single time is converted too.
local function localize_times(self, statement, opening)
  local batch = join(opening)
  for _, times in ipairs(statements.times(statement)) do
    table.insert(batch, { text = IN_TIME_ZONE, values = { times } })
  end
  local results, err = run(self, batch)
  if not results then return nil, err end
  local texts = {}
  for i = #opening + 1, #results do table.insert(texts, results[i][1][1]) end
  return statements.with_times(statement, texts)
end

-- ---- Reads

local function read(self, statement, max_size)
  local connection, err = self.lease.connection, identify(self)
  if err then return nil, err end
  taint_if_opaque(self, statement)
  local opening = { BEGIN_READ, self.driver.configure }
  if statement.time_arrays then
    statement, err = localize_times(self, statement, opening)
    if not statement then return nil, err end
    opening = NONE
  end
  local reset = resets.after_rollback(connection.is_shared)
  local results, problem = finish(self, join(opening, { statement, ROLLBACK }), reset, max_size)
  return results and results[#opening + 1], problem
end

--- A whole transaction that only reads.
---@param statement phub.sql.statement
---@param max_size? integer  instead of the pool's
---@return phub.sql.row[]?
---@return any count_or_error
function Session:read(statement, max_size)
  local result, err = read(self, statement, max_size or self.driver.settings.max_size)
  if result then return rows.decode(self.lease.connection, result) end
  self:roll_back()
  return nil, err
end

-- ---- Beginning and committing

-- Returns the result of the list's last statement.
local function begin(self, isolation, list)
  local connection, problem = self.lease.connection, identify(self)
  if problem then return nil, problem end
  local custom = connection.is_shared and core.copy(self.driver.custom_settings) or nil
  local opening = { { text = "begin isolation level " .. isolation }, resets.survey(custom), self.driver.configure }
  local results, err = run(self, join(opening, list, { IDENTIFY }))
  if not results then return nil, err end
  self.isolation = isolation
  self.found = resets.found(results[2][1], custom)
  local identity = results[#results][1]
  connection:note_transaction(identity)
  self.check_interval = identity[3]
  return results[#results - 1]
end

---@param watch phub.sql.watch
local function cause_of_wait(watch)
  if watch.wait_event == "SyncRep" then return "a synchronous standby" end
  if watch.is_alive then return "a deferred check or the disk" end
  return "the database, perhaps for a synchronous standby or a deferred check"
end

-- No timeout covers a wait for a standby, and another attempt would only wait behind this one.
local function is_committing(self)
  self.watch = self.watch or self.driver.pool.backends:watch(self.lease.connection)
  if self.watch.has_ended then return false end
  if self.on_wait then self.on_wait("its COMMIT waits for " .. cause_of_wait(self.watch)) end
  return true
end

-- Deferred triggers run first: with the timeout, in the function's role, and before the settings are overridden.
local function commit(self, list)
  local connection, found = self.lease.connection, self.found
  local may_skip_reset = connection.is_shared and self.isolation == "serializable"
  local batch = join({ CHECK_DEFERRED, CLOSE_CURSORS, resets.role(found, true) }, list,
    may_skip_reset and resets.BIND_LOCKS or NONE,
    may_skip_reset and self.is_tainted and resets.DEALLOCATE or NONE,
    { { text = SECURE_COMMIT, values = { found.synchronous_commit } }, COMMIT })
  local results, err = finish(self, batch, resets.after_commit(found), nil, function() return is_committing(self) end)
  local _ <close> = self.watch
  self.watch = nil
  return results and true, err
end

--- Commits statements on phub's own tables.
---@param list phub.sql.statement[]
---@return integer?  how many rows the last one has changed
---@return phub.error?
function Session:execute(list)
  local result, err = begin(self, READ_COMMITTED, list)
  if result then err = select(2, commit(self, NONE)) end
  if result and not err then return result.count end
  self:roll_back()
  return nil, err
end

-- ---- The program's transactions

---@return phub.sql.claim
local function claim_of(result)
  local outcome, is_recent = table.unpack(result[1], 1, 2)
  return { outcome = outcome and rows.as_bytes(outcome), is_expired = not outcome and is_recent ~= "t" }
end

--- Begins a transaction, and claims the step's id in it.
---@param step phub.once.transaction
---@param isolation string
---@return phub.sql.claim?
---@return phub.error?
function Session:claim(step, isolation)
  self.claiming = { text = claims.CLAIM, values = { step.id, tostring(step.began) } }
  self.preamble = isolation ~= READ_COMMITTED and {} or nil
  local result, err = begin(self, isolation, { self.claiming })
  if err and IS_MISSING[err.sqlstate] then
    err = select(2, run(self, { ROLLBACK })) or select(2, self:execute { { text = claims.CREATE } })
    if not err then result, err = begin(self, isolation, { self.claiming }) end
  end
  if result then return claim_of(result) end
  if err and err.code == "sql" then err.message = "cannot claim a row of phub_sql.once: " .. err.message end
  self:roll_back()
  return nil, err
end

-- An error for which the transaction is repeated.
local function conflict(message) return errors.new("sql", message, { sqlstate = "40001" }) end

-- The claim has taken the snapshot, which would miss what the lock's last holder commits. So the transaction begins
-- again, with the claim behind the lock. The preamble then runs once more, for its role and settings.
local function lock_before_claim(self)
  local limit = { text = "set local statement_timeout = " .. self.driver.settings.timeout }
  local check_socket = { text = ("set local client_connection_check_interval = '%s'"):format(self.check_interval) }
  local batch = join({ BEGIN_AGAIN, limit, check_socket, USE_UTF8 }, self.preamble,
    { resets.role(self.found, true), self.driver.configure, self.claiming, IDENTIFY })
  local results, err = run(self, join(batch, self.preamble))
  if not results then return nil, err end
  self.lease.connection:note_transaction(results[#batch][1])
  local claim = claim_of(results[#batch - 1])
  if claim.outcome or claim.is_expired then return nil, conflict "another attempt has taken the claim" end
  return {}, 0
end

-- A value in the middle of a transaction may be a local one, so only the next attempt can tell what to restore.
local function check_custom_settings(self, statement)
  local question = resets.note_names(self.found, statement)
  if not question then return nil end
  local results, err = run(self, { question })
  if not results then return err end
  for _, row in ipairs(results[1]) do self.driver.custom_settings[row[1]] = true end
  return results[1][1] and conflict "a custom setting has to be read at BEGIN"
end

local function query(self, statement)
  local batch = { statement, statement.changes_settings and SHOW_TIMEOUT or nil }
  local results, err = run(self, batch, self.driver.settings.max_size)
  if not results then return nil, err end
  if statement.changes_settings then
    local ms = math.floor(assert(tonumber(results[2][1][1])))
    self.timeout = ms > 0 and ms or math.huge
  end
  return rows.decode(self.lease.connection, results[1])
end

---@param statement phub.sql.statement
---@return phub.sql.row[]?
---@return any count_or_error
function Session:query(statement)
  taint_if_opaque(self, statement)
  local problem = self.lease.connection.is_shared and check_custom_settings(self, statement)
  if problem then return nil, problem end
  if not NEEDS_NO_SNAPSHOT[statement.command] then self.preamble = nil end
  if self.preamble then
    table.insert(self.preamble, statement)
    if statement.command == "lock" then return lock_before_claim(self) end
  end
  if not statement.time_arrays then return query(self, statement) end
  local localized, err = localize_times(self, statement, NONE)
  if not localized then return nil, err end
  return query(self, localized)
end

---@param step phub.once.transaction
---@param outcome string
---@return true?
---@return phub.error?
function Session:commit(step, outcome)
  local store = { text = claims.STORE, values = { step.id, tostring(step.began), outcome },
    types = { [3] = statements.BYTEA } }
  local ok, err = commit(self, { store })
  if ok then self.driver:prune_if_due() end
  return ok, err
end

return sessions
