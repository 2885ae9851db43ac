-- What depends on the storage, with a directory and with PostgreSQL, and phub.sql.
local phub = require "phub"
local timing = require "spec.bench.breadth.timing"

local actor = phub.actor
local once, often, list_of = timing.once, timing.often, timing.list_of
local PATIENT, HOUR = { timeout = 600000 }, 3600000

local function key_of(i) return "key" .. i * 7919 % 1000003 end

local function rows(n)
  local Book = actor("book", { rows = { lines = {}, latest = { keep = n } }, reads = { "line", "page" } })
  local WORK = {}
  function WORK.put(lines, i) lines:put(key_of(i), { user = "user" .. i, text = "hello, world" }) end
  function WORK.append(lines, i) lines:append { user = "user" .. i, text = "hello, world" } end
  function WORK.get(lines, i) assert(lines:get(key_of(i))) end
  function WORK.delete(lines, i) lines:delete(key_of(i)) end
  function WORK.put_and_count(lines, i) return lines:put(key_of(i), i), lines:count() end
  function WORK.put_and_list(lines, i) return lines:put(key_of(i), i), lines:list { last = 1 } end
  function WORK.pop(lines) lines:delete(select(2, lines:list { first = 1 })[1]) end
  function WORK.clear(lines) lines:clear() end
  function WORK.scan(lines)
    local from
    repeat from = select(2, lines:list { from = from, first = 1000 })[1000] until not from
  end
  function Book.work(_, collection, name, count)
    local lines = actor.rows(collection)
    for i = 1, count do WORK[name](lines, i) end
  end
  function Book.line() return actor.rows "lines":get(key_of(1)) end
  function Book.page() return #actor.rows "lines":list { from = "key5", first = 50 } end
  actor.start { storage = timing.storage }
  local function time(what, items, name, ...)
    local work = { ... }
    once(what, items, function() assert(Book(name, PATIENT):work(table.unpack(work))) end)
  end
  assert(Book("first", PATIENT):work("lines", "put", 1))
  time("append", n, "queue", "lines", "append", n)
  time("put", n, "map", "lines", "put", n)
  time("get, of a tenth", n // 10, "map", "lines", "get", n // 10)
  time("list, all pages", n, "map", "lines", "scan", 1)
  often("a method that puts one row, a call", 1, function() assert(Book "map":work("lines", "put", 1)) end)
  often("a reader of one row, a call", 1, function() assert(Book "map":line()) end)
  often("a reader of 50 rows, a call", 1, function() assert(Book "map":page()) end)
  time("delete", n, "map", "lines", "delete", n)
  time("put and count, of a tenth", n // 10, "counted", "lines", "put_and_count", n // 10)
  time("put and list, of a tenth", n // 10, "listed", "lines", "put_and_list", n // 10)
  time("list and delete the first, of a tenth", n // 10, "queue", "lines", "pop", n // 10)
  time("clear", n, "queue", "lines", "clear", 1)
  assert(Book("feed", PATIENT):work("latest", "append", n))
  time("append beyond keep, of a tenth", n // 10, "feed", "latest", "append", n // 10)
end

local function states(n)
  local Room = actor("room", { state = { n = 0 }, reads = { "get" } })
  local Audited = actor("audited", { state = { n = 0 }, history = math.min(n, 1000) })
  function Room:add() self.n = self.n + 1 end
  function Room:get() return self.n end
  function Audited:add() self.n = self.n + 1 end
  function Room:fill() self.guests = list_of(n, function(i) return { name = "user" .. i, seat = i } end) end
  function Room.set_timers(_, from, to, ms)
    for i = from, to do actor.after(ms, "add", i) end
  end
  function Room.cancel_timers()
    for i = 1, n do actor.cancel("add", i) end
  end
  actor.start { storage = timing.storage }
  local large, timed = Room("large", PATIENT), Room("timed", PATIENT)
  assert(large:fill() and timed:set_timers(1, n, HOUR))
  often("a write, for an entry of the state", n, function() assert(large:add()) end)
  often("a reader, for an entry of the state", n, function() assert(large:get()) end)
  often("a write beside the timers, a call", 1, function() assert(timed:add()) end)
  timing.baseline("a write beside the timers, a call", "without", 1, function() assert(Room "empty":add()) end)
  often("one more timer, a call", 1, function() assert(timed:set_timers(n, n, HOUR)) end)
  once("a restart, for a timer", n, function() assert(phub.restart_child("actors", "room:timed") and timed:add()) end)
  once("actor.cancel", n, function() assert(timed:cancel_timers()) end)
  once("timers that fire", n, function()
    assert(Room("due", PATIENT):set_timers(1, n, 1))
    while Room("due", PATIENT):get() < n do phub.process.sleep(50) end
  end)
  for _ = 1, n do assert(Audited(1):add()) end
  often("a write with a history, a call", 1, function() assert(Audited(1):add()) end)
end

local function finds(n)
  local Lot, Rare = actor("lot", {}), actor("rare", {})
  function Lot:offer(price) self.price = price end
  function Rare:offer() self.price = 1 end
  actor.start { storage = timing.storage }
  assert(Rare("only", PATIENT):offer())
  local function offer(i) return { Lot(i, PATIENT), "offer", i * 7919 % 10007 } end
  once("new actors, 100 at once", n, function()
    for first = 0, n - 1, 100 do
      assert(actor.all(list_of(100, function(i) return offer(first + i) end)))
    end
  end)
  local function read_pages(query)
    repeat query.after = assert(Lot.find(query)).next until not query.after
  end
  often("the first page by name, a call", 1, function() assert(Lot.find { limit = 50 }) end)
  often("the first page by a field, for an actor", n, function() assert(Lot.find { limit = 50, order = "-price" }) end)
  often("count, for an actor", n, function() assert(Lot.count() == n) end)
  often("the only actor of another type, a call", 1, function() assert(#Rare.find() == 1) end)
  once("all pages by name", n, function() read_pages {} end)
  once("all pages by a field without an index", n, function() read_pages { order = "price" } end)
end

local function queries(n)
  local sql = require "phub.sql"
  local db = sql.pool(timing.storage, { max_size = 32 << 20 })
  local plain = assert(require "luasql.postgres".postgres():connect(timing.storage))
  assert(plain:execute(([[
    create table sales (id bigint primary key, item text, price float8, sold timestamptz, details jsonb, tags text[]);
    insert into sales select i, 'item ' || i, i / 100.0, now(), jsonb_build_object('size', i), array['a', 'b']
      from generate_series(1, %d) i;
    create table notes (id bigint, text text)]]):format(n)))
  local Till = actor("till", {})
  function Till.insert(_, count)
    return db:once(function(tx)
      for i = 1, count do tx:query("insert into notes values ($1, $2)", i, "paid") end
    end)
  end
  function Till.read() return #assert(db:read "select id, item, price from sales") end
  actor.start { storage = timing.folder .. "/storage" }
  local function read_plainly(text)
    local cursor = assert(plain:execute(text))
    repeat until not cursor:fetch({}, "a")
  end
  for _, query in ipairs {
    { "one row, a call", 1, "select item from sales where id = 7" },
    { "rows of numbers and text", n, "select id, item, price from sales" },
    { "rows with a time", n, "select id, sold from sales" },
    { "rows with jsonb", n, "select id, details from sales" },
    { "rows with an array", n, "select id, tags from sales" },
  } do
    often("read " .. query[1], query[2], function() assert(db:read(query[3])) end)
    timing.baseline("read " .. query[1], "LuaSQL, as text", query[2], function() read_plainly(query[3]) end)
  end
  local ids, records = list_of(n, math.abs), list_of(n, function(i) return { id = i } end)
  often("an item of sql.array", n, function() assert(db:read("select cardinality($1::bigint[])", sql.array(ids))) end)
  often("an item of sql.json", n, function() assert(db:read("select jsonb_array_length($1)", sql.json(records))) end)
  local bytes = ("\0\1\2\255"):rep(n * 25)
  often("100 bytes of sql.bytes, there and back", n, function()
    assert(db:read("select $1::bytea", sql.bytes(bytes)))
  end)
  often("a row that a method reads", n, function() assert(Till(1):read() == n) end)
  for _, count in ipairs { 1, n // 10 } do
    local what = count == 1 and "once with one statement, a call" or "once with a statement for a tenth"
    often(what, count, function() assert(Till(1, PATIENT):insert(count)) end)
    timing.baseline(what, "LuaSQL", count, function()
      plain:execute "begin"
      for i = 1, count do assert(plain:execute(("insert into notes values (%d, 'paid')"):format(i))) end
      plain:execute "commit"
    end)
  end
  often("reads at once, of a tenth", n // 10, function()
    assert(phub.future.all(list_of(n // 10, function()
      return phub.future.async(function() return assert(db:read "select 1") end)
    end)))
  end)
end

local groups = { { name = "sql", counts = "rows", size = 500, run = queries, has_database = true } }
for _, group in ipairs {
  { name = "rows", counts = "rows", size = 1000, run = rows },
  { name = "states", counts = "entries or timers", size = 100, run = states },
  { name = "find", counts = "actors", size = 1000, run = finds },
} do
  table.insert(groups, group)
  table.insert(groups, { name = group.name .. "-postgres", counts = group.counts, size = group.size, run = group.run,
    has_database = true })
end
return groups
