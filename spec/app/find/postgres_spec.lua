-- Finds in PostgreSQL: the same pages as with the other storages, indexes, and trouble with the second connection.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local model = require "spec.app.support.find_model"
local servers = require "spec.support.servers"

local SEED = require "spec.support.seed"
local QUERIES = os.getenv "PHUB_SPEC_FULL" and 2000 or 80

local NUMBERS = { 0, -0.0, 1, 1.0, -1, 0.1, 0.3, 0.1 + 0.2, -2.5, 1e-7, 5e-324, -5e-324, 2 ^ 52 - 0.5, 2 ^ 53,
  (1 << 53) + 1, math.maxinteger, math.maxinteger - 1, 2 ^ 63, math.mininteger, -2 ^ 63, -2 ^ 63 - 2048, 1e23,
  1.7976931348623157e308, -1e308 }
local TEXTS = { "", " ", "1", "true", "null", "a", "A", "B", "a b", "ab", "é", "e\u{301}", "ß", "\u{FFFF}", "😀", "'",
  '"', "\\", "\\u0000", "'); drop table phub.fields; --", "$1", "%s", "\1\n\127", ("é"):rep(127) .. "x",
  ("\1"):rep(255) }
local NO_FIELDS = { 0 / 0, math.huge, -math.huge, "a\0", "\xFF", "\xC3", "\u{D800}", "\u{110000}", ("x"):rep(256),
  { 1 } }
local FIELDS = { "a", "b", "A" }

