-- extra: it starts PostgreSQL and PgBouncer
-- Transactions among the settings, roles and triggers of an existing database.
local site = require "spec.app.sql.site"

local begin, call, connect, once, sql = site.begin, site.call, site.connect, site.once, site.sql

local SCHEMA = [[create user app superuser; create role clerk superuser; create role guest;
  create table orders (n int); create table times (list timestamp[], one timestamp); create sequence attempts;
  create function login() returns text language sql as $$ select set_config('app.login', 'ann', true) $$;
  create function demote(is_local bool) returns text language sql as $$ select set_config('role', 'guest', $1) $$;
  create function tune() returns void language sql as $$ set work_mem = '7MB'; set search_path = public $$;
  create function trace() returns void language sql security definer as $$ set log_statement = ddl $$;
  create procedure answer(inout n int) language sql as 'select 42';
  create table slow (); create function dawdle() returns trigger language plpgsql
    as $$ begin perform nextval('attempts'), pg_sleep(600); return null; end $$;
  create constraint trigger dawdle after insert on slow initially deferred for each row execute function dawdle()]]

local CONNECT_QUERY = "connect_query='set search_path = outlet, public; set app.region = north; " ..
  "set statement_timeout = 777000; prepare own as select; set role clerk'"
local STATE = [[select session_user, current_user, current_setting('app.region'),
  concat(current_setting('app.login', true), current_setting('app.tenant', true), to_regclass('cart')),
  (select count(*) from pg_locks where locktype = 'advisory' and classid = 0 and objid = 7),
  (select string_agg(name, ' ') from pg_prepared_statements where from_sql),
  (select count(*) from pg_cursors), (select count(*) from pg_listening_channels()),
  (select string_agg(name || '=' || setting, ' ') from pg_settings where setting <> reset_val
    and name not in ('application_name', 'client_encoding'))]]

local CHANGES = {
  "select login()", "select tune()", "select demote(true)", "select demote(false)", "select pg_advisory_lock(7)",
  "select set_config('app.tenant', 'a', false)", "select set_config('App.Region', 'south', false)",
  "set local app.region = 'west'", "set local app.login = 'bob'", "reset app.region", "reset search_path", "reset role",
  "select set_config('session_authorization', 'guest', false)",
  "select set_config('statement_timeout', '9min', false)", "select set_config('timezone', 'Asia/Tokyo', false)",
  "create temp table if not exists cart ()", "declare c cursor with hold for select 1", "listen news", "select 1 / 0",
}

