-- slow: each fault waits for a failover, and a paused node for the end of its transactions
-- timeout: 900
-- Three real nodes insert orders into a table without a unique key. A lock holds them at one point until the fault.
local uv = require "luv"
local certificates = require "spec.support.certificates"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local new_relay = require "spec.support.database_relay"
local os_process = require "spec.support.os_process"
local process = require "phub.process"
local scripted = require "spec.app.sql.scripted"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local MS, ORDERS = 90000, 6

-- Like a COMMIT, the gate does not notice that its client is gone.
local SCHEMA = [[create table orders (name text);
  create function gate() returns trigger language plpgsql set client_connection_check_interval = 0
    as 'begin perform pg_advisory_xact_lock_shared(1); return null; end';
  create constraint trigger gate after insert on orders initially deferred for each row execute function gate()]]

-- A fickle order fails in its replay, so its first attempt must not commit afterwards.
local ORDER = [[return db:once(function(tx)
  tx:query("insert into orders values ($1)", actor.name())
  if actor.name():find "fickle" and VICTIM ~= phub.node.self() then return nil, "sold_out" end
end)]]

local POINTS = {
  { "before the claim", "lock phub_sql.once" }, { "before COMMIT", "lock orders" },
  { "in COMMIT", "select pg_advisory_xact_lock(1)" }, { "after COMMIT", "select pg_advisory_xact_lock(1)" },
}

for _, route in ipairs { "directly", "through PgBouncer" } do
  describe("an order that is written " .. route, function()
    local postgres, bouncer, relay, cluster
    local round = 0

    local function await_sql(text, ...)
      text = text:format(...)
      eventually(function() return postgres:sql(text) == "t" end, MS)
    end

    -- The relay runs only between the calls.
    local function call(text, name, key)
      local options = { key = key, timeout = 200 }
      return eventually(function() return cluster[1]:run(scripted.call, text, name, options) end, MS)
    end

    -- Names of actors that run on node 2.
    local function choose_names()
      local names = {}
      eventually(function()
        round = round + 1
        local name = (#names % 2 == 0 and "fickle" or "steady") .. round
        local holder = call("self.n = 1 return phub.node.self()", name)[1]
        if holder == cluster[2].name then table.insert(names, name) end
        return #names == ORDERS
      end, MS)
      return names
    end

    setup(function()
      postgres = servers.postgres()
      postgres:sql(SCHEMA .. "; create schema phub_sql;" .. require "phub.app.sql.claims".TABLES)
      bouncer = route ~= "directly" and
        servers.pgbouncer(postgres, "phub", "default_pool_size = 30\nserver_login_retry = 1")
      relay = new_relay { host = postgres.host, port = (bouncer or postgres).port }
      local url = ("postgresql://phub@127.0.0.1:%d/postgres"):format(relay.port)
      cluster = testing.cluster { real = true, actors = "spec/app/sql/app.lua", node = { heartbeat_timeout = 3000 },
        setup = function()
          _G.VICTIM = "n2@127.0.0.1"
          scripted.connect(url, { timeout = MS })
        end }
    end)

    teardown(function()
      cluster:close()
      relay.stop()
      if bouncer then bouncer:stop() end
      postgres:stop()
      os_process.finish()
    end)

    local function check(point, lock, strike, repair)
      local names = choose_names()
      postgres:sql "truncate orders"
      do
        local _ <close> = postgres:hold(lock)
        cluster[1]:run(function()
          for _, name in ipairs(names) do process.spawn(scripted.call, ORDER, name, { key = name, timeout = MS }) end
        end)
        await_sql("select count(*) >= %d from pg_stat_activity where wait_event_type = 'Lock' and query !~ '^delete'",
          ORDERS)
        if point == "after COMMIT" then cluster[2]:pause() else strike() end
      end
      if point == "after COMMIT" then
        await_sql("select count(*) = %d from orders", ORDERS)
        strike(true)
      end
      local placed = {}
      for _, name in ipairs(names) do
        local results = call(ORDER, name, name)
        if results[1] then table.insert(placed, name) else assert.equal("sold_out", results[2]) end
      end
      if repair then repair() end
      eventually(function()
        return cluster[2]:run(scripted.eval, 'return #require "phub.app.once".running() == 0')
      end, MS)
      cluster:settle()
      table.sort(placed)
      assert.equal(table.concat(placed, "\n"), postgres:sql "select name from orders order by 1")
    end

    for _, case in ipairs(POINTS) do
      local point, lock = table.unpack(case)

      it("has one row, or none if it has failed, after kill -9 " .. point, function()
        check(point, lock, function() cluster[2]:kill() end, function() cluster[2]:start() end)
      end)

      it("has one row, or none if it has failed, after a pause " .. point, function()
        check(point, lock, function(is_paused) return is_paused or cluster[2]:pause() end,
          function() cluster[2]:resume() end)
      end)

      if point ~= "after COMMIT" then
        it("has one row after a lost connection " .. point, function() check(point, lock, relay.cut) end)

        it("has one row after a crash of the database " .. point, function()
          check(point, lock, function()
            postgres:crash()
            postgres:start()
          end)
        end)
      end
    end
  end)
end

describe("a pool", function()
  local postgres, cluster

  local function call(text) return assert(cluster[1]:run(scripted.call, text)) end

  setup(function()
    postgres = servers.postgres()
    postgres:put("server.crt", folders.read(certificates.dir() .. "/127.0.0.1.pem"))
    postgres:put("server.key", folders.read(certificates.dir() .. "/127.0.0.1.key"))
    postgres:sql "alter system set ssl = on; select pg_reload_conf()"
    eventually(function() return postgres:sql "show ssl" == "on" end, MS)
    cluster = testing.cluster { real = true, nodes = 1, actors = "spec/app/sql/app.lua" }
  end)

  before_each(function() cluster[1]:run(scripted.connect, postgres.url .. "?sslmode=require", { timeout = MS }) end)

  teardown(function()
    cluster:close()
    postgres:stop()
    os_process.finish()
  end)

  it("receives many rows over TLS", function()
    assert.same({ 3000 }, call [[return #db:read "select repeat('x', 300) from generate_series(1, 3000)"]])
  end)

  it("gives up a server that has become silent", function()
    cluster[1]:run(scripted.connect, postgres.url, { timeout = 1000 })
    local pid = eventually(function() return call 'return db:read "select pg_backend_pid() pid"'[1] end, MS)[1].pid
    uv.kill(pid, "sigstop")
    finally(function() uv.kill(pid, "sigcont") end)
    assert.same({ true }, call "return db:once(function() end)")
    assert.matches("the database has been silent", cluster:log())
  end)

  it("fails a function that is always too slow for its transaction", function()
    local err = call "return db:once(function() phub.future.new():await(7000) end)"[2]
    assert.matches("too long between two statements", err.message)
  end)
end)