local function pick(list) return list[math.random(#list)] end

local function random_value() return pick(pick { NUMBERS, NUMBERS, TEXTS, TEXTS, { true, false } }) end

local function random_states()
  local states = {}
  for i = 1, 80 do
    local state = { [pick { 1, 1.5, true, "", "a b", "é", "\0", "1a", ("k"):rep(256) }] = 1 }
    for _, field in ipairs(FIELDS) do state[field] = random_value() end
    state[pick(FIELDS)] = NO_FIELDS[math.random(#NO_FIELDS + 3)]
    states[pick { "", "a", "B", "é", "'", "\\", "\0", "\xFF", ":" } .. i] = state
  end
  return states
end

local function random_query()
  local query = { limit = pick { 3, 17, 40, 1000 }, select = ({ {}, { "b", "none" } })[math.random(6)] }
  query.order = math.random(5) > 1 and pick { "", "-" } .. pick(FIELDS) or nil
  local bounds = pick { NUMBERS, TEXTS }
  for i = 1, pick { 0, 1, 1, 2, 2, 3, 4 } do
    local field, operator = pick { FIELDS[1], pick(FIELDS) }, pick { "=", ">=", "<" }
    local condition = { field, operator, operator == "=" and random_value() or pick(bounds) }
    query.where = query.where or {}
    query.where[i] = math.random(8) > 1 and condition or { field, operator, optional = true }
  end
  return query
end

local function noise(bytes)
  return ((" "):rep(bytes):gsub(".", function() return string.char(math.random(33, 126)) end))
end

describe("find in PostgreSQL", function()
  local server, c, node, url, database
  local databases = 0
  local function sql(text) return server:sql(text, database) end

  setup(function() server = servers.postgres() end)
  teardown(function()
    server:stop()
    require "spec.support.os_process".finish()
  end)
  before_each(function()
    math.randomseed(SEED)
    databases = databases + 1
    database = "find" .. databases
    -- Such a collation sorts "a" before "B".
    server:sql(("create database %s template template0 locale_provider icu icu_locale 'en'"):format(database))
    url, c = server.url:gsub("postgres$", database), cluster.start(0)
    node = items.add_node(c, { storage = url })
  end)
  after_each(function()
    c:leave()
    folders.remove()
  end)

  it("gives the same pages and counts as a directory and the simulated database, with and without indexes", function()
    local directory <close> = items.cluster "directory"
    local simulated <close> = items.cluster "database"
    local states = random_states()
    node:put(states)
    directory[1]:run(items.put, states)
    simulated[1]:run(items.put, states)
    for i = 1, QUERIES do
      if i == QUERIES // 2 then node:phub(0, "index") end
      local query, rows = random_query(), {}
      repeat
        local page, shown = assert(node:find(query)), require "spec.support.values".line(query)
        assert.same(page, directory[2]:run(items.find, query), shown)
        assert.same(page, simulated[2]:run(items.find, query), shown)
        assert(#page == query.limit or not page.next, shown)
        query.after = page.next
        table.move(page, 1, #page, #rows + 1, rows)
      until not page.next
      assert.same(model.rows(query, states), rows)
      assert.same({ #rows, #rows, #rows },
        { node:count(query), directory[2]:run(items.count, query), (simulated[2]:run(items.count, query)) })
    end
  end)

  it("saves the largest fields under the widest index, and states with very many keys", function()
    node:phub(0, "index")
    local name, wide = noise(255), { a = noise(255), b = noise(255), c = noise(255), d = noise(255) }
    node:put { [name] = wide }
    local where = { { "a", "=", wide.a }, { "b", "=", wide.b }, { "c", "=", wide.c }, { "d", "=", wide.d } }
    assert.same({ { name = name, fields = wide } }, node:find { where = where })
    node:eval_within(60000, [[
      assert(Item("many", { timeout = 60000 }):run "for i = 1, 100001 do (...)['k' .. i] = 1e308 end") ]])
    assert.same({ name = "many", fields = {} }, node:find { order = "a" }[1])
  end)

  it("follows phub state set, phub stop and phub state migrate", function()
    node:put { ann = { cost = 1 }, bob = { cost = 2 }, cy = { cost = 3 } }
    node:phub(0, "state", "set", "item:ann", '{"state": {"cost": 5}}')
    node:phub(0, "stop", "item:cy", "--yes")
    assert.equal("bob ann", items.names(node:find { order = "cost" }))
    eventually(function() return sql "select count(*) from phub.child where owner <> 0" == "0" end)
    node:stop()
    node = items.add_node(c, { storage = url }, 2)
    assert.equal("older_state", select(2, node:find { min_version = 2, limit = 1 }).code)
    assert.equal(0, node:eval "return starts")
    assert.matches("^migrated 2;", node:phub(0, "state", "migrate", "item"))
    assert.equal("bob ann", items.names(node:find { order = "price", min_version = 2 }))
  end)

  it("converts older states of any size, and reads only the large ones on the connection of the commits", function()
    node:put { ann = { cost = 1 }, ["\xFF,"] = { cost = 3 }, large = { cost = 2, text = noise(5000) } }
    eventually(function() return sql "select count(*) from phub.child where owner <> 0" == "0" end)
    node:stop()
    node = items.add_node(c, { storage = url }, 2)
    node:eval [[local rows = require "phub.hub.rows"
      local read = rows.states
      function rows.states(hub, ids, ...)
        loaded = (loaded or "") .. table.concat(ids)
        return read(hub, ids, ...)
      end]]
    assert.equal("\xFF, large ann", items.names(node:find { order = "-price" }))
    assert.equal("item:large", node:eval "return loaded")
    assert.equal(2, node:count { where = { { "price", ">=", 2 } } })
  end)

  it("reads pages of older states range by range", function()
    local states, expected = {}, {}
    for i = 10, 69 do
      states["i" .. i] = { cost = i % 25 }
      if i % 25 < 3 then table.insert(expected, "i" .. i) end
    end
    node:put(states)
    eventually(function() return sql "select count(*) from phub.child where owner <> 0" == "0" end)
    node:stop()
    node = items.add_node(c, { storage = url }, 2)
    local query, names = { where = { { "price", "<", 3 } }, limit = 2 }, {}
    repeat
      local page = node:find(query)
      table.insert(names, items.names(page))
      query.after = page.next
    until not query.after
    assert.equal(table.concat(expected, " "), table.concat(names, " "))
  end)

  it("builds each index once, replaces invalid ones, and drops undeclared ones on request", function()
    local first = node:phub(0, "index"):match "item +a +built +(%S+)"
    assert.not_matches("built", node:phub(0, "index"))
    sql(("update pg_index set indisvalid = false where indexrelid = 'phub.%s'::regclass"):format(first))
    node:eval "table.remove(require 'phub.app.actor.base.registry'.get 'item'.index)"
    assert.matches("a +built.*a,b +present.*undeclared", node:phub(0, "index"))
    assert.matches('"status":"dropped"', node:phub(0, "index", "--drop", "--json"))
    assert.equal("2|t",
      sql "select count(*), bool_and(indisvalid) from pg_index where indexrelid::regclass::text ~ 'find_'")
  end)

  it("builds indexes without the database's timeouts", function()
    sql [[create function untimed() returns event_trigger language plpgsql as $$ begin
        assert current_setting('lock_timeout') = '0' and current_setting('statement_timeout') = '0';
      end $$;
      create event trigger untimed on ddl_command_start execute function untimed()]]
    sql(("alter database %s set statement_timeout = '1min'; alter database %s set lock_timeout = '1min'")
      :format(database, database))
    assert.matches("item +a +built", node:phub(0, "index"))
  end)

  it("reads only a page from an index, wherever the cursor is and whatever the statistics say", function()
    node:put { first = {} }
    sql "alter table phub.fields set (autovacuum_enabled = off); analyze"
    sql(items.bulk_sql(20000))
    node:phub(0, "index")
    local hub = tonumber(sql "select id from phub.hub")
    local function blocks(query, value)
      local plan = assert(require "phub.app.find.query".plan("item", query))
      plan.limit, plan.after = 5, value and { name = "i5", value = value }
      local statement = require "phub.app.find.sql".find(hub, 0, plan, 0)[2]
      local text = sql(("set enable_sort = off; set enable_seqscan = off; set enable_bitmapscan = off;" ..
        "prepare p as %s; explain (analyze, buffers) execute p('%s')")
        :format(statement[1], table.concat(statement, "', '", 2)))
      local line = text:match "Buffers: [^\n]*"
      return (line:match "hit=(%d+)" or 0) + (line:match "read=(%d+)" or 0), text
    end
    for _ = 1, 2 do
      for _, query in ipairs {
        { min_version = 1 }, { where = { { "a", "=", "none" } } },
        { where = { { "a", "=", "open" } } }, { order = "-a" },
        { where = { { "a", "=", "open" } }, order = "b" },
        { where = { { "a", "=", "open" }, { "b", ">=", 100 } }, order = "b" },
        { where = { { "a", "=", "open" }, { "b", ">=", 100 }, { "b", "<", 19000 } }, order = "-b" },
        { where = { { "a", "=", "open" }, { "b", ">=", 9999 }, { "b", "<", 10001 } }, order = "b" },
      } do
        for _, value in ipairs { false, 10000 } do
          local count, text = blocks(query, value or nil)
          assert(count <= 30, text)
        end
      end
      sql "analyze"
    end
  end)

  it("times out without delaying a save, and connects again", function()
    node:put { ann = { a = 1 } }
    local rank = sql "select pg_get_functiondef('phub.rank'::regproc)"
    sql [[create or replace function phub.rank(v jsonb) returns jsonb language plpgsql as
      'begin perform pg_sleep(600); return v; end']]
    local function sleepers() return sql "select count(*) from pg_stat_activity where wait_event = 'PgSleep'" end
    assert.equal("timeout", select(2, node:find { order = "a", timeout = 300 }).code)
    eventually(function() return sleepers() == "0" end)
    node:eval "pending = require 'phub.app.find.task'.spawn(Item.find, { order = 'a', timeout = math.huge })"
    eventually(function() return sleepers() == "1" end)
    node:put { bob = { a = 0 } }
    sql(rank)
    sql "select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'"
    assert.equal("bob ann", items.names(node:eval "return pending:await()"))
    node:eval "hub:stop()"
    eventually(function() return sql "select count(*) from pg_stat_activity where application_name = 'phub'" == "0" end)
  end)

  it("answers indexed finds beside any number of reports, on at most four connections", function()
    node:put { ann = { a = 1, total = 77 } }
    local rank = sql "select pg_get_functiondef('phub.rank'::regproc)"
    sql [[create or replace function phub.rank(v jsonb) returns jsonb language plpgsql as
      $$ begin if v = '77' then perform pg_sleep(600); end if; return v; end $$]]
    local function sleepers() return sql "select count(*) from pg_stat_activity where wait_event = 'PgSleep'" end
    node:eval [[
      reports = {}
      for i = 1, 6 do
        reports[i] = require "phub.app.find.task".spawn(Item.find, { order = "total", timeout = math.huge })
      end ]]
    eventually(function() return sleepers() == "3" end)
    local where = { { "a", "=", 1 } }
    for _, query in ipairs { {}, { where = where }, { order = "-a" }, { where = where, order = "b" } } do
      assert.equal("ann", items.names(node:find(query)))
    end
    assert.equal("3", sleepers())
    sql(rank)
    sql "select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'"
    assert.equal(6, node:eval "return #assert(require 'phub.future'.all(reports))")
  end)

  it("works in a method, whose actor then falls asleep", function()
    node:put { me = { a = 1 } }
    assert.equal(1, node:eval [[return Item("me"):run "(...).a = 2 return assert(Item.find {})[1].fields.a"]])
    eventually(function() return sql "select count(*) from phub.child where owner <> 0" == "0" end)
    assert.equal(2, node:find()[1].fields.a)
  end)

  it("refuses to start actors in a database that cannot hold all text", function()
    server:sql "create database latin template template0 encoding 'LATIN1'"
    node:stop()
    local options = { storage = url:gsub(database, "latin") }
    assert.error_matches(function() items.add_node(c, options) end, "UTF8, not LATIN1")
    assert.is_false(c[2]:eval "return phub.is_alive 'actors'")
  end)

  it("works on an observer, and through PgBouncer", function()
    sql(("alter database %s set statement_timeout = '1min'"):format(database))
    sql [[create function timed() returns event_trigger language plpgsql as
        $$ begin assert current_setting('statement_timeout') = '1min', 'a shared backend was changed'; end $$;
      create event trigger timed on ddl_command_start execute function timed()]]
    local pooler = servers.pgbouncer(server, "phub")
    local pooled = url:gsub(":" .. server.port, ":" .. pooler.port)
    local observer = items.add_node(c, { storage = pooled, runs_children = false })
    node:put(items.numbered(3))
    observer:phub(0, "index")
    for _ = 1, 4 do assert.equal("i3 i2 i1", items.names(observer:find { order = "-a" })) end
    observer:stop()
    pooler:stop()
  end)
end)
