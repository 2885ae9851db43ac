-- also: thread (a thread establishes each connection)
-- phub.sql on a real node, with a real PostgreSQL whose defaults are unusual.
local eventually = require "spec.support.eventually"
local json = require "phub.json"
local os_process = require "spec.support.os_process"
local scripted = require "spec.app.sql.scripted"
local servers = require "spec.support.servers"
local testing = require "phub.testing"
require "spec.support.valgrind_nodes"

local MS = 60000 * require "spec.support.slower"
local INSERT = 'return db:once(function(tx) tx:query "insert into orders values (1)" end)'

describe("phub.sql", function()
  local postgres, cluster, node

  local function connect(url, options)
    options = options or {}
    options.timeout = options.timeout or MS
    node:run(scripted.connect, url or postgres.url, options)
    node:run(function() collectgarbage() end)
  end

  local function call(text, name) return table.unpack(assert(node:run(scripted.call, text, name)), 1, 3) end
  local function failure(text) return (select(2, call(text))) end
  local function begin(text, name) node:run(scripted.call, text, name, { cast = true }) end
  local function count() return tonumber(postgres:sql "select count(*) from orders") end
  local function await_sql(text) eventually(function() return postgres:sql(text) == "t" end, MS) end
  local function await_lock() await_sql "select exists (select from pg_locks where not granted)" end

  local function await_why(pattern, name)
    eventually(function() return node:run(scripted.why, name):find(pattern) end, MS)
  end

  setup(function()
    postgres = servers.postgres { logins = "host all ann samenet scram-sha-256", settings = { datestyle = "German",
      timezone = "Europe/Amsterdam", bytea_output = "escape", extra_float_digits = "-3", synchronous_commit = "off" } }
    postgres:sql [[create table orders (n int); create type mood as enum ('so so', 'NULL'); create domain age as int;
      create table keys (n int constraint one_key unique deferrable initially deferred);
      create user ann superuser password 'right'; create user bob]]
    cluster = testing.cluster { real = true, nodes = 1, actors = "spec/app/sql/app.lua", rehearse = true, timeout = MS }
    node = cluster[1]
  end)

  teardown(function()
    cluster:close()
    postgres:stop()
    os_process.finish()
  end)

  before_each(function()
    postgres:sql "truncate orders"
    connect()
  end)

  local function check_types()
    local TEXTS = { "", "NULL", "007", [['; "a", {b} \ \" $1 --]], " é😀\n" }
    for name, case in pairs {
      bool = { { true, false } }, int2 = { { -32768, 32767 } }, int4 = { { -1 << 31 } }, age = { { 7 } },
      int8 = { { math.mininteger, math.maxinteger } }, float4 = { { 0.1, 3.0 } }, text = { TEXTS }, varchar = { TEXTS },
      float8 = { { 0.1 + 0.2, -0.0, 5e-324, 1.7976931348623157e308, 2.0 ^ 62, math.huge, -math.huge } },
      numeric = { { "123456789012345678901234567890.10", "NaN" } }, mood = { { "so so", "NULL" } },
      uuid = { { "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" } }, date = { { "2024-02-29" } },
      timestamp = { { "2024-02-29 01:02:03.456789" } }, bytea = { { "", "\0\255\\x00'" }, "bytes" },
      timestamptz = { { 0, -1, 1719792000120, -3e12 // 1 | 0, -210866803200000, 9224318015999999, math.huge }, "time" },
      jsonb = { { { a = { 1, json.null, '"' } }, false, "1", math.maxinteger }, "json" },
      json = { { { 1.5 } }, "json" },
    } do
      for _, value in ipairs(case[1]) do
        local row = node:run(function()
          local sql, db = require "phub.sql", scripted.eval "return db"
          local sent = case[2] and sql[case[2]](value) or value
          local text = ("select $1::T one, $2::T absent, $3::T[] list, $4::T[] empty"):gsub("T", name)
          return _G.assert(db:read(text, sent, nil, sql.array { sent, json.null, sent }, sql.array {}))[1]
        end)
        assert.same({ one = value, list = { value, json.null, value }, empty = {} }, row)
        if math.type(value) then assert.equal(("%q"):format(value), ("%q"):format(row.one)) end
      end
    end
    assert.is_true((call 'local v = db:read("select $1::float8 v", 0 / 0)[1].v return v ~= v'))
    assert.same({ { n = "0.1", t = 1 } },
      (call [[return db:read("select $1::numeric n, timestamptz '1970-01-01 00:00:00.0019Z' t", 0.1)]]))
  end

  it("sends and receives each type", check_types)

  it("works through PgBouncer, and leaves no setting behind", function()
    local bouncer = servers.pgbouncer(postgres, "phub", "default_pool_size = 1")
    finally(function() bouncer:stop() end)
    connect(("postgresql://phub@localhost:%d/postgres"):format(bouncer.port))
    check_types()
    assert.is_true((call(INSERT)))
    assert.equal("42P01", failure 'return db:once(function(tx) tx:query "table nothing" end)'.sqlstate)
    assert.equal(1, count())
    assert.equal("0", postgres:sql("show statement_timeout", "postgres port=" .. bouncer.port))
  end)

  it("gives no caller the settings, locks or temporary tables of another", function()
    local bouncer = servers.pgbouncer(postgres, "phub", "default_pool_size = 1")
    finally(function() bouncer:stop() end)
    local TAKE = [["select set_config('app.tenant', 'ann', false), pg_advisory_lock(7)"]]
    local LEFT = [[return db:read("select concat(current_setting('app.tenant', true), to_regclass('cart'), " ..
      "(select min(objid) from pg_locks where locktype = 'advisory')) rest")]]
    for _, url in ipairs { postgres.url, ("postgresql://phub@localhost:%d/postgres"):format(bouncer.port) } do
      connect(url, { size = 1 })
      for _, text in ipairs { 'assert(db:once(function(tx) tx:query %s tx:query "create temp table cart ()" end))',
        'db:once(function(tx) tx:query %s tx:query "table nothing" end)', "assert(db:read %s)" } do
        call(text:format(TAKE))
        assert.same({ { rest = "" } }, (call(LEFT)))
      end
    end
  end)

  it("commits synchronously, and returns rows and counts", function()
    assert.same({ { { n = 1, mode = "on" } }, 1 }, { call [[return db:once(function(tx)
      return tx:query "insert into orders values (1) returning n, current_setting('synchronous_commit') mode" end)]] })
    assert.same({ {}, 1 }, { call 'return db:once(function(tx) return tx:query "delete from orders" end)' })
  end)

  it("reads back floats that jsonb prints as integers of over 64 bits", function()
    local rows = call 'return db:read("select $1::jsonb j", sql.json { 2e19, -1.5e300, math.maxinteger })'
    assert.same({ 2e19, -1.5e300, math.maxinteger }, rows[1].j)
  end)

  it("rolls back and seals each kind of failure, and names its cause", function()
    call "db:once(function() end)"
    for text, pattern in pairs {
      ['tx:query "table nothing"'] = '^sql: relation "nothing" does not exist', ['return nil, "no"'] = "^no$",
      ['tx:query "insert into keys values (1), (1)"'] = "^sql: .*one_key", ['error "bug"'] = "^raised .*bug",
      ['tx:query "select 1; commit"'] = "multiple commands", ['tx:query "select 1 a, 2 a"'] = "^raised .*duplicate",
      ['tx:query("select $1::int", "secret")'] = "integer: %$1$", ['tx:query "select $1::int"'] = "^sql: bind",
      ['tx:query("select $1::int[]", sql.array { "secret" })'] = "integer: %$1$",
      ['tx:query "select generate_series(1, 1e12)"'] = "^too_large: .*max_size",
      ['tx:query "select repeat(\'x\', 2e7::int)"'] = "^too_large", ['return ("x"):rep(1 << 20)'] = "^too_large",
      ['tx:query "select \'1e999\'::json j"'] = '^bad_response: column "j"',
    } do
      postgres:sql "delete from phub_sql.once"
      assert.matches(pattern, (call(([[local ok, raised, err = pcall(db.once, db, function(tx)
        tx:query "insert into orders values (1)" %s end)
        return ok and tostring(err) or "raised " .. tostring(raised)]]):format(text))))
      assert.equal("0|1", postgres:sql "select (select count(*) from orders), count(outcome) from phub_sql.once")
    end
    local err = failure 'return db:once(function(tx) tx:query "insert into keys values (1), (1)" end)'
    assert.same({ "sql", "23505", "one_key" }, { err.code, err.sqlstate, err.constraint })
    assert.equal("25006", failure 'return db:read "insert into orders values (1)"'.sqlstate)
    assert.matches('phub_sql_errors_total{operation="read",code="25006"} 1',
      node:run(function() return require "phub.inspect.prometheus".text() end))
  end)

  it("sends a large parameter, and receives a result just below the limit", function()
    assert.equal(1000000, (call [[
      return #db:read("select substr($1, 1, 1000000) b", sql.bytes(("\0"):rep(1024):rep(8192)))[1].b]]))
  end)

  it("ends a statement at the timeout", function()
    connect(nil, { timeout = 1000 })
    assert.equal("57014", failure 'return db:once(function(tx) tx:query "select pg_sleep(600)" end)'.sqlstate)
  end)

  it("follows the timeout that a transaction sets", function()
    connect(nil, { timeout = 1000 })
    assert.is_true((call [[return db:once(function(tx)
      tx:query "set local statement_timeout = '1min'" tx:query "select pg_sleep(6.5)" end)]]))
  end)

  it("commits a transaction that has taken another role", function()
    postgres:sql "grant insert on orders to bob"
    for _, text in ipairs { "SET /* */ LOCAL ROLE bob", "select set_config('role', 'bob', true)" } do
      assert.same({ { who = "bob" } }, (call(([[return db:once(function(tx)
        tx:query %q return tx:query "insert into orders values (1) returning current_user who" end)]]):format(text))))
    end
    assert.equal(2, count())
  end)

  it("serialises increments that queue for the pool, and creates its tables meanwhile", function()
    postgres:sql "drop schema if exists phub_sql cascade; insert into orders values (0)"
    connect(nil, { size = 4 })
    node:run(scripted.eval, [=[for i = 1, 20 do actor "script"(i, { cast = true }):run [[assert(db:once(function(tx)
      tx:query("update orders set n = $1", tx:query "table orders"[1].n + 1)
    end, { isolation = "serializable" }))]] end]=])
    for i = 1, 20 do call("", i) end
    assert.equal("20", postgres:sql "table orders")
  end)

  it("frees the places of killed processes, and replaces connections that the server has closed", function()
    connect(nil, { size = 1 })
    local _ <close> = postgres:hold "lock keys"
    node:run(scripted.eval,
      'PIDS = {} for i = 1, 3 do PIDS[i] = process.spawn(function() db:read "table keys" end) end')
    await_lock()
    node:run(scripted.eval, 'for _, i in ipairs { 2, 1, 3 } do process.kill(PIDS[i], "kill") end')
    local pid = call 'return db:read "select pg_backend_pid() pid"[1].pid'
    postgres:sql(("select pg_terminate_backend(%d)"):format(pid))
    assert.same({ { n = 1 } }, (call 'return db:read "select 1 n"'))
  end)

  it("fails at once with a wrong password, but waits if an attempt may have committed", function()
    connect((postgres.url:gsub("phub@", "ann:wrong@")))
    assert.matches("^noconnection: .*password authentication failed", tostring(failure(INSERT)))
    assert.matches("password authentication failed", failure 'return db:read "select 1"'.message)
    local url = postgres.url:gsub("phub@", "ann:s3cret@")
    connect()
    do
      local _ <close> = postgres:hold "lock orders"
      begin(INSERT)
      await_lock()
      node:kill()
    end
    cluster.options.setup = { "spec.app.sql.scripted", "connect", { url, { timeout = MS } } }
    node:start()
    call("", 2)
    await_why '"obstacle":.*password authentication failed'
    assert.matches("repeats sql.once.*password authentication failed", cluster:log())
    assert.not_matches("s3cret", cluster:log())
    node:stop()
    node:start()
    postgres:sql "alter user ann password 's3cret'"
    call ""
    assert.equal(1, count())
  end)

  it("works for a restricted role with the statements of the manual", function()
    connect((postgres:create "restricted":gsub("phub@", "bob@")))
    assert.matches("phub_sql.*permission denied", failure "return db:once(function() end)".message)
    local page <close> = assert(io.open "doc/api/sql.md")
    local statements = page:read "a":match "```sql\n(create schema .-)```"
    assert.matches(require "phub.app.sql.claims".TABLES, statements, 1, true)
    postgres:sql(statements:gsub("to app", "to bob"), "restricted")
    assert.is_true((call "return db:once(function() end)"))
  end)

  it("prunes claims an hour after the horizon has passed them, and suspends below it", function()
    local url = postgres:create "pruned"
    local function sql(text) return postgres:sql(text, "pruned") end
    local function prune_until(condition)
      sql "update phub_sql.horizon set moved_at = moved_at - interval '61 min'"
      connect(url)
      call "db:once(function() end)"
      eventually(function() return sql(condition) == "t" end, MS)
    end
    sql("create schema phub_sql;" .. require "phub.app.sql.claims".TABLES)
    sql "insert into phub_sql.once select n, n, '' from generate_series(1, 2500) n"
    prune_until "select began > 0 and prunable = 0 from phub_sql.horizon"
    assert.equal("2501", sql "select count(*) from phub_sql.once")
    prune_until "select count(*) = 2 from phub_sql.once"

    sql "update phub_sql.horizon set began = 2 * began"
    local _, err = node:run(scripted.call, "pcall(db.once, db, function() end)", "late")
    assert.matches("suspended.*outcome of sql.once is unknown", tostring(err))
    sql "update phub_sql.horizon set began = 0"
    call("", "late")
  end)
end)
