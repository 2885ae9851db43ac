-- extra: it starts PostgreSQL and PgBouncer
-- timeout: 400
-- How many backends a pool holds, and how its connections recover.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local new_relay = require "spec.support.database_relay"
local site = require "spec.app.sql.site"

local await_sql, begin, call, connect, sql = site.await_sql, site.begin, site.call, site.connect, site.sql

local INSERT = site.once { "insert into orders values (1)" }
local READ = 'return assert(db:read "select 1 n")[1].n'
local OURS = " from pg_stat_activity where usename = 'app'"
local COMMITTING = OURS .. " and wait_event = 'SyncRep'"

describe("a pool", function()
  local relay

  local function set_standby(name)
    sql(("alter system set synchronous_standby_names = '%s'; select pg_reload_conf()"):format(name))
    await_sql(("select current_setting('synchronous_standby_names') = '%s'"):format(name))
  end

  local function begin_many(count, text)
    local jobs = {}
    for i = 1, count do jobs[i] = begin(text) end
    return function()
      for _, await in ipairs(jobs) do assert(await()) end
    end
  end

  local function full_pool()
    return site.eval [[for _, problem in ipairs(require "phub.inspect.problems".here {}) do
      if problem.kind == "sql_pool_full" then return problem end end]]
  end

  setup(function()
    site.open { logins = "host replication all samenet trust" }
    sql("create schema phub_sql;" .. require "phub.app.sql.claims".TABLES .. [[create user app;
      grant pg_read_all_data, pg_write_all_data to app; grant create on database postgres to app;
      alter user app set client_min_messages = error; create table orders (n int); create sequence attempts]])
  end)
  teardown(site.close)

  before_each(function() relay = new_relay(site.postgres) end)
  after_each(function()
    set_standby ""
    relay.stop()
    site.stop_poolers()
    connect()
    sql("select pg_terminate_backend(pid, 9000)" .. OURS .. "; truncate orders; alter user app connection limit -1")
  end)

  for _, is_pooled in ipairs { false, true } do
    local route = is_pooled and " behind PgBouncer" or ""
    local function port() return is_pooled and site.pooler "default_pool_size = 20" or site.postgres.port end

    it("keeps the places of commits that wait for a standby, also after their sockets have closed" .. route, function()
      relay.stop()
      relay = new_relay { host = "127.0.0.1", port = port() }
      connect(relay.port, { size = 2, timeout = 2000 })
      set_standby "away"
      local await_first, name = begin(INSERT)
      await_sql("select count(*) = 1" .. COMMITTING)
      local await_rest = begin_many(4, INSERT)
      site.await_why(name, "COMMIT waits")
      assert.equal("2", sql("select count(*)" .. OURS))
      local problem = eventually(full_pool, site.MS)
      assert.matches("2 open, %d queued", problem.text)
      assert.is_true(problem.allows_stop)
      relay.cut()
      site.await_why(name, "stayed busy")
      assert.equal("2|0", sql("select count(*), (select count(*) from orders)" .. COMMITTING))
      set_standby ""
      assert(await_first())
      await_rest()
      assert.equal("5", sql "select count(*) from orders")
      eventually(function() return not full_pool() end, site.MS)
    end)

    it("counts such commits again after the server was unreachable" .. route, function()
      relay.stop()
      relay = new_relay { host = "127.0.0.1", port = port() }
      connect(relay.port, { size = 2 })
      set_standby "away"
      local await = begin_many(2, INSERT)
      await_sql("select count(*) = 2" .. COMMITTING)
      relay.refuse = true
      relay.cut()
      assert.equal("noconnection", select(2, call(INSERT)).code)
      relay.refuse = nil
      eventually(full_pool, site.MS)
      assert.equal("2", sql("select count(*)" .. OURS .. " and wait_event in ('SyncRep', 'transactionid')"))
      set_standby ""
      await()
      assert.equal("2", sql "select count(*) from orders")
    end)

    it("ends the statements of killed readers" .. route, function()
      connect(port(), { size = 2, timeout = 10 * site.MS })
      for round = 1, 3 do
        site.eval(([[PIDS = {} for i = 1, 4 do
          PIDS[i] = process.spawn(function() db:read "select pg_sleep(6000), %d" end) end]]):format(round))
        await_sql(("select count(*) = 2 and bool_and(query ~ ', %d$') %s and state = 'active'"):format(round, OURS))
        site.eval 'for _, pid in ipairs(PIDS) do process.kill(pid, "kill") end'
      end
      assert.equal(1, (call(READ)))
    end)

    it("ends the wait for a table's lock under repeatable read when its caller is killed" .. route, function()
      connect(port(), { size = 1, timeout = 10 * site.MS })
      do
        local _ <close> = site.postgres:hold "lock orders"
        local _, name = begin(site.once({ "lock orders", "insert into orders values (1)" }, "repeatable read"))
        local waiting = OURS .. " and wait_event_type = 'Lock'"
        await_sql("select count(*) = 1" .. waiting .. " and query_start < now() - interval '0.3 s'")
        local pid = sql("select pid" .. waiting)
        site.eval(('process.kill(phub.get_pid("actors", "script:%s"), "kill")'):format(name))
        await_sql(("select count(*) = 1 and min(pid) <> %s %s"):format(pid, waiting))
      end
      await_sql "select count(*) = 1 from orders"
    end)
  end

  it("tells a slow deferred check from a wait for a standby", function()
    sql [[create table audited (); create function audit() returns trigger language plpgsql
      as $$ begin perform from orders; return null; end $$;
      create constraint trigger audit after insert on audited initially deferred for each row execute function audit()]]
    connect()
    local await, name
    do
      local _ <close> = site.postgres:hold "lock orders"
      await, name = begin(site.once { "insert into audited default values" })
      site.await_why(name, "waits for a deferred check or the disk")
    end
    assert(await())
  end)

  it("lets its node stop while it is full", function()
    connect(nil, { size = 1, timeout = 2000 })
    set_standby "away"
    local _, name = begin(INSERT)
    await_sql("select count(*) = 1" .. COMMITTING)
    site.await_why(select(2, begin(INSERT)), "stayed busy")
    site.await_why(name, "COMMIT waits")
    site.node:stop()
    set_standby ""
    site.cluster.options.setup = { "spec.app.sql.scripted", "connect", { site.url() } }
    site.node:start()
    await_sql "select count(*) = 2 from orders"
  end)

  it("does not acknowledge a commit whose wait for the standby was cancelled", function()
    connect()
    set_standby "away"
    local await, name = begin(INSERT)
    await_sql("select pg_cancel_backend(pid)" .. COMMITTING)
    site.await_why(name, "has not reached the synchronous standby")
    set_standby ""
    assert(await())
    assert.equal("1", sql "select count(*) from orders")
  end)

  it("waits for the standby although a deferred trigger turns that off", function()
    sql [[create table hasty (mode text); create function hurry() returns trigger language plpgsql
      as $$ begin perform set_config('synchronous_commit', new.mode, true); return null; end $$;
      create constraint trigger hurry after insert on hasty initially deferred for each row execute function hurry()]]
    connect()
    set_standby "away"
    local off = begin(site.once { "insert into hasty values ('off')" })
    local only_local = begin(site.once { "insert into hasty values ('local')" })
    await_sql("select count(*) = 2" .. COMMITTING)
    assert.equal("", sql "table hasty")
    set_standby ""
    assert(off() and only_local())
  end)

  it("queues for the connections that the server grants", function()
    sql "alter user app connection limit 2"
    connect()
    begin_many(12, 'assert(db:read "select pg_sleep(0.1)") ' .. INSERT)()
    assert.equal("12", sql "select count(*) from orders")
  end)

  it("replaces the connections that a firewall has forgotten, and ends their backends", function()
    connect(relay.port, { size = 3 })
    local await
    do
      local _ <close> = site.postgres:hold "lock orders"
      await = begin_many(3, 'return db:read "table orders"')
      await_sql("select count(*) = 3" .. OURS .. " and wait_event_type = 'Lock'")
    end
    await()
    local pids = sql("select array_agg(pid)" .. OURS)
    relay.forget()
    assert.equal(1, (call("process.sleep(1100) " .. READ)))
    await_sql(("select count(*) = 0 %s and pid = any('%s')"):format(OURS, pids))
  end)

  it("does not count the test of a forgotten connection towards a read's timeout", function()
    connect(relay.port, { size = 1, timeout = 1200 * require "spec.support.slower" })
    eventually(function() return call 'return db:read "select"' end, site.MS)
    relay.forget()
    assert.equal(1, (call("process.sleep(1100) " .. READ)))
  end)

  it("ends a forgotten backend although its sessions begin in another role", function()
    sql "create role clerk role app"
    connect(site.url(relay.port) .. "?options=-crole%3Dclerk", { size = 1 })
    local pid = call 'return db:read "select pg_backend_pid() pid"[1].pid'
    relay.forget()
    assert.equal(1, (call("process.sleep(1100) " .. READ)))
    await_sql(("select count(*) = 0 %s and pid = %d"):format(OURS, pid))
  end)

  it("finds the outcome of a COMMIT whose answer is lost without a sign", function()
    connect(relay.port, { timeout = 2000 })
    set_standby "away"
    local await = begin(INSERT)
    await_sql("select count(*) = 1" .. COMMITTING)
    relay.forget()
    set_standby ""
    assert(await())
    assert.equal("1", sql "select count(*) from orders")
  end)

  it("fails a transaction that is always cut off", function()
    connect()
    local _, err = call(site.once { "insert into orders values (nextval('attempts'))",
      "select pg_terminate_backend(pg_backend_pid())" })
    assert.matches("^noconnection: .*cut off 3 times.*administrator command", tostring(err))
    assert.equal("3|0", sql "select last_value, (select count(*) from orders) from attempts")
  end)

  it("reports success if the last attempt that was cut off has committed", function()
    sql "alter sequence attempts restart"
    connect()
    set_standby "away"
    local await = begin(site.once { "insert into orders values (1)",
      "select case when nextval('attempts') < 3 then pg_terminate_backend(pg_backend_pid()) end" })
    await_sql("select pg_terminate_backend(pid)" .. COMMITTING)
    set_standby ""
    assert(await())
    assert.equal("1", sql "select count(*) from orders")
  end)

  it("reads from the second host if the first one is silent", function()
    local silent = uv.new_tcp()
    finally(function() silent:close() end)
    assert(silent:bind("127.0.0.1", 0))
    assert(silent:listen(16, function() end))
    local url = site.url():gsub("@", ("@127.0.0.1:%d,"):format(silent:getsockname().port))
    connect(url .. "?connect_timeout=4", { timeout = 2500 })
    assert.equal(1, (call(READ)))
    connect(url, { timeout = 2500 })
    assert.equal(1, (call(READ)))
  end)

  it("gives several hosts more time if all are slow", function()
    relay.delay = 2500
    connect((site.url(relay.port):gsub("@", ("@127.0.0.1:%d,"):format(relay.port))))
    assert(call(INSERT))
  end)

  it("accepts a standby behind PgBouncer once that is promoted, as a storage does", function()
    local other, standby = site.postgres:standby(), site.postgres:standby()
    finally(function()
      other:stop()
      standby:stop()
    end)
    local url = site.url(site.pooler(nil, nil, standby)):gsub("@", "@127.0.0.1:" .. site.pooler(nil, nil, other) .. ",")
    connect(url .. "?target_session_attrs=any")
    assert.equal(1, (call(READ)))
    connect(url)
    assert.matches("^noconnection: .*read%-only", tostring(select(2, call(INSERT))))
    standby:sql "select pg_promote()"
    assert(call(INSERT))
    connect(url .. "?target_session_attrs=primary")
    assert(call(INSERT))
    assert.equal("2", standby:sql "select count(*) from orders")
    local storage <close> = assert(require "phub.core".database_connect(url))
    storage:attach "h"
    assert.equal("1", standby:sql "select count(*) from phub.hub")
  end)
end)
