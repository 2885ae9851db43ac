-- Hubs with a real PostgreSQL: set-up, errors, passwords, poolers, sleepers that are only rows, and the import.
-- PHUB_SPEC_SLEEPERS=1000000: with so many sleepers.
-- timeout: 400
-- measures: the memory of a node
local uv = require "luv"
local http = require "socket.http"
local json = require "dkjson"
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local tally = require "spec.support.tally"

local SLEEPERS = tonumber(os.getenv "PHUB_SPEC_SLEEPERS") or 30000
local PASSWORD = "hunter2horse"
local SAMPLE = "spec/samples/storage-postgres-%d/phub.sql"
local NO_SANITIZER = { LD_PRELOAD = false } -- PostgreSQL's programs hang under a preloaded sanitizer

local START = [[
  local config = ...
  config.hub_id = "h"
  local started, err = phub.start_link(config)
  hub = started
  if not started then return err.code, tostring(err) end
  return "ok" ]]

local ADD = [[
  local id, sleep_after = ...
  local spec = { id = id, start = { "spec.support.counter", "start" }, durable = true, sleep_after = sleep_after }
  return assert(phub.call("h", spec, "add", 60000)) ]]

local IDS = [[
  local ids = {}
  for id in pairs(phub.process_list "h") do ids[#ids + 1] = id end
  table.sort(ids)
  return table.concat(ids, " ") ]]

local server, c
local databases = 0

local function new_database()
  databases = databases + 1
  return server:create("d" .. databases), "d" .. databases
end

local function boot(storage, options)
  local node = c:add(options)
  assert.same({ "ok" }, { node:eval(START, { storage = storage }) })
  return node
end

local function command(code, ...)
  local node = c:live()[1]
  local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node and node.address }
  local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
  p:close_stdin()
  assert.equal(code, p:wait().code, p.out .. p.errors)
  return p.out .. p.errors
end

local function await_ids(node, ids) eventually(function() return node:eval(IDS) == ids, node:eval(IDS) end) end

