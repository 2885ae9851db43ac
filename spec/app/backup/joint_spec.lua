-- skip: thread valgrind (real nodes and PostgreSQL)
-- Joint backups where they meet other features. file_spec.lua has what needs no cluster.
local checked = require "spec.app.support.checked"
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local phub = require "phub"
local servers = require "spec.support.servers"

local SAMPLE, PROGRAM = "spec/app/samples/backup-3/coins.phub", "spec/app/support/coins.lua"
local MS = coin_site.MS

local run, succeed = coin_site.run, coin_site.succeed

describe("a joint backup", function()
  local postgres, file
  local databases = 0
  setup(function() postgres = servers.postgres() end)
  teardown(function()
    postgres:stop()
    commands.finish()
  end)
  before_each(function() file = folders.new() .. "/backup.phub" end)

  local function new_database()
    databases = databases + 1
    return postgres:create("coins" .. databases), "coins" .. databases
  end

  --- One node, whose coins rest unless they move.
  local function serve(urls, do_coins_move)
    local site = coin_site.new(1, urls)
    site.is_at_rest = not do_coins_move
    site:heal():call(1, "toss")
    return site
  end

  local function refuse(site, pattern, ...)
    local code, text = run({ "backup", file, "--timeout", "0", ... }, site:env())
    assert.equal(1, code, text)
    assert.matches(pattern, text)
    assert.same({}, folders.names(file:match "^(.*)/"))
  end

  it("counts in the metrics of each hub, restores single actors, and is refused by running nodes", function()
    local site <close> = serve()
    local text = succeed({ "backup", file }, site:env())
    assert.not_matches("unreachable", text)
    assert.not_matches("only hub", text)
    for _, hub in ipairs(coin_site.HUBS) do
      assert.matches("^%d+\n$", folders.read(site:storage(hub, 1) .. "/last-backup"))
    end
    local code, refusal = run({ "restore", file }, site:env())
    assert.equal(2, code)
    assert.matches("before the nodes start", refusal)
    assert.matches("purse:1", (succeed({ "restore", file, "--yes", "--replace", "--only", "purse:1" }, site:env())))
    local _, report = checked.run({ PROGRAM }, site:env())
    assert.matches("Not checked: the saved states of hub grid", report)
  end)

  it("gives way to one hub with --hub, which an archive needs, and both warn", function()
    local site <close> = serve()
    local warning, archive = "only hub grid is taken, without actors", folders.new() .. "/archive"
    assert.matches(warning, (succeed({ "backup", file, "--hub", "grid" }, site:env())))
    assert.matches("^phub backup\n\0\0\0\2", folders.read(file))
    local code, text = run({ "backup", "--archive", archive }, site:env())
    assert.equal(1, code)
    assert.matches("choose a hub with %-%-hub: actors, grid", text)
    local archiver = commands.phub({ "backup", "--archive", archive, "--hub", "grid", "--every", "200ms" },
      { env = site:env() })
    for _ = 1, 3 do archiver:expect("hub grid is archived", MS) end
    archiver:kill()
    assert.equal(1, select(2, archiver.errors:gsub(warning, "")))
  end)

  it("names the unreachable members, whose hubs it cannot know", function()
    local site <close> = coin_site.new(3):heal()
    site.nodes[3]:eval([[ assert(phub.start_link { hub_id = "lonely", storage = ... }) ]], folders.new())
    assert.matches("hub lonely is backed up", (succeed({ "backup", file }, site:env())))
    site:kill(3)
    eventually(function() return #site.nodes[1]:sees() == 1 end, MS)
    local text, out = succeed({ "backup", file, "--json" }, site:env())
    assert.not_matches('"hub":"lonely"', text)
    assert.matches("lacks any hub that runs only on these unreachable nodes: " .. site.nodes[3].name, text, 1, true)
    assert.same({ site.nodes[3].name }, dkjson.decode(out).unreachable)
  end)

  it("keeps the file that it replaces if only that one has a hub", function()
    local site <close> = serve()
    local folder = file:match "^(.*)/"
    for _ = 1, 2 do assert.not_matches("is kept", (succeed({ "backup", file }, site:env()))) end
    local whole = folders.read(file)
    site.nodes[1]:eval_within(MS, [[ assert(phub.stop "grid") ]])
    local text, out = succeed({ "backup", file, "--json" }, site:env())
    local kept = dkjson.decode(out).kept
    assert.same({ "grid" }, kept.hubs)
    assert.matches("backup%.phub%.2%d+T%d+Z$", kept.file)
    assert.matches("lacks hub grid, so the previous one is kept as " .. kept.file, text, 1, true)
    assert.not_matches("is kept", (succeed({ "backup", file }, site:env())))
    assert.equal(2, #folders.names(folder))
    assert.equal(whole, folders.read(kept.file))
  end)

  it("does not take the first hub of a starting node for all", function()
    local site <close> = coin_site.new(1)
    local node = site:launch(1)
    local url, name = new_database()
    node:eval([[ assert(phub.start_link { hub_id = "first", storage = ... }) ]], url)
    local started
    do
      local _ <close> = postgres:hold("insert into phub.hub values (1, 'second')", name)
      started = node:send([[ assert(phub.start_link { hub_id = "second", storage = ... }) ]], url)
      eventually(function() return postgres:sql("select count(*) from pg_locks where not granted", name) ~= "0" end, MS)
      refuse(site, "all nodes of hub first are starting or stopping")
      succeed({ "backup", file, "--hub", "first" }, site:env())
    end
    started(MS)
    assert.matches("hub first is backed up.*hub second is backed up", (succeed({ "backup", file }, site:env())))
  end)

  it("takes a stopping node until one of its hubs has stopped", function()
    local site <close> = serve()
    site.nodes[1]:eval [[
      phub.node.before_stop(function()
        _G.is_stopping = true
        phub.process.sleep(600000)
      end)
      phub.process.spawn(function() phub.node.stop() end) ]]
    eventually(function() return site.nodes[1]:eval "return is_stopping" end, MS)
    local last = folders.new() .. "/last.phub"
    assert.matches("hub actors is backed up.*hub grid is backed up", (succeed({ "backup", last }, site:env())))
    site.nodes[1]:eval_within(MS, [[ assert(phub.stop "actors") ]])
    refuse(site, "all nodes of hub grid are starting or stopping")
  end)

  it("keeps every hub paused until the slowest disk has caught up", function()
    local site <close> = serve()
    site.nodes[1]:eval [[
      local core = require "phub.core"
      local flush, flushed, resume, ready_at = core.backup_flush, core.backup_flushed, core.backup_resume, 0
      function core.backup_flush(hub)
        if hub == "grid" then ready_at = core.now() + 1000 end
        return flush(hub)
      end
      function core.backup_flushed(hub)
        if hub == "grid" and core.now() < ready_at then return false end
        return flushed(hub)
      end
      function core.backup_resume(hub, ...)
        local has_stayed_paused = resume(hub, ...)
        if hub == "actors" then _G.has_waited = has_stayed_paused and core.now() >= ready_at end
        return has_stayed_paused
      end ]]
    assert.matches("trying again with a longer pause", (succeed({ "backup", file }, site:env())))
    assert.is_true(site.nodes[1]:eval "return has_waited")
  end)

  it("is incomplete as a whole if one hub has a loss", function()
    local site <close> = serve()
    local init = [[
      local gaps = require "phub.backup.format.gaps"
      local find = gaps.find
      function gaps.find(link, hub, summary)
        summary = assert(find(link, hub, summary, {}))
        if hub == "grid" then summary.gaps = { { kind = "lost", id = "m1" } } end
        return summary
      end ]]
    local env = site:env()
    env.LUA_INIT = init
    local code, text = run({ "backup", file }, env)
    assert.same({ 1, { "backup.phub.incomplete" } }, { code, folders.names(file:match "^(.*)/") }, text)
    assert.is_nil(io.open(site:storage("actors", 1) .. "/last-backup"))
    code, text = run { "verify", file .. ".incomplete" }
    assert.equal(1, code)
    assert.matches("is intact: hub actors.*is readable: hub grid", text)
    assert.matches("hub grid in %S+ is incomplete.*m1 may have lost", text)
  end)

  it("fails for two databases", function()
    local site <close> = serve { actors = new_database(), grid = (new_database()) }
    refuse(site, "hub grid: .*hub actors is in another database.*%-%-hub")
  end)

  for _, hubs in ipairs { { "actors", "grid" }, { "grid" } } do
    it(("has one instant with %s in PostgreSQL, despite slow steps"):format(table.concat(hubs, " and ")), function()
      local url = new_database()
      local urls = {}
      for _, hub in ipairs(hubs) do urls[hub] = url end
      local site <close> = serve(urls, true)
      site.nodes[1]:eval [[
        local sessions = require "phub.backup.node.sessions"
        local use = sessions.use
        function sessions.use(id, step, ...)
          local is_keep_alive = ... == ""
          if not is_keep_alive then phub.process.sleep(60) end
          return use(id, step, ...)
        end ]]
      local least = site:call(1, "count")
      succeed({ "backup", file, "--timeout", "100" }, site:env())
      site:kill(1)
      coin_site.check_backup(file, 1, nil, least)
    end)
  end

  it("outlasts the database's limit on idle transactions while it reads another hub", function()
    local url, name = new_database()
    postgres:sql(("alter database %s set idle_in_transaction_session_timeout = '3 s'"):format(name))
    local site <close> = serve { grid = url }
    site.nodes[1]:eval [[
      local steps = require "phub.backup.node.directories".steps
      local snapshot = steps.snapshot
      function steps.snapshot(session, ...)
        local ok, err = snapshot(session, ...)
        local source, due = session.source, phub.process.now() + 4000
        session.source = source and { read = function()
          phub.process.sleep(math.max(0, due - phub.process.now()))
          return source:read()
        end }
        return ok, err
      end ]]
    assert.matches("hub grid is backed up", (succeed({ "backup", file }, site:env())))
  end)

  it("runs without the timeouts of the database's role, as a restore does", function()
    local NAMES = "'statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout'"
    local function new_strict_database()
      local url, name = new_database()
      postgres:sql(([[select format('alter database %s set %%s = 540000', name) from pg_settings
        where name in (%s) \gexec]]):format(name, NAMES))
      return url, name
    end
    local url = new_strict_database()
    local site <close> = serve { grid = url, actors = url }
    site.nodes[1]:eval([[
      local steps = require "phub.backup.node.postgres".steps
      local begin_backup, query = steps.begin_backup, ...
      _G.timeouts = {}
      function steps.begin_backup(session)
        local counts, err = begin_backup(session)
        table.insert(timeouts, assert(session.resource:run(query))[1][1])
        return counts, err
      end ]], ("select max(setting) from pg_settings where name in (%s)"):format(NAMES))
    succeed({ "backup", folders.new() .. "/joint.phub" }, site:env())
    succeed({ "backup", file, "--hub", "actors" }, site:env())
    assert.same({ "0", "0", "0" }, site.nodes[1]:eval "return timeouts")
    local target, name = new_strict_database()
    succeed({ "backup", file .. "2", "--hub", "grid" }, site:env())
    succeed { "restore", file .. "2", "--storage", target }
    postgres:sql(([[
      create table public.seen (setting text);
      create function note() returns trigger language plpgsql as $$ begin
        insert into public.seen select setting from pg_settings where name in (%s);
        return null; end $$;
      create trigger noted before insert on phub.child execute function note()]]):format(NAMES), name)
    succeed { "restore", file, "--storage", target }
    -- The function that writes has a lock_timeout of its own.
    assert.equal("0 2000", postgres:sql("select string_agg(distinct setting, ' ') from public.seen", name))
  end)

  describe("whose restore is interrupted", function()
    -- Kills the command before a call of a function of the core.
    local KILLER = [[
      local core, uv, name, number = require "phub.core", require "luv", %q, %d
      local original = core[name]
      core[name] = function(...)
        number = number - 1
        if number == 0 then uv.kill(uv.os_getpid(), "sigkill") end
        return original(...)
      end ]]

    local function kill_restore(words, name, number)
      local process = commands.phub(words, { env = { LUA_INIT = KILLER:format(name, number) } })
      assert.equal(9, process:wait(MS).signal, process.errors)
    end

    local function assert_refused(hub, storage)
      local _, err = phub.run(function() return phub.start_link { hub_id = hub, storage = storage } end)
      assert.equal("storage_in_use", err and err.code)
      assert.matches("Repeat `phub restore`", err.message)
    end

    for _, case in ipairs {
      { name = "directories", last_step = { "publish_file", 2 } },
      { name = "a database", actors = true, grid = true, last_step = { "backup_import", 2 } },
      { name = "a directory and a database", grid = true, last_step = { "backup_import", 1 } },
      { name = "a database and a directory", actors = true, last_step = { "publish_file", 1 } },
    } do
      it("leaves no hub empty in " .. case.name, function()
        local url = (case.actors or case.grid) and new_database()
        local site <close> = coin_site.new(1, { actors = case.actors and url, grid = case.grid and url })
        local words = site:restore_words(SAMPLE, 1)
        kill_restore(words, "entries_sorter", 1)
        for _, hub in ipairs(coin_site.HUBS) do assert_refused(hub, site:storage(hub, 1)) end
        kill_restore(words, table.unpack(case.last_step))
        assert_refused("grid", site:storage("grid", 1))
        local code, text = run(words)
        assert.equal(1, code)
        assert.matches("%-%-storage actors=done", text)
        assert_refused("grid", site:storage("grid", 1))
        words[4] = "actors=done"
        succeed(words)
        site:audit()
      end)
    end

    it("leaves no single hub empty in a database", function()
      local url = new_database()
      local words = { "restore", "spec/app/samples/backup-1/bank.phub", "--storage", url }
      kill_restore(words, "entries_sorter", 1)
      assert_refused("actors", url)
      succeed(words)
    end)

    it("keeps the mark of a hub that the database has refused, and says how to go on", function()
      local url, name = new_database()
      local site <close> = coin_site.new(1, { grid = url })
      succeed { "restore", "spec/app/samples/backup-1/bank.phub", "--storage", url }
      postgres:sql("alter table phub.child add constraint refuse check (false) not valid", name)
      local code, text = run(site:restore_words(SAMPLE, 1))
      assert.equal(1, code)
      assert.matches("hub grid: .*Restore again with %-%-storage actors=done", text)
      assert_refused("grid", url)
    end)

    it("says how to go on if another host has filled the database meanwhile", function()
      local url = new_database()
      local site <close> = coin_site.new(2, { actors = url })
      local init = [[
        local core = require "phub.core"
        local import = core.backup_import
        function core.backup_import(batches, hub, url, bodies)
          assert(import(batches, hub, url, bodies))
          return import(function() end, hub, url, bodies)
        end ]]
      local code, text = run(site:restore_words(SAMPLE, 1), { LUA_INIT = init })
      assert.equal(1, code)
      assert.matches("storage_in_use: hub actors: .*%-%-storage actors=done", text)
      assert_refused("grid", site:storage("grid", 1))
    end)

    it("leaves no mark in a database if the file is damaged", function()
      local url, name = new_database()
      folders.write(file, folders.read(SAMPLE):sub(1, -2))
      assert.equal(1, (run(coin_site.new(1, { actors = url, grid = url }):restore_words(file, 1))))
      assert.equal("0", postgres:sql("select count(*) from phub.hub", name))
    end)

    it("removes the mark of a hub without children", function()
      local url = new_database()
      local site <close> = coin_site.new(1):heal()
      succeed({ "backup", file }, site:env())
      local copy <close> = coin_site.new(1, { actors = url, grid = url })
      succeed(copy:restore_words(file, 1))
      copy:heal()
    end)
  end)
end)
