-- The application's own PostgreSQL tables (doc/api/sql.md).
require "phub.internal.lua_version"
local callable = require "phub.internal.callable"
local closing = require "phub.internal.closing"
local core = require "phub.core"
local observe = require "phub.app.sql.observe"
local once = require "phub.app.once"
local postgres = require "phub.app.sql.postgres"
local schema = require "phub.internal.schema"
local statements = require "phub.app.sql.statements"
local transactions = require "phub.app.sql.transaction"

---@class phub.sql
local sql = {
  --- A parameter for a timestamptz, from ms since 1970.
  time = statements.time,
  --- A parameter for json or jsonb.
  json = statements.json,
  --- A parameter for a bytea.
  bytes = statements.bytes,
  --- A parameter for an array. `json.null` stands for NULL.
  array = statements.array,
}

---@class phub.sql.options
---@field size? integer  connections of this node; default 10
---@field timeout? integer  ms for each statement, and for a read's connection; default 5000
---@field max_size? integer  bytes of a result; default 1 MiB
---@field keep? integer  ms for which the database remembers a transaction; default 7 days

---@alias phub.sql.settings { size: integer, timeout: integer, max_size: integer, keep: integer }

---@class phub.sql.once_options
---@field name? string  by which a replay recognises the transaction
---@field isolation? "read committed"|"repeatable read"|"serializable"

---@class phub.sql.database
local Database = { __name = "phub.sql.database" }
Database.__index = Database

local DAY_MS = 86400000
local MIB = 1024 * 1024
local POOL_RULES = { size = schema.integer(1, 1000), timeout = schema.integer(1, DAY_MS),
  max_size = schema.integer(1, 32 * MIB), keep = schema.integer(1, 0x20000000000000) }
local ONCE_RULES = { name = schema.string(200),
  isolation = schema.one_of("read committed", "repeatable read", "serializable") }

local raise = statements.raise

-- Outside the objects, so that printing one shows no password.
local drivers = setmetatable({}, { __mode = "k" }) ---@type table<phub.sql.database, phub.sql.driver>

once.track_views()

local function checked(what, options, rules)
  if options == nil then return {} end
  if type(options) ~= "table" then raise("%s: a table of options expected, got a %s", what, type(options)) end
  local key, message = schema.check(options, rules, schema.describe)
  if key ~= nil then raise("%s: option %s: %s", what, key, message) end
  return options
end

--- A pool of connections, which are made on first use. Raises if an option is wrong.
---@param url string?  as libpq reads it. Simulated nodes need none
---@param options? phub.sql.options
---@return phub.sql.database
function sql.pool(url, options)
  local given, db = checked("sql.pool", options, POOL_RULES), setmetatable({}, Database)
  drivers[db] = postgres.new(url, { size = given.size or 10, timeout = given.timeout or 5000,
    max_size = given.max_size or MIB, keep = given.keep or (7 * DAY_MS) })
  return db
end

---@return phub.sql.driver
local function driver_for(db, method)
  if not drivers[db] then raise("write db:%s(...), with a colon", method) end
  if once.subject "transaction" then raise("db:%s does not work inside a transaction: use tx:query", method) end
  if once.subject "view" then raise "a view cannot use the database, because it follows only the actor's state" end
  once.check_may_act()
  core.check_wait()
  return drivers[db]
end

-- The third result is true if an established connection was lost.
local function read_in(session, driver, statement)
  local ok, problem = session:connect(driver.settings.timeout)
  if not ok then return nil, problem end
  local rows, err = session:read(statement)
  if rows then return rows end
  return nil, err, err.code == "noconnection"
end

local function try_read(driver, statement) return closing(driver:session(), read_in, driver, statement) end

local function read(driver, statement)
  local rows, err, is_lost = try_read(driver, statement)
  if is_lost then rows, err = try_read(driver, statement) end
  return rows, err
end

--- Runs one statement that only reads. In a method or task it is a step, and no effect.
---@param text string
---@param ... any  the values of $1, $2 and so on
---@return phub.sql.row[]?
---@return phub.error?  `sql`, `noconnection`, `timeout`, `too_large`, `bad_response`
function Database:read(text, ...)
  local driver, statement = driver_for(self, "read"), statements.new(text, ...)
  local function step() return observe("read", "sql.read", read, driver, statement) end
  local rows, err
  if once.request_context() == "callback" then
    rows, err = once.read_sql("sql.read", statements.digest(statement), step)
  else
    rows, err = step()
  end
  if not err then return rows end
  if err.code == "invalid_argument" then raise("%s", err.message) end
  return nil, err
end

--- In a method or task: runs fn in a transaction that commits once, however often fn runs. A failure has written nothing.
---@param fn fun(tx: phub.sql.transaction): ...
---@param options? phub.sql.once_options
---@return any ...  the results of fn, or true if it has none; or nil and an error as from `read`
function Database:once(fn, options)
  local driver = driver_for(self, "once")
  fn = callable.to_function(fn)
  if type(fn) ~= "function" then raise "db:once takes a function: write db:once(function(tx) ... end)" end
  local given = checked("db:once", options, ONCE_RULES)
  if once.request_context() ~= "callback" then
    raise "db:once works only in a method or task, and not inside a step or a spawned process"
  end
  if not (given.name or once.admit_unnamed_transaction(fn)) then
    raise('this run has made an unnamed transaction from another place, and a replay could confuse the two: ' ..
      'give a name to the one that you have added, as in db:once(fn, { name = "refund" })')
  end
  return once.transact(given.name, fn, function(step)
    return transactions.settle(driver, step, fn, given.isolation or "read committed")
  end)
end

return sql
