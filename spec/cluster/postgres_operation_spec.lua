-- Hubs on a PostgreSQL as production runs it: bad rows, silent and slow links, standbys, replication and pg_upgrade.
-- timeout: 400
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local database_relay = require "spec.support.database_relay"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local tally = require "spec.support.tally"

local WAIT_MS = 60000

-- Defines add(id, size): counts, sets a timer, and pads the state to that size.
local START = [[
  local counter = {}
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init() return { n = 0 } end
  function counter.handle_call(state, size)
    state.n, state.padding = state.n + 1, size and ("x"):rep(size) or nil
    phub.gen_server.timer("later", 3600000 + state.n)
    return state.n
  end
  function counter.handle_info() end
  package.loaded.counter = counter
  function add(id, size)
    return assert(phub.call("h", { id = id, start = { "counter", "start" }, durable = true }, size or false, 60000))
  end
  assert(phub.start_link { hub_id = "h", storage = ... }) ]]
local ADD = "return add(...)"
local PID = "return tostring(phub.get_pid('h', ...))"
local CAUSE = [[ return select(2, require "phub.core".storage_error "h") ]]
local WHY = [[ return require "phub.inspect.why".text(require "phub.inspect.answers".why(..., "h")[1]) ]]

describe("a hub on PostgreSQL", function()
  local server, relay, c, others
  setup(function()
    server = servers.postgres { settings = { wal_level = "logical", client_min_messages = "error" } }
  end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)
  before_each(function()
    server:sql "drop schema if exists phub cascade"
    c, relay, others = cluster.start(0, { hub = false }), database_relay(server), {}
  end)
  after_each(function()
    c:leave()
    relay.stop()
    for _, other in ipairs(others) do other:stop() end
    folders.remove()
  end)

  local function boot(url)
    local node = c:add()
    node:eval_within(WAIT_MS, START, url or server.url)
    return node
  end

  local function add(node, ...) return node:eval_within(WAIT_MS, ADD, ...) end

  local function await_sql(expected, text, at)
    eventually(function()
      local got = (at or server):sql(text)
      return got == expected, got
    end, WAIT_MS)
  end

  local function await_text(pattern, node, ...)
    local args = { ... }
    eventually(function() return assert.matches(pattern, node:eval(table.unpack(args))) or true end, WAIT_MS)
  end

  local function require_standby(name)
    server:sql(("alter system set synchronous_standby_names = '%s'; select pg_reload_conf()"):format(name))
    await_sql(name, "show synchronous_standby_names")
  end

  -- Two nodes. The first has the children "bad" and "good", and connects through the relay.
  local function pair(query)
    local node = boot(("postgresql://phub@127.0.0.1:%d/postgres?sslmode=disable%s"):format(relay.port, query or ""))
    boot()
    tally.hubs(c)
    for _, id in ipairs { "bad", "good" } do
      add(node, id)
      node:eval([[ assert(phub.migrate_child("h", ..., phub.node.self())) ]], id)
    end
    return node, c[2], node:eval(PID, "good")
  end

  local function trigger(statement)
    server:sql(([[
      create function phub.judge() returns trigger language plpgsql as $$ begin %s; return new; end $$;
      create trigger judge before update on phub.child for each row when (new.id = 'bad')
        execute function phub.judge() ]]):format(statement))
    return setmetatable({}, { __close = function() server:sql "drop function phub.judge cascade" end })
  end

  for _, case in ipairs {
    { "is locked", function() return server:hold "select from phub.child where id = 'bad' for update" end },
    { "row is locked", function() return server:hold "select from phub.record where id = 'bad' for update" end },
    { "not this one", function() return trigger "raise 'not this one'" end },
    { "statement timeout", function() return trigger "perform pg_sleep(60)" end, "&options=-cstatement_timeout%3D999" },
  } do
    it(("confines a bad row to its child, and says '%s'"):format(case[1]), function()
      local node, other, pid = pair(case[3])
      local added
      do
        local _ <close> = case[2]()
        added = other:send(ADD, "bad")
        await_text(case[1], node, WHY, "bad")
        assert.equal(2, add(node, "good"))
      end
      assert.equal(2, added(WAIT_MS))
      assert.equal(pid, node:eval(PID, "good"))
    end)
  end

  it("names a row that cannot be read, and wakes the others", function()
    local node = boot()
    assert.same({ 1, 1 }, { add(node, "bad"), add(node, "good") })
    c:leave()
    server:sql [[ update phub.child set state = '\xc1' where id = 'bad' ]]
    node = boot()
    assert.equal(2, add(node, "good"))
    await_text("damaged", node, WHY, "bad")
  end)

  for what, lost in pairs { ["a whole write"] = 1000000, ["the end of a write"] = 5 } do
    it(("replaces a connection that loses %s, and ends its backend"):format(what), function()
      local node, _, pid = pair()
      relay.lose = lost
      assert.equal(2, add(node, "good"))
      assert.equal(pid, node:eval(PID, "good"))
      node.process:expect_error "gone silent"
      await_sql("2", "select count(*) from pg_stat_activity where application_name = 'phub'")
    end)
  end

  it("takes over from a dead node whose backend still has its locks", function()
    local node, other = pair()
    relay.lose = 5
    node:send(ADD, "good")
    eventually(function() return not relay.lose end)
    node:kill()
    c:settle()
    assert.equal(2, add(other, "good"))
  end)

  it("takes neither a slow link nor a slow statement for a lost database", function()
    local node, _, pid = pair()
    relay.pause = 50
    assert.equal(2, add(node, "bad", 700000))
    local _ <close> = trigger "raise warning 'harmless'; perform pg_sleep(4)"
    assert.equal(3, add(node, "bad"))
    assert.equal(pid, node:eval(PID, "good"))
    assert.equal(0, node:logged "its database")
  end)

  it("acknowledges no commit whose wait for the standby was cancelled", function()
    local node = boot()
    add(node, "c")
    require_standby "away"
    finally(function() require_standby "" end)
    await_text("synchronous standby", node, CAUSE)
    node:eval [[ phub.process.spawn(function() count = add "c" end) ]]
    for _ = 1, 5 do
      await_sql("t", "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
    end
    node.process:expect_error "was cancelled"
    assert.is_nil(node:eval "return count")
    require_standby ""
    eventually(function() return node:eval "return count" == 2 end, WAIT_MS)
  end)

  it("leaves no connections behind while it restarts without the standby", function()
    boot():stop()
    require_standby "away"
    finally(function() require_standby "" end)
    for _ = 1, 3 do
      c.count = 0 -- the same name
      local node = boot()
      node.process:expect_error("wait for a synchronous standby", WAIT_MS)
      node:kill()
    end
    await_sql("1", "select count(*) from pg_stat_activity where application_name = 'phub'")
  end)

  it("shows the current cause of an outage", function()
    server:sql "create user app; create schema phub authorization app"
    local node = boot((server.url:gsub("phub@", "app@")))
    server:sql "alter user app nologin; select pg_terminate_backend(pid) from pg_stat_activity where usename = 'app'"
    await_text("not permitted to log in", node, CAUSE)
    server:sql "alter user app login connection limit 0"
    node.process:expect_error("too many connections", WAIT_MS)
    assert.matches("too many connections", node:eval(CAUSE))
  end)

  it("reads replies that a pooler sends in large TLS records", function()
    local core, database_session = require "phub.core", require "spec.support.database_session"
    for _, name in ipairs { "pem", "key" } do
      server:put(name, folders.read(certificates.dir() .. "/127.0.0.1." .. name))
    end
    others[1] = servers.pgbouncer(server, "phub", (([[
      pkt_buf = 65536
      client_tls_sslmode = require
      client_tls_cert_file = @/data/pem
      client_tls_key_file = @/data/key]]):gsub("@", server.folder)))
    local db <close> = assert(core.database_connect(("postgresql://phub@127.0.0.1:%d/postgres"):format(others[1].port)))
    db:attach "h"
    local session, SAVE, LOAD = database_session.open(db), 6, 21
    local load = { LOAD, "x" }
    session:start "x"
    for size = 3000, 15000, 200 do
      session:write { SAVE, "x", a = ("x"):rep(size) }
      assert.equal(9, #database_session.exchange(db, 2, 0, 0, { load, load, load, load }))
    end
  end)

  it("is copied by logical replication, and continues on the copy", function()
    local copy, node = servers.postgres(), boot()
    others[1] = copy
    add(node, "c")
    local dump = ("%spg_dump -s -n phub %s"):format(server.bin, server.url)
    copy:sql((select(2, os_process.sh(dump, WAIT_MS, { env = { LD_PRELOAD = false } }))))
    server:sql "create publication everything for all tables"
    copy:sql(("create subscription s connection '%s' publication everything"):format(server.url))
    await_sql("t", "select bool_and(srsubstate in ('s', 'r')) from pg_subscription_rel", copy)
    for _ = 1, 40 do add(node, "c") end
    c:leave()
    local ROWS = "select r, s, (select count(*) from phub.session) from phub.record r, phub.states s"
    await_sql(server:sql(ROWS), ROWS, copy)
    copy:sql "drop subscription s"
    assert.equal(42, add(boot(copy.url), "c"))
  end)

  it("admits a node that has started after pg_upgrade", function()
    local own = servers.postgres()
    others[1] = own
    add(boot(own.url), "c")
    own:upgrade()
    local node = boot(own.url)
    tally.hubs(c)
    assert.equal(2, add(node, "c"))
  end)
end)