describe("a transaction", function()
  setup(function()
    site.open { settings = { timezone = "Europe/Berlin" } }
    sql(SCHEMA)
  end)
  teardown(site.close)

  before_each(function() connect() end)
  after_each(function()
    site.stop_poolers()
    sql "truncate orders"
  end)

  -- Returns a function that runs SQL as another client of the pooler's only session.
  local function share_session(options)
    local port = site.pooler("default_pool_size = 1", options)
    connect(port)
    return function(text) return site.postgres:sql(text, "postgres user=app port=" .. port) end
  end

  it("leaves a pooler's session as it was, whatever it changes", function()
    local neighbour = share_session(CONNECT_QUERY)
    local before = neighbour(STATE .. ", pg_backend_pid()")
    local function check(text)
      local _, err = call(text)
      if type(err) == "table" then assert.is_true(err.sqlstate == "22012" or err.sqlstate == "42P03", tostring(err)) end
      assert.equal(before, neighbour(STATE .. ", pg_backend_pid()"), text)
    end
    check(once { "select login()", "select set_config('app.login', 'bob', false)" })
    check [[db:once(function(tx) tx:query("select set_config($1, 'x', false)", "app.region") end)]]
    check 'assert(db:read "select tune(), demote(false), pg_advisory_lock(7)")'
    math.randomseed((require "spec.support.seed"))
    for i, change in ipairs(CHANGES) do
      check(once { change })
      local list = { CHANGES[math.random(#CHANGES)], change, CHANGES[math.random(#CHANGES)] }
      check(once(list, i % 2 == 0 and "serializable" or nil))
    end
  end)

  it("makes the pooler close a session that it cannot restore, and commits once", function()
    sql "grant pg_read_all_data, pg_write_all_data to guest"
    finally(function() sql "revoke pg_read_all_data, pg_write_all_data from guest" end)
    assert(call(once {}))
    local neighbour = share_session((CONNECT_QUERY:gsub("clerk", "guest")))
    local before = neighbour(STATE)
    for _, change in ipairs { "reset all", "select trace()" } do
      assert(call(once { "insert into orders values (1)", change }))
      assert.equal(before, neighbour(STATE))
    end
    assert.equal("2", sql "select count(*) from orders")
  end)

  it("leaves nothing of a DO block or an unusual RESET to a pooler's next client", function()
    local neighbour = share_session(CONNECT_QUERY)
    local before = neighbour(STATE)
    local function check(code, sqlstate)
      local result, err = call(code)
      assert.equal(sqlstate, not result and (err.sqlstate or err) or nil)
      assert.equal(before, neighbour(STATE), code)
    end
    for _, change in ipairs {
      "do $$ begin prepare p as select; end $$", "do $$ begin set app . tenant = b; end $$",
      'do $$ begin set "app"."tenant" = b; end $$', "do $$ begin execute 'set app' || '.tenant = b'; end $$",
      "reset app . region", "reset /**/ all",
    } do
      check(once { change })
      check(once({ change }, "serializable"))
      check(once { change, "select 1 / 0" }, "22012")
      check(("return db:read %q"):format(change))
    end
    check('return db:read "do $$ begin prepare p as select; perform 1 / 0; end $$"', "22012")
  end)

  it("leaves no prepared statement in a pooler's sessions when serializable commits fail", function()
    connect(site.pooler "default_pool_size = 4")
    local jobs = {}
    for i = 1, 4 do
      jobs[i] = begin(once({ "do $$ begin prepare p as select; end $$",
        "insert into orders select count(*) from orders", "select pg_sleep(0.05)" }, "serializable"))
    end
    for _, await in ipairs(jobs) do assert(await()) end
    assert.equal("4", sql "select count(distinct n) from orders")
  end)

  it("leaves no advisory lock in a pooler's sessions when serializable commits fail", function()
    connect(site.pooler "default_pool_size = 6")
    local jobs = {}
    for i = 1, 6 do
      jobs[i] = begin(once({ "select pg_advisory_lock_shared(-7), pg_advisory_lock(-1, pg_backend_pid())",
        "insert into orders select count(*) from orders", "select pg_sleep(0.05)" }, "serializable"))
    end
    for _, await in ipairs(jobs) do assert(await()) end
    assert.equal("6", sql "select count(distinct n) from orders")
    site.await_sql "select count(*) = 0 from pg_locks where locktype = 'advisory'"
  end)

  it("commits after a database function has taken another role", function()
    assert(call(once { "insert into orders values (1)", "select demote(true)" }))
    assert.equal("1", sql "table orders")
  end)

  it("keeps the times of an array under a date style with ambiguous names of zones", function()
    assert.same({ 1719792000123, 0 }, (call [[return db:once(function(tx)
      tx:query "set local datestyle = German"
      tx:query "set local timezone = 'Asia/Kolkata'"
      return tx:query("select array_agg((extract(epoch from t) * 1000)::int8) ms from unnest($1::timestamptz[]) t",
        sql.array { sql.time(1719792000123), sql.time(0) })[1].ms
    end)]]))
  end)

  it("converts the times of an array as it converts a single one", function()
    assert(call [[local summer = sql.time(1719792000000)
      local list = sql.array { summer, json.null, "2020-01-01", sql.time(0) }
      return db:once(function(tx) tx:query("insert into times values ($1, $2)", list, summer) end)]])
    assert.equal('{"2024-07-01 02:00:00",NULL,"2020-01-01 00:00:00","1970-01-01 01:00:00"}|2024-07-01 02:00:00',
      sql "table times")
    assert.equal(1, #call 'return db:read("select from times where list @> $1", sql.array { sql.time(0) })')
    local statements = require "phub.app.sql.statements"
    assert.equal(statements.digest(statements.new("a", '{"1970-01-01 00:00:00.000+00"}')),
      statements.digest(statements.new("a", statements.array { statements.time(0) })))
  end)

  it("ends a deferred check at the timeout, and does not repeat it", function()
    connect(nil, { timeout = 2000 })
    assert.equal("57014", select(2, call(once { "insert into slow default values" })).sqlstate)
    assert.equal("1", sql "select last_value from attempts")
  end)

  it("counts the rows of SHOW and CALL", function()
    assert.same({ { { n = 42 } }, 1 }, { call(once { "call answer(0)" }) })
    assert.equal(1, select(2, call(once { "show work_mem" })))
  end)

  it("takes its snapshot after LOCK TABLE", function()
    for _, port in ipairs { site.postgres.port, site.pooler "default_pool_size = 6" } do
      sql "truncate orders; grant all on orders, times to guest"
      connect(port)
      local jobs = {}
      do
        local _ <close> = site.postgres:hold "lock orders"
        for i = 1, 6 do
          jobs[i] = begin(once({ "set local role guest", "lock times in share mode", "LOCK TABLE orders",
            "insert into orders select count(*) from orders returning current_user who, " ..
            "current_setting('transaction_isolation') isolation" }, "repeatable read"))
        end
        site.await_sql "select count(*) = 6 from pg_locks where not granted"
      end
      for _, await in ipairs(jobs) do assert.same({ { who = "guest", isolation = "repeatable read" } }, (await())) end
      assert.equal("6|6", sql "select count(*), count(distinct n) from orders")
    end
    assert.equal("42P01", select(2, call(once({ "lock nothing" }, "repeatable read"))).sqlstate)
  end)

  it("does not count notices as results", function()
    assert(call(once { "do $$ begin for i in 1..50000 loop raise notice 'row %', i; end loop; end $$" }))
  end)

  it("works with tables from a dump of the schema, and adds the horizon", function()
    assert(call(once {}))
    sql "truncate phub_sql.horizon"
    connect()
    assert(call(once {}))
    site.await_sql "select began > 0 from phub_sql.horizon"
  end)

  it("keeps a jsonb value whole as text", function()
    local VALUE = [['{"a": null, "b": 0.12345678901234567890123}'::jsonb]]
    assert.same({ { same = true } }, (call(("return db:read(%q, db:read(%q)[1].v)")
      :format("select $1 = " .. VALUE .. " same", "select " .. VALUE .. "::text v"))))
  end)
end)
