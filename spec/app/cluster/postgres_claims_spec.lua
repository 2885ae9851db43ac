-- The request that claims an actor's row in PostgreSQL, and loads it after the commit. Each of its parts fails in turn.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local WAIT_MS = 60000

-- Defines add(name), and counts the runs of its method. The actor "awake:1" shows whether the session has lasted.
local START = [[
  local Counter = phub.actor("counter", { state = { n = 0 }, sleep_after = 1000 })
  local Awake = phub.actor("awake", { state = { n = 0 }, sleep_after = 3600000 })
  runs = 0
  function Counter:add()
    runs = runs + 1
    self.n = self.n + 1
    return self.n
  end
  function Awake:add() self.n = self.n + 1 end
  function add(name) return assert(Counter(name, { timeout = 60000 }):add()) end
  phub.actor.start { storage = ..., cluster_size = 1 }
  Awake(1):add() ]]
local ADD = "return add(...)"
local IS_LISTED = "return phub.child_lookup('actors', ...) ~= nil"
local PID = "return tostring(phub.get_pid('actors', ...))"

-- The statement runs before the first load from now on.
local BEFORE_LOAD = [[
  create sequence phub.faults;
  alter function phub.read_2 rename to real_read;
  create function phub.read_2(h bigint, me bigint, batch bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[])
  returns table (op bigint, kind bigint, x bigint, y bigint, z bigint, a bytea, b bytea) language plpgsql as $$
  begin
    if 21 = any (kinds) then
      if nextval('phub.faults') = 1 then %s; end if;
    end if;
    return query select * from phub.real_read(h, me, batch, kinds, ids, ns, ms);
  end $$ ]]

-- The statement runs at the commit of the first change of a child's row from now on.
local AT_COMMIT = [[
  create sequence phub.faults;
  create function phub.judge() returns trigger language plpgsql as $$
  begin
    if nextval('phub.faults') = 1 then %s; end if;
    return null;
  end $$;
  create constraint trigger judge after insert or update on phub.child initially deferred
    for each row when (new.id = 'counter:1') execute function phub.judge() ]]

local CUT = "perform pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"

describe("the claim of an actor in PostgreSQL", function()
  local server, pooler, c, node, awake

  local function await_sql(expected, text)
    eventually(function()
      local got = server:sql(text)
      return got == expected, got
    end, WAIT_MS)
  end

  local function set_synchronous_commit(value)
    server:sql(("alter system set synchronous_commit = '%s'; select pg_reload_conf()"):format(value))
    await_sql(value, "show synchronous_commit")
  end

  setup(function()
    server = servers.postgres { settings = { synchronous_standby_names = "away" } }
    set_synchronous_commit "local" -- only the commits that a test chooses wait
    pooler = servers.pgbouncer(server, "phub")
  end)
  teardown(function()
    pooler:stop()
    server:stop()
    os_process.finish()
  end)

  local function add() return node:eval_within(WAIT_MS, ADD, 1) end

  -- Returns the count of a sleeper, or 0 for an actor that is yet to be created.
  local function prepare(kind)
    if kind == "new actor" then return 0 end
    assert.equal(1, add())
    await_sql("0", "select owner from phub.child where id = 'counter:1'")
    return 1
  end

  for route, port_of in pairs {
    directly = function() return server.port end,
    ["through PgBouncer"] = function() return pooler.port end,
  } do
    describe(route, function()
      before_each(function()
        server:sql "drop schema if exists phub cascade"
        c = cluster.start(0, { hub = false })
        node = c:add()
        node:eval_within(WAIT_MS, START, ("postgresql://phub@127.0.0.1:%d/postgres"):format(port_of()))
        awake = node:eval(PID, "awake:1")
      end)
      after_each(function()
        local pid = node:eval(PID, "awake:1")
        c:leave()
        assert.equal(awake, pid)
      end)

      for _, kind in ipairs { "sleeper", "new actor" } do
        it(("runs no %s while its wait for the standby is cancelled"):format(kind), function()
          local count = prepare(kind)
          server:sql(AT_COMMIT:format "perform set_config('synchronous_commit', 'on', true)")
          local added = node:send(ADD, 1)
          await_sql("1", "select count(*) from pg_stat_activity where wait_event = 'SyncRep'")
          if kind == "new actor" then -- its start overlaps the commit
            eventually(function() return node:eval(IS_LISTED, "counter:1") end, WAIT_MS)
          end
          set_synchronous_commit "on"
          finally(function() set_synchronous_commit "local" end)
          for _ = 1, 3 do
            await_sql("t", "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
          end
          node.process:expect_error "was cancelled"
          assert.same({ count, "nil" }, { node:eval "return runs", node:eval(PID, "counter:1") })
          set_synchronous_commit "local"
          server:sql "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
          assert.equal(count + 1, added(WAIT_MS))
        end)

        for fault, statement in pairs { fails = "raise 'not now'", ["loses the connection"] = CUT } do
          it(("is repeated for a %s if its commit %s"):format(kind, fault), function()
            local count = prepare(kind)
            server:sql(AT_COMMIT:format(statement))
            assert.same({ count + 1, count + 1 }, { add(), node:eval "return runs" })
            assert.equal("t", server:sql "select last_value > 1 from phub.faults")
          end)
        end
      end

      for fault, statement in pairs { fails = "raise 'not now'", ["loses the connection"] = CUT } do
        it(("gives a sleeper its state if its load %s"):format(fault), function()
          prepare "sleeper"
          server:sql(BEFORE_LOAD:format(statement))
          assert.equal(2, add())
          assert.equal("t", server:sql "select last_value > 1 from phub.faults")
        end)
      end
    end)
  end

  it("has its load in the same request, except through a pooler", function()
    local core, database_session = require "phub.core", require "spec.support.database_session"
    local WRITE, TAKE, AND_LOAD = 1, -1, 1
    for port, rows in pairs { [server.port] = 2, [pooler.port] = 1 } do
      local db <close> = assert(core.database_connect(("postgresql://phub@127.0.0.1:%d/postgres"):format(port)))
      db:attach("hub" .. port)
      local take = { TAKE, "x", m = AND_LOAD, a = "spec" }
      assert.equal(rows, #database_session.exchange(db, WRITE, database_session.open(db).id, 1, { take }))
    end
  end)
end)
