-- Everyday requests, each for the application in spec/app/bench/work/everyday.lua and as one SQL statement that returns JSON.
-- Each reply is checked, and must show every change that was acknowledged before its request began.
local workloads = {}

---@class bench.operation
---@field path string
---@field body? string  makes the request a POST
---@field is_user? boolean  it has a user's token instead of the backend's secret
---@field statement string  among workloads.STATEMENTS
---@field parameters any[]
---@field check? fun(reply: any)  raises if the reply is wrong

---@class bench.workload
---@field name string
---@field count integer  of the operations in a round of a full run
---@field data bench.operation[]  what the workload needs beforehand; workloads may share it
---@field next fun(memory: table): bench.operation  `memory` is what the client knows of one system's data

local RECORDS, THREADS, CHATS, DOCS, CALENDARS, TIMERS, PAGE = 1000, 6, 3, 48, 3, 2000, 50

local function list_of(count, make)
  local list = {}
  for i = 1, count do list[i] = make(i) end
  return list
end

local function ten(pattern)
  return table.concat(list_of(10, function(i) return (pattern:gsub("#", i - 1)) end), ", ")
end

local NEW_RECORD = ten "'00000000' || lpad(k::text, 8, '0') || # || repeat('x', 83)"

workloads.SCHEMA = ([[
  create table records (key int primary key, %s);
  create table posts (thread int, key int, %s, primary key (thread, key));
  create table counts (name text primary key, count int);
  create table messages (chat text, n int, author text, at bigint, edited bool, text text, primary key (chat, n));
  create table docs (name text primary key, doc jsonb);]]):format(ten "field# text", ten "field# text")

workloads.STATEMENTS = {
  load_record = "insert into records select k, " .. NEW_RECORD .. " from cast($1 as int) k",
  read_record = "select row_to_json(r) from records r where key = $1",
  insert = "with p as (insert into posts select $1, k, " .. NEW_RECORD ..
    " from generate_series($2::int, $3) k) select $3",
  scan = "select json_agg(r) from (select " .. ten "field#" ..
    " from posts where thread = $1 and key >= $2 order by key limit $3) r",
  post = [[
    with c as (insert into counts values ($1, $2) on conflict (name) do update set count = counts.count + $2
        returning count),
      m as (insert into messages select $1, n, 'user' || n % 50, 1700000000000 + n, false, n || repeat(' some words', 7)
        from c, generate_series(count - $2 + 1, count) n)
    select count from c]],
  page = [[select json_agg(r order by n) from
    (select n, author, at, edited, text from messages where chat = $1 order by n desc limit 50) r]],
  load_doc = [[
    insert into docs select $1, jsonb_build_object('n', 0, 'items', jsonb_agg(jsonb_build_object('id', i,
      'name', 'the article number ' || i, 'price', i + 0.99, 'stock', i % 90, 'tags', array['new', 'group' || i % 20],
      'done', false))) from generate_series(1, $2) i]],
  change_doc = [[
    update docs set doc = jsonb_set(doc, '{n}', to_jsonb((doc->'n')::int + 1)) where name = $1 returning doc->'n']],
  read_doc = "select doc->'n' from docs where name = $1",
  all_items = "select doc->'items' from docs where name = $1",
  load_count = "insert into counts values ($1, $2)",
  read_count = "select count from counts where name = $1",
}
for i = 0, 9 do
  workloads.STATEMENTS["update" .. i] =
    ("update records set field%d = $2 where key = $1 returning to_json($2::text)"):format(i)
end

-- ---- YCSB A, C and E

local function field_of(version, key, i) return ("%08d%08d%d"):format(version, key, i) .. ("x"):rep(83) end

local weights = { [0] = 0 } -- summed up: rank r has the weight 1 / r^0.99
for rank = 1, RECORDS do weights[rank] = weights[rank - 1] + rank ^ -0.99 end

-- The popular keys are scattered.
local function zipfian()
  local x, rank = math.random() * weights[RECORDS], 1
  while weights[rank] < x do rank = rank + 1 end
  return rank * 617 % RECORDS + 1
end

local function versions_of(memory, key)
  memory[key] = memory[key] or { sent = {}, done = {} }
  return memory[key].sent, memory[key].done
end

local function read_record(memory, is_user)
  local key = zipfian()
  local sent, done = versions_of(memory, key)
  local least = table.move(done, 0, 9, 0, {})
  local function check(record)
    for i = 0, 9 do
      local field = record["field" .. i]
      local version = tonumber(field:sub(1, 8))
      assert(version >= (least[i] or 0) and version <= (sent[i] or 0), "a stale field")
      assert(field == field_of(version, key, i), "a wrong field")
    end
  end
  return { path = ("/record/%d/read"):format(key), is_user = is_user, statement = "read_record", parameters = { key },
    check = check }
end

-- A field has one update under way at most, so its versions are written in order.
local function update_record(memory)
  local key, i = zipfian(), math.random(0, 9)
  local sent, done = versions_of(memory, key)
  if sent[i] ~= done[i] then return update_record(memory) end
  sent[i] = (sent[i] or 0) + 1
  local value = field_of(sent[i], key, i)
  local function check(reply)
    assert(reply == value, "a wrong field")
    done[i] = sent[i]
  end
  return { path = ("/record/%d/update"):format(key), body = ('{"field":"field%d","value":"%s"}'):format(i, value),
    statement = "update" .. i, parameters = { key, value }, check = check }