describe("PostgreSQL as a storage", function()
  setup(function()
    server = servers.postgres { logins = "host all guarded samenet scram-sha-256" }
    server:sql(("create user guarded password '%s'; create user tenant"):format(PASSWORD))
  end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)
  before_each(function() c = cluster.start(0, { hub = false }) end)
  after_each(function()
    c:leave()
    folders.remove()
  end)

  it("follows edits of child_specs, and keeps the state of a removed child", function()
    local url = new_database()
    local add, node = [[ return assert(phub.call("h", ..., "add", 60000)) ]], nil
    local function deploy(arguments, ids)
      local specs = {}
      for id, argument in pairs(arguments) do
        table.insert(specs, { id = id, start = { "spec.support.counter", "start", { { argument } } }, durable = true })
      end
      if node then node:stop() end
      node = c:add()
      assert.equal("ok", node:eval(START, { storage = url, child_specs = specs }))
      await_ids(node, ids)
    end
    deploy({ a = "old", b = "old", c = "old" }, "a b c")
    for _, id in ipairs { "a", "b", "c" } do assert.equal(1, node:eval(add, id)) end
    deploy({ a = "new" }, "a")
    assert.equal(2, node:eval(add, "a"))
    assert.same({ { "new" } }, node:eval [[ return phub.child_lookup("h", "a").start[3] ]])
    assert.equal("no_child", node:eval [[ return select(2, phub.call("h", "b", "add")).code ]])
    assert.equal(2, node:eval(ADD, "c"))
    deploy({ a = "old", b = "old" }, "a b c")
    assert.same({ 3, 2, 3 }, { node:eval(add, "a"), node:eval(add, "b"), node:eval(add, "c") })
  end)

  it("is set up by nodes that start at once, through PgBouncer, for a user who owns only the schema", function()
    local _, name = new_database()
    server:sql("create schema phub authorization tenant; revoke all on pg_stat_activity from public", name)
    local pooler = servers.pgbouncer(server, "tenant")
    finally(function() pooler:stop() end)
    local config, starts = { storage = ("postgres://tenant@127.0.0.1:%d/%s"):format(pooler.port, name) }, {}
    for _ = 1, 4 do c:add() end
    for i, node in ipairs(c) do starts[i] = node:send(START, config) end
    for _, await in ipairs(starts) do assert.same({ "ok" }, { await() }) end
    tally.hubs(c)
    local id = "'); drop schema phub cascade; --\0\255"
    for i, node in ipairs(c) do assert.equal(i, node:eval(ADD, id)) end
    c:leave()
    assert.equal("0|1", server:sql("select (select count(*) from phub.session), count(*) from phub.child", name))
    assert.equal(5, boot(config.storage):eval(ADD, id))
  end)

  it("takes libpq's keywords, environment variables and TLS", function()
    local _, name = new_database()
    for from, to in pairs { ["127.0.0.1.pem"] = "server.crt", ["127.0.0.1.key"] = "server.key" } do
      server:put(to, folders.read(certificates.dir() .. "/" .. from))
    end
    server:sql(("alter database %s owner to guarded; alter system set ssl = on; select pg_reload_conf()"):format(name))
    eventually(function() return server:sql "show ssl" == "on" end)
    local env = { PGHOST = server.host, PGPORT = tostring(server.port), PGUSER = "guarded", PGPASSWORD = PASSWORD }
    local target = ("dbname=%s sslmode=verify-full sslrootcert=%s/ca.pem"):format(name, certificates.dir())
    assert.equal(1, boot({ postgresql = target }, { env = env }):eval(ADD, "c"))
    assert.equal("t", server:sql [[
      select ssl from pg_stat_ssl join pg_stat_activity using (pid) where usename = 'guarded' ]])
  end)

  it("lets a service file override phub's defaults", function()
    local file = folders.new() .. "/services"
    folders.write(file, ("[s]\n%s\ntarget_session_attrs=standby\n[t]\n%s\nconnect_timeout=never\n"):format(
      server.database:gsub(" ", "\n"), (server.database:gsub(" ", "\n"))))
    local node = c:add { env = { PGSERVICEFILE = file, PGSERVICE = "t" } }
    assert.matches("standby", (select(2, node:eval(START, { storage = { postgresql = "service=s" } }))))
    assert.matches("never", (select(2, node:eval(START, { storage = { postgresql = "" } }))))
  end)

  it("commits synchronously, even if the server's default is not to", function()
    local url, name = new_database()
    server:sql(("alter database %s set synchronous_commit = off"):format(name))
    local node = boot(url)
    server:sql([[
      create table public.seen (setting text);
      create function note() returns trigger language plpgsql as
        $$ begin insert into public.seen values (current_setting('synchronous_commit')); return null; end $$;
      create constraint trigger at_commit after update on phub.child initially deferred
        for each row execute function note() ]], name)
    node:eval(ADD, "c")
    assert.equal("on", server:sql("select distinct setting from seen", name))
  end)

  it("refuses a wrong URL, a login, missing rights and a newer schema, and shows no password", function()
    local url, name = new_database()
    local node, at = boot(url), ("127.0.0.1:%d/%s"):format(server.port, name)
    node:eval(ADD, "c")
    node:eval "assert(phub.stop 'h')"
    local function refused(code, text, storage)
      local got, message = node:eval(START, { storage = storage })
      assert.equal(code, got, message)
      assert.matches(text, message)
      assert.not_matches("hunter", message)
      assert.not_matches("horse", message)
    end
    refused("invalid_config", "connection string", "postgresql://guarded:hunter%zzhorse@" .. at)
    refused("invalid_config", "connection string", { postgresql = "password=hunter horse host=127.0.0.1" })
    refused("invalid_config", "storage.postgresql", { path = "postgresql://guarded:hunter@" .. at })
    refused("invalid_config", "storage.postgresql", "host=127.0.0.1 password=hunter")
    refused("invalid_config", "storage.postgresql", "jdbc:postgresql://guarded:hunter@" .. at)
    refused("storage_failed", "read committed", url .. "?options=-cdefault_transaction_isolation%3Dserializable")
    refused("storage_failed", "session is read%-only", url .. "?options=-cdefault_transaction_read_only%3Don")
    refused("invalid_config", "storage.sync", { postgresql = url, sync = "interval" })
    refused("invalid_config", "storage.postgresql", "postgresql:/guarded:hunter@" .. at)
    refused("storage_failed", "invalid integer.*percent%-encoding", "postgresql://127.0.0.1:hunter/horse@" .. at)
    refused("storage_failed", "refused", ("postgresql://guarded:hunter@127.0.0.1:%d/x"):format(free_ports(1)[1]))
    refused("storage_failed", "does not exist", url .. "x")
    refused("storage_failed", "password authentication failed", "postgresql://guarded:hunter@" .. at)
    refused("storage_failed", "permission denied", ("postgresql://guarded:%s@%s"):format(PASSWORD, at))
    refused("storage_failed", "permission denied", (server.url:gsub("phub@", "tenant@")))
    server:sql("update phub.format set version = 6", name)
    refused("storage_version", "format 6", url)
    server:sql("update phub.format set version = 3", name)
    assert.equal("ok", node:eval(START, { storage = url }))
    assert.equal(2, node:eval(ADD, "c"))
  end)

  it("lets other processes run while it connects", function()
    local listener = assert(require "socket".bind("127.0.0.1", 0)) -- never answers
    finally(function() listener:close() end)
    local url = ("postgresql://127.0.0.1:%d/x?connect_timeout=600"):format(select(2, listener:getsockname()))
    local node = c:add()
    node:eval([[ local config = { hub_id = "h", storage = ... }
      phub.process.spawn(function() failure = select(2, phub.start_link(config)) end) ]], url)
    local connection = assert(listener:accept())
    assert.is_nil(node:eval "return failure")
    listener:close()
    connection:close()
    eventually(function() return node:eval "return failure and failure.code" == "storage_failed" end)
  end)

  it("leaves no statement waiting for a lock when it repeats a request", function()
    local url, name = new_database()
    local node = boot(url)
    node:eval(ADD, "c")
    local added
    do
      local _ <close> = server:hold("lock phub.session", name)
      added = node:send(ADD, "c")
      node.process:expect_error("lock timeout", 60000)
    end
    assert.equal(2, added(60000))
    assert.equal("1", server:sql("select count(*) from phub.session", name))
  end)

  it("shows a crash of the server without the password, and then goes on", function()
    local _, name = new_database()
    server:sql(("alter database %s owner to guarded"):format(name))
    local port = free_ports(1)[1]
    local url = ("postgresql://guarded:%s@127.0.0.1:%d/%s"):format(PASSWORD, server.port, name)
    local node = boot(url, { node = ('{ status = "127.0.0.1:%d" }'):format(port), env = { DATABASE_URL = url } })
    node:eval(ADD, "c")
    local pid = node:eval "return tostring(phub.get_pid('h', 'c'))"
    server:crash()
    local added = node:send(ADD, "c")
    node.process:expect_error "a request to its database has failed"
    local shown = command(1, "status") .. assert(http.request(("http://127.0.0.1:%d/state"):format(port)))
    assert.matches("storage_failed", shown)
    assert.matches("the database cannot be reached", command(1, "stop", "sleeper"))
    assert.matches("cannot tell", command(3, "why", "sleeper"))
    server:start()
    assert.equal(2, added(60000))
    assert.equal(pid, node:eval "return tostring(phub.get_pid('h', 'c'))")
    assert.not_matches(PASSWORD, shown .. node.process.errors)
    assert.equal(url, node:eval [[ return require "phub.internal.secrets".variables().DATABASE_URL ]])
  end)

  it("reports a full disk, and loses nothing", function()
    local problem = network.missing() -- a mount namespace needs the same rights
    if problem then return pending(problem) end
    local mount = folders.new()
    local script = 'mount -t tmpfs -o size=2m,uid=nobody,mode=700 tmpfs "$0" && exec "$@"'
    local small = servers.postgres { within = { "unshare", "--mount", "sh", "-c", script, mount } }
    finally(function() small:stop() end)
    small:sql(("create tablespace small location '%s'; alter user phub set default_tablespace = small"):format(mount))
    local node, filler = boot(small.url), ("/proc/%d/root%s/filler"):format(small.process.pid, mount)
    node:eval(ADD, "c")
    local fd = assert(uv.fs_open(filler, "w", tonumber("600", 8)))
    while uv.fs_write(fd, ("x"):rep(4096)) do end
    uv.fs_close(fd)
    assert.equal("storage_full", node:eval [[
      local noise = {}
      for i = 1, 10000 do noise[i] = math.random(0) end
      local spec = { id = "large", start = { "spec.support.counter", "start", { { noise = noise } } } }
      return phub.start_child("h", spec, { awaitable = true, timeout = 1000 }):await().errors[1].reason ]])
    assert.matches("storage_full", command(1, "status"))
    assert(os.remove(filler))
    assert.equal(2, node:eval(ADD, "c"))
    assert.equal("c", node:eval(IDS))
    c:leave()
  end)

  it("lets the command explain, read, replace and stop sleepers", function()
    local node = boot((new_database()))
    for i = 1, 3 do node:eval(ADD, "s" .. i, 1000) end
    await_ids(node, "")
    assert.equal("hub h: s1 is asleep in the database until its next message\n", command(0, "why", "s1"))
    assert.matches("is not meant to run", command(1, "why", "s4"))
    local line = command(0, "state", "get", "s1")
    assert.equal(1, json.decode(line).state.n)
    assert.equal(3, select(2, command(0, "state", "export"):gsub('"n":1', "")))
    assert.equal("", node:eval(IDS))
    command(0, "state", "set", "s1", (line:gsub('"n":1', '"n":10')))
    assert.matches("11", command(0, "call", "s1", "add"))
    assert.matches("2", command(0, "call", "s2", "add"))
    assert.matches("its saved state is deleted", command(0, "stop", "s3", "--yes"))
    assert.matches("no such child", command(1, "state", "get", "s3"))
  end)

  it(("starts with %d sleepers without reading their rows, in the memory of an empty hub"):format(SLEEPERS), function()
    local url, name = new_database()
    local function rows_read()
      eventually(function()
        return server:sql(("select count(*) from pg_stat_activity where datname = '%s'"):format(name)) == "0"
      end)
      return tonumber(server:sql([[
        select seq_tup_read + (select sum(idx_tup_read) from pg_stat_user_indexes i where i.relid = t.relid)
        from pg_stat_user_tables t where relname = 'child' ]], name))
    end
    -- After the hub has polled for due rows, and has woken one sleeper.
    local function memory()
      local node = boot(url)
      eventually(function() return node:eval [[ return require "phub.core".hubs_at_rest() ~= nil ]] end)
      node:eval(ADD, "s", 1000)
      local kb = tonumber(folders.read(("/proc/%d/status"):format(node.process.pid)):match "VmRSS:%s*(%d+)")
      await_ids(node, "")
      node:stop()
      return kb
    end
    local empty = memory()
    server:sql(([[
      insert into phub.child (hub, id, due, spec, state)
      select hub, ('s' || i)::bytea, case when i %% 2 = 0 then 4e12::bigint + i end, spec, state
      from phub.child, generate_series(1, %d) i ]]):format(SLEEPERS), name)
    local before = rows_read()
    local full = memory()
    local read = rows_read() - before
    print(("# %d KB without sleepers, %d KB with them; %d rows read"):format(empty, full, read))
    assert.is_true(full <= empty * 1.1, full)
    assert.is_true(read < 100, read)
    assert.equal(2, boot(url):eval(ADD, "s" .. SLEEPERS, 1000))
  end)

  it("is backed up, restored, counted and deleted as the manual says", function()
    local url, name = new_database()
    local manual, folder = folders.read "doc/operations/postgresql.md", folders.new()
    local function shell(tool, target)
      local line = manual:match("\n    (" .. tool .. " [^\n]*) shop\n")
      line = ("%s%s %s"):format(server.bin, line, target or url)
      local result, _, errors = os_process.sh(line, nil, { cwd = folder, env = NO_SANITIZER })
      assert.equal(0, result.code, errors)
    end
    local function statement(start) return server:sql((manual:match(start .. "[^;]*;"):gsub("orders", "h")), name) end
    local node = boot(url)
    node:eval(ADD, "awake")
    node:eval(ADD, "asleep", 1000)
    await_ids(node, "awake")
    assert.equal("h|1", statement "SELECT encode")
    assert.equal("asleep|1\nawake|1", statement "SELECT id, state")
    shell "pg_dump"
    assert.equal(2, node:eval(ADD, "awake"))
    local copy = new_database()
    shell("psql", copy)
    local stranger = boot(copy)
    stranger.process:expect_error "uses another database"
    stranger:stop()
    node:stop()
    shell "psql"
    node = boot(url)
    assert.same({ 2, 2 }, { node:eval(ADD, "awake"), node:eval(ADD, "asleep", 1000) })
    node:stop()
    statement "WITH h AS"
    assert.equal("0", server:sql("select (select count(*) from phub.hub) + count(*) from phub.child", name))
  end)

  local function check_sample(url, counter, keeper, more_ids)
    local node = c:add()
    local static = { id = "stopped", start = { "spec.support.counter", "start" }, durable = true }
    assert.equal("ok", node:eval(START, { storage = url, child_specs = { static } }))
    assert.equal(counter, node:eval [[ return hub:call("counter", "add") ]])
    assert.equal(keeper, node:eval [[ return hub:call("keeper", "add") ]])
    assert.is_number(node:eval [[ return hub:call("alarm", { "later" }) ]])
    await_ids(node, "alarm counter keeper plain static" .. (more_ids or ""))
    local metadata = node:eval [[ return (select(3, hub:child_lookup("plain", { with_metadata = true }))) ]]
    assert.same({ tag = "sample" }, metadata)
  end

  local function refusal_of(url)
    local _, message = c:add():eval_within(60000, START, { storage = url })
    c:leave()
    return message
  end

  it("of format 1 opens, whole, and is converted once no dump is running", function()
    local url, name = new_database()
    server:sql(folders.read(SAMPLE:format(1)) .. "create publication everything for all tables", name)
    do
      local _ <close> = server:hold("select count(*) from phub.record", name)
      assert.matches("while no dump is running", refusal_of(url))
      assert.equal("1", server:sql("select * from phub.format", name))
    end
    check_sample(url, 5, 4)
    eventually(function() return server:sql("select * from phub.format", name) == "3" end)
    assert.equal("0", server:sql("select count(*) from pg_attribute where attgenerated <> ''", name))
  end)

  it("of format 2 takes format 3 once no node of 0.3.0 runs, and then opens no session for one", function()
    local url, name = new_database()
    local function open_as_0_3(id)
      return pcall(server.sql, server, ([[
        select phub.write_2(id, %d, 0, 'old', 1, '{}', '{}', '{}', '{}', '{}', '{}') from phub.hub where name = 'actors'
      ]]):format(id), name)
    end
    server:sql(folders.read(SAMPLE:format(2)), name)
    do
      local _ <close> = server:repeat_until_closed("update phub.batch set number = number + 1", name)
      assert.matches("nodes of release 0.3.0 use it", refusal_of(url))
      assert.matches("nodes of release 0.3.0 use it", command(1, "import", folders.copy "spec/samples/storage-3", url))
      assert.equal("2", server:sql("select * from phub.format", name))
    end
    assert.is_true((open_as_0_3(1)))

    local node = boot(url)
    node:eval(ADD, "c")
    assert.equal("3", server:sql("select * from phub.format", name))
    assert.matches("has format 3, which this release of phub cannot read", (select(2, open_as_0_3(2))))
    assert.equal("1", server:sql("select count(*) from phub.session", name))
    assert.equal(2, node:eval(ADD, "c"))
  end)

  for format = 1, 2 do
    it(("imports a folder of format %d once, and leaves it unchanged"):format(format), function()
      local url, folder = new_database(), folders.copy("spec/samples/storage-" .. format)
      assert.matches("^hub h is imported: 5 children, %d saved states", command(0, "import", folder, url))
      assert.matches("has a hub of this id already", command(1, "import", folder, url))
      assert.equal(folders.read(("spec/samples/storage-%d/hub.db"):format(format)), folders.read(folder .. "/hub.db"))
      assert.same({ "hub.db" }, folders.names(folder))
      check_sample(url, 3 + format, 2 + format)
    end)
  end

  it("imports five nodes with a quorum from their folders, after some have left and the others crashed", function()
    local url, disks = new_database(), {}
    for i = 1, 5 do
      disks[i] = folders.new()
      c:add { hub = false }
      c[i]:eval("assert(require 'spec.support.operated'.serve(...))", { storage = disks[i], quorum = 3 })
    end
    tally.hubs(c)
    for i = 1, 20 do c[5]:eval_within(60000, ADD, "c" .. i) end
    c[1]:stop()
    for i = 1, 20 do assert.equal(2, c[5]:eval_within(60000, ADD, "c" .. i)) end
    assert.equal("ok", c[5]:eval [[ return phub.stop_child("h", "c20", { awaitable = true }):await().status ]])
    for _, node in ipairs(c:live()) do node:pause() end
    for _, node in ipairs(c:live()) do node:kill() end
    assert.matches("give the folders of all nodes", command(1, "import", disks[1], disks[2], url))
    table.insert(disks, url)
    assert.matches("19 children, 19 saved states", command(0, "import", table.unpack(disks)))
    local node = boot(url)
    for i = 1, 19 do assert.equal(3, node:eval(ADD, "c" .. i)) end
  end)

  it("imports a cluster from the node that was stopped last, and from no other", function()
    local url, disks = new_database(), { folders.new(), folders.new(), folders.new() }
    for _, disk in ipairs(disks) do boot(disk) end
    tally.hubs(c)
    for i = 1, 20 do c[i % 3 + 1]:eval(ADD, "c" .. i, i > 10 and 1000 or nil) end
    assert.matches("running hub", command(1, "import", disks[1], url))
    eventually(function() return command(0, "status"):find "%(asleep%) +10" end)
    c:leave()
    assert.matches("was still a member", command(1, "import", disks[3], url))
    assert.matches("no hub.db", command(1, "import", folders.new(), url))
    assert.matches("20 children, 20 saved states", command(0, "import", disks[1], url))
    local node = boot(url)
    await_ids(node, "c1 c10 c2 c3 c4 c5 c6 c7 c8 c9")
    for i = 1, 20 do assert.equal(2, node:eval(ADD, "c" .. i)) end
  end)
end)
