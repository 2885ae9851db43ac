-- What the SQL functions cost, how they treat bad rows, and what the view phub.states shows.
local core = require "phub.core"
local database_session = require "spec.support.database_session"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local state_json = require "phub.command.state.json"

local CREATE, STOP, CLAIM, PROPOSE, SAVE, RECORD, RELEASE, DELETE, CLOSE, FIELDS = 1, 3, 4, 5, 6, 7, 9, 10, 12, 15
local ABANDON, RESPEC, UNLIST, SET_UPTIME = 2, 8, 11, 18
local FIND, LOAD, SESSIONS, MARKS, DUE, LIST = 20, 21, 22, 23, 24, 25
local DONE, BUSY, MARKED, LOCKED = 1, 2, 3, 5
local SEED = require "spec.support.seed"

describe("the schema phub", function()
  local server, db, a
  setup(function()
    server = servers.postgres { settings = { shared_preload_libraries = "pg_stat_statements", autovacuum = "off" } }
    server:sql "create extension pg_stat_statements"
  end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)
  before_each(function()
    server:sql "drop schema if exists phub cascade"
    db = assert(core.database_connect(server.url))
    db:attach "h"
    a = database_session.open(db)
  end)
  after_each(function() db:close() end)

  local function pages_of(work)
    server:sql "select pg_stat_statements_reset()"
    work()
    return tonumber(server:sql [[
      select sum(shared_blks_hit + shared_blks_read) from pg_stat_statements where query like 'select%phub.%' ]])
  end

  -- Wide rows, so that a scan shows in the count of pages.
  local function add_children(count, owner)
    server:sql(([[
      insert into phub.child (hub, id, owner, due, spec)
        select id, rpad(i::text, 900)::bytea, %d, 0, 'spec' from phub.hub, generate_series(1, %d) i ]])
      :format(owner, count))
  end

  -- Pads the batch, so that it is written as sets. Returns the outcomes of the given operations.
  local function write_set(...)
    local ops = { ... }
    while #ops < 16 do table.insert(ops, { RECORD, "padding", a = "k" }) end
    return { table.unpack({ a:write(table.unpack(ops)) }, 1, select("#", ...)) }
  end

  local function live_and_end()
    local b = database_session.open(db)
    a:start "x"
    a:write({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k", b = "v" }, { FIELDS, "x", a = "t", b = "{}" })
    a:write({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k" }, { FIELDS, "x" })
    write_set({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k", b = "v" }, { FIELDS, "x", a = "t", b = "{}" })
    write_set({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k" }, { FIELDS, "x" })
    for _, kind in ipairs { FIND, LOAD, SESSIONS, MARKS, DUE } do a:read { kind, "x" } end
    a:write { RELEASE, "x" }
    b:write { PROPOSE, "x", n = b.id, m = b.id, a = "spec" }
    a:write { STOP, "x" }
    a:write({ CREATE, "y", n = 1, a = "spec" }, { CREATE, "first", a = "spec" })
    a:write({ ABANDON, "y", n = 1, m = 1 }, { RESPEC, "first", a = "spec" }, { UNLIST, "x", n = 1 })
    a:write()
    assert.equal(DONE, a:write { CLOSE, n = b.id, m = -1 })
  end

  for _, statistics in ipairs { "missing", "old", "fresh" } do
    it(("touches few pages of a large hub with %s statistics"):format(statistics), function()
      local ANALYZE = "vacuum analyze phub.child, phub.record, phub.fields, phub.static"
      a:start "first"
      if statistics == "old" then server:sql(ANALYZE) end
      live_and_end()
      local small = pages_of(live_and_end)
      add_children(5000, a.id)
      server:sql [[
        insert into phub.record (hub, id, key, value) select hub, id, 'k', 'v' from phub.child;
        insert into phub.fields select hub, 1, 't', id, '{}' from phub.child;
        insert into phub.static select hub, 1, 1, id from phub.child ]]
      if statistics == "fresh" then server:sql(ANALYZE) end
      live_and_end()
      local large = pages_of(live_and_end)
      assert.is_true(large < small + 400, ("%d pages instead of %d"):format(large, small)) -- a table has over 700
    end)
  end

  it("reads a page of children at the same cost among ten times as many", function()
    local function add(first, last)
      server:sql(([[
        insert into phub.child (hub, id, owner, spec, meta)
          select id, i::text::bytea, 0, 'spec', 'meta' from phub.hub, generate_series(%d, %d) i ]]):format(first, last))
    end
    local function read() assert.equal(2 * 101, #a:read { LIST, "1005", n = 101 }) end
    add(100001, 110000)
    read()
    local small = pages_of(read)
    add(110001, 200000)
    read()
    local large = pages_of(read)
    assert.is_true(large <= 2 * small, ("%d pages instead of %d"):format(large, small))
  end)

  it("makes no save pay for the other children's saves while a snapshot is open", function()
    local function save(id) return function() a:write { SAVE, id, a = "s" } end end
    a:start "x"
    a:start "busy"
    save "x" ()
    local before = pages_of(save "x")
    local _ <close> = server:hold "select 1"
    for _ = 1, 64 * 32 do save "busy" () end
    assert.is_true(pages_of(save "x") < 2 * before)
  end)

  it("reads a state without its keys, and deletes the keys in pages", function()
    local function read() a:read { LOAD, "x" } end
    a:start "x"
    a:fill("x", 0)
    read()
    local before = pages_of(read)
    a:fill("x", 8000)
    assert.is_true(pages_of(read) < 2 * before)
    a:write { DELETE, "x" }
    for _, left in ipairs { "3001|1", "0|0" } do
      a:write()
      assert.equal(left, server:sql "select (select count(*) from phub.record), count(*) from phub.child")
    end
  end)

  it("lets a claim take a row that 0.8.0 has left to a session that no longer exists", function()
    local b = database_session.open(db)
    a:start "x"
    assert.equal(BUSY, b:write { CLAIM, "x" })
    assert.equal(DONE, a:write { RELEASE, "x" })
    assert.same({ DONE, DONE }, { a:write({ CLOSE, n = a.id, m = -1 }, { CLAIM, "x" }) })
    assert.equal(tostring(a.id), server:sql "select owner from phub.child")
    assert.equal(DONE, b:write { CLAIM, "x" })
  end)

  it("skips a locked row with its records and fields", function()
    a:start "x"
    a:start "y"
    local _ <close> = server:hold "select from phub.child where id = 'x' for update"
    assert.same({ DONE, LOCKED, 0, 0 }, { a:write({ SAVE, "y", a = "s" }, { SAVE, "x", a = "s" },
      { RECORD, "x", a = "k", b = "v" }, { FIELDS, "x", a = "t", b = "{}" }) })
    assert.equal(LOCKED, database_session.open(db):write { STOP, "x" })
    assert.equal("0", server:sql "select (select count(*) from phub.record) + count(*) from phub.fields")
  end)

  it("writes a set without its locked and foreign rows, and the last change of each record", function()
    for _, id in ipairs { "locked", "x" } do a:start(id) end
    database_session.open(db):start "foreign"
    local _ <close> = server:hold "select from phub.child where id = 'locked' for update"
    local ops = {}
    for i, id in ipairs { "x", "locked", "foreign" } do
      table.insert(ops, i, { SAVE, id, a = "s" })
      table.insert(ops, { FIELDS, id, a = "t", b = "{}" })
      for _, value in ipairs { "old", "", "new" } do table.insert(ops, { RECORD, id, a = "k", b = value }) end
    end
    assert.same({ DONE, LOCKED, 0 }, { table.unpack(write_set(table.unpack(ops)), 1, 3) })
    local PARTS = "select encode(id || value, 'escape'), fields from phub.record full join phub.fields using (id)"
    assert.equal("xnew|{}", server:sql(PARTS))
    write_set({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k", b = "v" }, { RECORD, "x", a = "k" }, { FIELDS, "x" })
    assert.equal("", server:sql(PARTS))
  end)

  describe("with a row that an outsider has locked", function()
    local function change(id, value)
      return { SAVE, id, a = value or "gone" }, { RECORD, id, a = "k", b = value },
        { FIELDS, id, a = "t", b = value and ('"%s"'):format(value) }
    end

    -- Changes x and y in one batch, and returns the outcomes of their saves.
    local function change_both(is_set, value)
      local x, y = { change("x", value) }, { change("y", value) }
      local ops = { x[1], y[1], x[2], x[3], y[2], y[3] }
      local outcomes = is_set and write_set(table.unpack(ops)) or { a:write(table.unpack(ops)) }
      return { outcomes[1], outcomes[2] }
    end

    local function stored(id)
      return server:sql(([[select encode(state, 'escape'), encode(value, 'escape'), fields from phub.child
        left join phub.record using (hub, id) left join phub.fields using (hub, id) where id = '%s']]):format(id))
    end

    local function lock(name, id, strength)
      return server:hold(("select from phub.%s where id = '%s' for %s"):format(name, id, strength or "share"))
    end

    before_each(function()
      for _, id in ipairs { "x", "y" } do
        a:start(id)
        a:write(change(id, "old"))
      end
    end)

    for _, name in ipairs { "record", "fields" } do
      for _, is_set in ipairs { false, true } do
        it(("in phub.%s saves nothing of its child, %s"):format(name, is_set and "in a set" or "singly"), function()
          do
            local _ <close> = lock(name, "x")
            assert.same({ LOCKED, DONE }, change_both(is_set, "new"))
            assert.same({ 'old|old|"old"', 'new|new|"new"' }, { stored "x", stored "y" })
          end
          local _ <close> = lock(name, "x", "key share") -- as by a foreign key, which allows updates
          assert.same({ DONE, DONE }, change_both(is_set, "new"))
          assert.same({ LOCKED, DONE }, change_both(is_set, nil))
          assert.same({ 'new|new|"new"', "gone||" }, { stored "x", stored "y" })
        end)
      end

      it(("in phub.%s delays the end of its child only"):format(name), function()
        local b = database_session.open(db)
        do
          local _ <close> = lock(name, "x")
          assert.same({ LOCKED, DONE }, { a:write({ DELETE, "x" }, { SAVE, "y", a = "s" }) })
          assert.equal(DONE, a:write { RELEASE, "x" })
          assert.equal(LOCKED, a:write { STOP, "x" })
          assert.equal(DONE, a:write { CLAIM, "x" })
          assert.same({ MARKED, MARKED }, { b:write({ STOP, "x" }, { STOP, "y" }) })
          assert.equal(LOCKED, a:write { RELEASE, "x" })
          assert.equal(MARKED, b:write { CLOSE, n = a.id, m = -1 })
          assert.same({ 'old|old|"old"', "" }, { stored "x", stored "y" })
        end
        assert.equal(DONE, b:write { CLOSE, n = a.id, m = -1 })
        assert.equal("", stored "x")
      end)
    end

    it("among the records of a deleted child delays only a new child of that id", function()
      a:fill("x", 2000)
      local _ <close> = lock("record", "x")
      assert.equal(DONE, a:write { DELETE, "x" })
      assert.same({ LOCKED, DONE }, { a:write({ CREATE, "x", n = 1, a = "spec" }, { SAVE, "y", a = "s" }) })
    end)

    it("in phub.static delays only its child", function()
      assert.equal(DONE, a:write { PROPOSE, "s", n = 1, m = 1, a = "spec" })
      local _ <close> = lock("static", "s")
      for _, kind in ipairs { PROPOSE, UNLIST, DELETE } do
        assert.same({ LOCKED, DONE }, { a:write({ kind, "s", n = 2, m = 2, a = "new" }, { SAVE, "y", a = "s" }) })
      end
    end)

    it("in phub.uptime leaves out the count", function()
      a:write { SET_UPTIME, n = 1, a = "first" }
      local _ <close> = server:hold "select from phub.uptime for share"
      assert.equal(DONE, a:write({ SAVE, "y", a = "s" }, { SET_UPTIME, n = 2, a = "second" }))
      assert.equal("1", server:sql "select ms from phub.uptime")
    end)
  end)

  it("writes large states and records without temporary files", function()
    local large = ("x"):rep(5 << 20)
    a:start "x"
    server:sql "select pg_stat_statements_reset()"
    assert.equal(DONE, write_set({ SAVE, "x", a = large })[1])
    assert.equal(DONE, write_set({ SAVE, "x", a = "s" }, { RECORD, "x", a = "k", b = large })[1])
    assert.equal("0", server:sql "select sum(temp_blks_written) from pg_stat_statements")
  end)

  it("frees the rows of a closed session in pages, past those that are locked or fail", function()
    local b = database_session.open(db)
    local close = { CLOSE, n = b.id, m = -1 }
    for _, id in ipairs { "0 slow", "locked", "failing" } do b:start(id) end
    add_children(1500, b.id)
    server:sql [[
      create function phub.judge() returns trigger language plpgsql as $$ begin
        if new.id = 'failing' then raise 'no'; end if;
        perform pg_sleep(0.1);
        return new;
      end $$;
      create constraint trigger judge after update on phub.child initially deferred for each row
        when (new.id in ('failing', '0 slow')) execute function phub.judge() ]]
    do
      local _ <close> = server:hold "select from phub.child where id = 'locked' for update"
      assert.equal(BUSY, a:write(close))
      assert.equal("closed", b:write { CREATE, "late", a = "spec" })
      assert.equal(MARKED, a:write(close))
      assert.equal("2", server:sql "select count(*) from phub.child where owner <> 0")
    end
    server:sql "drop trigger judge on phub.child"
    assert.same({ DONE, DONE }, { a:write(close, { CLAIM, "locked" }) })
  end)

  local LEAVES = { true, false, "", "é😀\"\\\n", "\255", "$bytes", "$table", ("x"):rep(300), 0, 1, 2, 1.0, 0.1,
    2 ^ -1022, 1.7976931348623157e308, math.huge, -math.huge, math.mininteger, math.maxinteger }

  local function random_leaf()
    local bits, kind = math.random(0), math.random(4)
    if kind == 1 then return bits // (1 << math.random(0, 62)) end
    return kind == 2 and (bits % 100000 - 50000) / 100 or LEAVES[math.random(#LEAVES)]
  end

  local function random_value(depth)
    if depth == 0 or math.random(4) == 1 then return random_leaf() end
    local t, form = {}, math.random(3)
    for i = 1, math.random(20) == 1 and 17 or math.random(0, 3) do
      t[form == 1 and i or form == 2 and "k" .. i or LEAVES[math.random(11)]] = random_value(depth - 1)
    end
    return t
  end

  local function store(id, packed)
    a:start(id)
    a:write { SAVE, id, a = packed }
  end

  describe("beside a session of 0.5.0 in another hub", function()
    local WRITE, CONVERT, ID = 1, 19, 1000000
    local other

    local function format() return server:sql "select version from phub.format" end
    local function convert_after(seconds)
      server:sql(("update phub.old_batch set seen = seen - interval '%d s'"):format(seconds))
      return a:write { CONVERT }
    end

    before_each(function()
      other = assert(core.database_connect(server.url))
      other:attach "other"
      database_session.exchange(other, WRITE, ID, 0, {})
      server:sql("update phub.session set outcome = '\\x03' where id = " .. ID) -- the format that it reads
    end)
    after_each(function() other:close() end)

    it("keeps format 3 for as long as that writes, also through outages", function()
      for batch = 1, 8 do
        assert.same({ 0, 0 }, { convert_after(4), convert_after(600) })
        assert.is_table(database_session.exchange(other, WRITE, ID, batch, {})[1])
      end
      assert.equal("3", format())
    end)

    it("closes it after a silent minute, converts, and admits no further one", function()
      for _ = 1, 12 do assert.equal(0, convert_after(5)) end
      assert.same({ DONE, "4" }, { convert_after(5), format() })
      assert.same({}, database_session.exchange(other, WRITE, ID, 1, {}))
      assert.error_matches(function() server:sql "select phub.admit(3)" end, "has format 4")
    end)
  end)

  it("shows states as `phub state get` does, seed " .. SEED, function()
    math.randomseed(SEED)
    local states = { "\xc0", "\xc7\x03\x03\x7f\x05\x90", "\xca\xbf\xc0\0\0", "\x82\x02\xc3\x01\xc2", "\x80",
      core.state_pack { 0 / 0, core.new_ref(), ("x"):rep(70000) } }
    for _ = 1, 150 do states[#states + 1] = core.state_pack(random_value(3)) end
    local lines = {}
    for i, packed in ipairs(states) do
      store("é" .. i, packed)
      lines[i] = assert(state_json.encode("h", "é" .. i, packed))
    end
    assert.equal("", server:sql(([[
      set client_encoding = 'UTF8';
      select line, s from jsonb_array_elements($json$[%s]$json$) line left join phub.states s on id = line->>'id'
      where to_jsonb(s) - 'id_bytes' is distinct from line - 'revision' ]]):format(table.concat(lines, ","))))
  end)

  it("shows NUL as bytes, and a damaged state as null", function()
    for i, packed in ipairs { "\x92\xa1\0" .. core.state_pack(2.0), "\xdd\xff\xff\xff\xff", "\xa5x", "\xc1" } do
      store(i .. "\255", packed)
    end
    assert.equal('1\\377|[{"$bytes": "00"}, 2.0]\n2\\377|\n3\\377|\n4\\377|',
      server:sql "select id, state from phub.states order by id")
  end)
end)
