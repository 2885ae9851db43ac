-- skip: thread valgrind (real nodes and PostgreSQL)
-- Sealed idempotency keys in real storages, backups and archives. Each stored sample has the booths `kept` and `erased`
-- of tickets.lua, which have both sold under the keys k1 to k200.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local MS, KEYS = 60000, 200
local DIRECTORY, BACKUP = "spec/samples/storage-4", "spec/app/samples/backup-2-keys/tickets.phub"
local OTHER_CLIENTS = [[ select count(*) from pg_stat_activity
  where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid() ]]

describe("sealed keys", function()
  local postgres, databases, c, node = nil, 0, nil, nil

  setup(function() postgres = servers.postgres() end)
  teardown(function()
    postgres:stop()
    os_process.finish()
    folders.remove()
  end)
  before_each(function() c, node = cluster.start(0, { hub = false }), nil end)
  after_each(function() return node and node:kill() end)

  local function new_database()
    databases = databases + 1
    return postgres:create("keys" .. databases), "keys" .. databases
  end

  local function sample_database()
    local url, name = new_database()
    postgres:sql(folders.read "spec/samples/storage-postgres-4/phub.sql", name)
    return url, name
  end

  local function serve(storage)
    if node then node:kill() end
    node = c:add {}
    node:eval_within(MS, [[ require "spec.app.support.tickets".start { cluster_size = 1, storage = ... } ]], storage)
  end

  local function run(...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node and node.address }
    local process = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    return process:wait(MS).code, process.errors, process.out
  end

  local function phub(...)
    local code, errors = run(...)
    assert.equal(0, code, errors)
    return errors
  end

  local function sell(name, count)
    return node:eval_within(MS, [[ return require "spec.app.support.tickets".sell_range(...) ]], name, 1, count)
  end

  local function check_sample()
    for i, reply in ipairs(sell("kept", KEYS + 1)) do assert.equal(("<k%d is ticket %d>"):format(i, i), reply) end
    for _, reply in ipairs(sell("erased", KEYS)) do assert.equal("erased", reply) end
  end

  local function check_damaged_sample()
    local refused = 0
    for i, reply in ipairs(sell("kept", KEYS + 1)) do
      refused = refused + (reply == "storage_damaged" and 1 or 0)
      assert.is_true(reply == "storage_damaged" or reply == ("<k%d is ticket %d>"):format(i, i), reply)
    end
    assert.is_true(refused > 0 and refused < KEYS // 2, refused)
  end

  local function check_incomplete_backup()
    local backup, restored = folders.new() .. "/backup", folders.new()
    local code, errors = run("backup", backup)
    assert.equal(1, code, errors)
    assert.matches("booth:kept has idempotency keys whose replies are damaged. Its state", errors)
    phub("restore", backup .. ".incomplete", "--storage", restored)
    serve(restored)
    check_damaged_sample()
  end

  local function shows_damage()
    local _, _, status = run "status"
    return status:find "damaged idempotency keys, including booth:kept" ~= nil
  end

  it("of directory format 4 open, whole", function()
    serve(folders.copy(DIRECTORY))
    check_sample()
  end)

  it("of PostgreSQL format 4 open, whole", function()
    serve((sample_database()))
    check_sample()
  end)

  it("convert the PostgreSQL format 3 that 0.6.0 has left", function()
    local url, name = new_database()
    local function format() return postgres:sql("select version from phub.format", name) end
    postgres:sql(folders.read "spec/app/samples/stored-0.6.0/phub.sql", name)
    assert.equal("3", format())
    serve(url)
    local replies = {}
    eventually(function()
      replies = sell("a", #replies + KEYS)
      return format() == "4"
    end, MS)
    replies = sell("a", #replies + KEYS)
    serve(url)
    assert.same(replies, sell("a", #replies))
  end)

  it("move from a directory into PostgreSQL", function()
    local url, name = new_database()
    phub("import", folders.copy(DIRECTORY), url)
    assert.equal("4", postgres:sql("select version from phub.format", name))
    serve(url)
    check_sample()
  end)

  for kind, new_storage in pairs { directories = folders.new, PostgreSQL = new_database } do
    it("of backup format 2 are restored into " .. kind, function()
      local storage = new_storage()
      phub("restore", BACKUP, "--storage", storage)
      serve(storage)
      check_sample()
    end)

    it("are listed by phub ps --stored with " .. kind, function()
      serve((new_storage()))
      node:eval_within(MS, [[ require "spec.app.support.tickets".sell_range("large", 1, 64, { padding = 1 << 15 }) ]])
      sell("small", 1)
      local code, errors, out = run("ps", "--stored")
      assert.equal(0, code, errors)
      assert.matches("^STORED +REPLIES +ROWS[^\n]*\n2.0 MiB +2.0 MiB +%- +actors +booth:large .*booth:small", out)
    end)

    it("return from each point of an archive with " .. kind, function()
      local archive, storage, replies = folders.new() .. "/archive", new_storage(), nil
      serve((new_storage()))
      for _, count in ipairs { 10, 300, 900 } do
        replies = sell("a", count)
        phub("backup", "--archive", archive)
      end
      sell("a", 1200)
      phub("restore", archive, "--replace", "--yes", "--only", "booth:a")
      assert.same(replies, sell("a", #replies))
      phub("restore", archive, "--storage", storage)
      serve(storage)
      assert.same(replies, sell("a", #replies))
      assert.equal("<k901 is ticket 901>", sell("a", 901)[901])
    end)
  end

  for _, target in ipairs { "a database", "a running node" } do
    it("are restored into " .. target .. " beside a session of 0.5.0 only if that stays silent", function()
      local url, name = new_database()
      local function restore()
        if node then return run("restore", BACKUP) end
        return run("restore", BACKUP, "--storage", url)
      end
      local old = c:add {}
      old:eval_within(MS, [[ assert(phub.start_link { hub_id = "other", storage = ... }) ]], url)
      eventually(function() return postgres:sql("select count(*) from phub.batch", name) ~= "0" end, MS)
      postgres:sql([[ update phub.session set outcome = '\x03' ]], name) -- the format that it reads
      local code, errors = restore()
      old:kill()
      assert.equal(1, code, errors)
      assert.matches("nodes of phub 0.5.0 use this database", errors)

      eventually(function() return postgres:sql(OTHER_CLIENTS, name) == "0" end, MS)
      postgres:sql("insert into phub.old_batch select id, phub.last_batch(s), now(), '53 s' from phub.session s", name)
      postgres:sql(("alter database %s set statement_timeout = '5 s'"):format(name))
      postgres:sql("alter table phub.record add constraint refuse check (false)", name)
      if target == "a running node" then
        postgres:sql("delete from phub.hub where name = 'actors'", name) -- the mark of the failed restore
        serve(url)
      end
      -- The session is closed in a transaction of its own, so that its hub need not wait for the restore.
      assert.equal(1, (restore()))
      assert.equal("0", postgres:sql("select count(*) from phub.old_sessions", name))
      postgres:sql("set statement_timeout = 0; alter table phub.record drop constraint refuse", name)
      code, errors = restore()
      assert.equal(0, code, errors)
      serve(url)
      check_sample()
    end)
  end

  for fault, statement in pairs {
    deleted = "delete from phub.record", changed = "update phub.record set value = set_byte(value, 40, 255)",
  } do
    it("are refused, and do not run again, if their row was " .. fault, function()
      local url, name = sample_database()
      postgres:sql(statement .. [[ where id = 'booth:kept' and key =
        (select key from phub.record where id = 'booth:kept' and substr(key, 1, 3) = '\xc41173' limit 1)]], name)
      serve(url)
      check_damaged_sample()
      assert.is_true(shows_damage())
      check_incomplete_backup()
    end)

    it("are a problem from the backup that finds their row " .. fault .. " until a complete one", function()
      local url, name = sample_database()
      local backup = folders.new() .. "/backup"
      postgres:sql(statement .. [[ where id = 'booth:kept' and substr(key, 1, 3) = '\xc41173']], name)
      serve(url)
      assert.equal(1, (run("backup", backup)))
      assert.is_true(shows_damage())
      node:eval_within(MS, [[ Booth("kept", { timeout = ... }):erase() ]], MS)
      phub("backup", backup)
      assert.is_false(shows_damage())
    end)

    it("get a new index if its row was " .. fault, function()
      local url, name = sample_database()
      postgres:sql(statement .. [[ where substr(key, 1, 3) = '\xc40978']], name)
      for _ = 1, 2 do
        serve(url)
        phub("backup", folders.new() .. "/backup")
        check_sample()
      end
      logs.assert_empty(node.process.errors)
    end)

    it("keep their actor from starting if their row and its index were " .. fault, function()
      local url, name = sample_database()
      postgres:sql(statement .. [[ where substr(key, 1, 3) = '\xc40978';
        update phub.record set value = value || value where substr(key, 1, 3) = '\xc41173']], name)
      serve(url)
      local reply = node:eval [[ return require "spec.app.support.tickets".sell("kept", "k1", { timeout = 1000 }) ]]
      assert.no.matches("ticket", reply)
      node.process:expect_error("segment c41173%x+ and their index are both damaged", MS)
    end)
  end

  it("make a backup incomplete if their row was deleted, also beside a segment that no index lists", function()
    local url, name = sample_database()
    local first = [[ where (id, key) =
      (select id, key from phub.record where id = '%s' and substr(key, 1, 3) = '\xc41173' limit 1)]]
    postgres:sql("delete from phub.record" .. first:format "booth:kept", name)
    postgres:sql("update phub.record set id = 'booth:kept'" .. first:format "booth:erased", name)
    serve(url)
    assert.equal(1, (run("backup", folders.new() .. "/backup")))
    assert.matches("including booth:erased, booth:kept", (select(3, run "status")))
  end)

  it("are refused, and cost no state, if their only directory is damaged", function()
    local storage = folders.copy(DIRECTORY)
    folders.write(storage .. "/hub.db", (folders.read(storage .. "/hub.db"):gsub("<k[123] is ticket", string.upper)))
    local url = new_database()
    assert.matches("booth:kept has idempotency keys whose replies are damaged", phub("import", storage, url))
    serve(storage)
    check_incomplete_backup()
    serve(url)
    check_damaged_sample()
  end)
end)