end

local function read_or_update(memory)
  if math.random(2) == 1 then return read_record(memory) end
  return update_record(memory)
end

local function insert(thread, from, to)
  return { path = ("/thread/%d/insert"):format(thread), body = ('{"from":%d,"to":%d}'):format(from, to),
    statement = "insert", parameters = { thread, from, to },
    check = function(key) assert(key == to, "a wrong key") end }
end

local function scan_or_insert(memory)
  local thread, from, count = math.random(THREADS), zipfian(), math.random(100)
  if math.random(20) == 1 then
    memory.last_key = (memory.last_key or 2 * RECORDS) + 1
    return insert(thread, memory.last_key, memory.last_key)
  end
  local function check(rows)
    assert(#rows == count, "a wrong number of rows")
    for i, row in ipairs(rows) do assert(row.field9 == field_of(0, from + i - 1, 9), "a wrong row") end
  end
  return { path = ("/thread/%d/scan?from=%d&count=%d"):format(thread, from, count), statement = "scan",
    parameters = { thread, from, count }, check = check }
end

-- ---- Chats, documents and calendars

-- The check of a counter to which the request adds `step`.
local function counter(memory, name, step)
  local least = (memory[name] or 0) + step
  return function(n)
    assert(n >= least, "a stale counter")
    memory[name] = math.max(memory[name] or 0, n)
  end
end

local function post(memory, chat, count)
  local name = "chat" .. chat
  return { path = ("/chat/%s/post"):format(name), body = ('{"count":%d}'):format(count), statement = "post",
    parameters = { name, count }, check = counter(memory, name, count) }
end

local function page(memory)
  local name = "chat" .. math.random(CHATS)
  local check_last = counter(memory, name, 0)
  local function check(rows)
    assert(#rows == PAGE, "a wrong number of rows")
    for i, row in ipairs(rows) do assert(row.n == rows[1].n + i - 1, "a wrong row") end
    check_last(rows[PAGE].n)
  end
  return { path = ("/chat/%s/page"):format(name), statement = "page", parameters = { name }, check = check }
end

local function doc_name(kb, number) return ("doc%d-%d"):format(kb, number or math.random(DOCS)) end

local function docs(kb)
  return list_of(DOCS, function(number)
    local name = doc_name(kb, number)
    return { path = ("/doc/%s/load"):format(name), body = ('{"count":%d}'):format(10 * kb), statement = "load_doc",
      parameters = { name, 10 * kb } }
  end)
end

local function change_doc(memory, kb)
  local name = doc_name(kb)
  return { path = ("/doc/%s/change"):format(name), body = "{}", statement = "change_doc", parameters = { name },
    check = counter(memory, name, 1) }
end

local function read_doc(memory)
  local name = doc_name(10)
  return { path = ("/doc/%s/read"):format(name), statement = "read_doc", parameters = { name },
    check = counter(memory, name, 0) }
end

local function all_items()
  local name = doc_name(10)
  return { path = ("/doc/%s/all"):format(name), statement = "all_items", parameters = { name },
    check = function(items) assert(#items == 100 and items[19].price == 19.99, "wrong items") end }
end

-- In PostgreSQL, the reminders would be rows that the statement does not touch.
local function view_calendar()
  local name = "calendar" .. math.random(CALENDARS)
  return { path = "/calendar/" .. name, statement = "read_count", parameters = { name },
    check = function(count) assert(count == TIMERS, "a wrong view") end }
end

local DATA = {
  records = list_of(RECORDS, function(key)
    return { path = ("/record/%d/load"):format(key), body = "{}", statement = "load_record", parameters = { key } }
  end),
  threads = list_of(THREADS, function(thread) return insert(thread, 1, RECORDS + 100) end),
  chats = list_of(CHATS, function(chat) return post({}, chat, 300) end),
  calendars = list_of(CALENDARS, function(number)
    return { path = ("/calendar/calendar%d/load"):format(number), body = ('{"count":%d}'):format(TIMERS),
      statement = "load_count", parameters = { "calendar" .. number, TIMERS } }
  end),
  small_docs = docs(1),
  large_docs = docs(10),
}

---@type bench.workload[]
workloads.ALL = {
  { name = "ycsb-a", count = 1000, data = DATA.records, next = read_or_update },
  { name = "ycsb-c", count = 1000, data = DATA.records, next = read_record },
  { name = "ycsb-c-user", count = 1000, data = DATA.records,
    next = function(memory) return read_record(memory, true) end },
  { name = "ycsb-e", count = 200, data = DATA.threads, next = scan_or_insert },
  { name = "view-2000-timers", count = 500, data = DATA.calendars, next = view_calendar },
  { name = "page-of-50", count = 500, data = DATA.chats, next = page },
  { name = "append-300", count = 500, data = DATA.chats,
    next = function(memory) return post(memory, math.random(CHATS), 1) end },
  { name = "state-1k-change", count = 500, data = DATA.small_docs,
    next = function(memory) return change_doc(memory, 1) end },
  { name = "state-10k-change", count = 500, data = DATA.large_docs,
    next = function(memory) return change_doc(memory, 10) end },
  { name = "state-10k-reader", count = 500, data = DATA.large_docs, next = read_doc },
  { name = "state-10k-as-json", count = 500, data = DATA.large_docs, next = all_items },
}

return workloads
