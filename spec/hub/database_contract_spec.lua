-- The contract of core/hub/host/database.h. The same examples run on the simulated database and on PostgreSQL, and both have to
-- give the same replies to random requests. PHUB_SPEC_FULL=1 sends more of these, and PHUB_SPEC_SEED=n others.
local core = require "phub.core"
local database_session = require "spec.support.database_session"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local exchange, open = database_session.exchange, database_session.open

local WRITE, READ = 1, 2
local CREATE, ABANDON, STOP, CLAIM, PROPOSE, SAVE, RECORD, RESPEC, RELEASE, DELETE, UNLIST, CLOSE, DECLARE =
  1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13
local IMPORT, RENEW, KEEP, TOKEN = 14, 16, 17, 27
local FIND, LOAD, SESSIONS, MARKS, DUE, LIST, STOPS = 20, 21, 22, 23, 24, 25, 26
local SET_UPTIME, UPTIME, SEGMENT = 18, 28, 29
local TAKE, AND_LOAD = -1, 1
local NO, DONE, BUSY, MARKED, ASLEEP, AGAIN, CREATED = 0, 1, 2, 3, 4, 6, 7
local NEVER = math.maxinteger
local SEED = require "spec.support.seed"

local function examples(connect)
  local db, a, b
  before_each(function()
    db = connect()
    a, b = open(db), open(db)
  end)
  after_each(function() db:close() end)

  it("answers a repeated batch with its first outcome, and applies it once", function()
    local create = { CREATE, "x", n = 1, a = "spec" }
    assert.equal(DONE, a:write(create))
    assert.equal(DONE, b:write { STOP, "x" })
    assert.equal(DONE, a:transmit(1, create))
    assert.same({}, b:read { FIND, "x" })
  end)

  it("ignores a batch that arrives after a later one", function()
    a:start "x"
    a:write { SAVE, "x", a = "old" }
    a:write { SAVE, "x", a = "new" }
    assert.equal("closed", a:transmit(3, { SAVE, "x", a = "old" }))
    assert.same({ "spec", "new" }, a:read { LOAD, "x" })
  end)

  it("gives a row to one session, until that is closed and refused", function()
    a:start "x"
    assert.equal(BUSY, b:write { CLAIM, "x" })
    assert.equal(NO, b:write { SAVE, "x", a = "theirs" })
    assert.equal(NO, b:write { CLOSE, n = a.id, m = a.batch - 1 })
    assert.equal(DONE, b:write { CLOSE, n = a.id, m = a.batch })
    assert.equal("closed", a:read { FIND, "x" })
    assert.equal("closed", a:write { SAVE, "x", a = "late" })
    assert.same({ "x" }, b:read { DUE, n = -1, m = 0 })
    assert.equal(DONE, b:write { CLAIM, "x" })
    assert.same({ "spec" }, b:read { LOAD, "x" })
  end)

  it("keeps the highest uptime", function()
    assert.same({}, a:read { UPTIME })
    for _, ms in ipairs { 1, 3, 2 } do assert.equal(NO, a:write { SET_UPTIME, n = ms, a = "at " .. ms }) end
    assert.same({ { "at 3" }, {} }, { b:read { UPTIME }, b:read { LIST } })
  end)

  it("creates no row for a claim", function()
    assert.equal(NO, a:write { CLAIM, "x" })
    assert.same({}, a:read { LIST })
  end)

  it("marks a held row for a stop, and deletes it with its records when it is released", function()
    a:start "x"
    a:write({ SAVE, "x", a = "state" }, { RECORD, "x", a = "key", b = "value" })
    assert.equal(MARKED, b:write { STOP, "x" })
    assert.equal(BUSY, b:write { STOP, "x" })
    assert.same({ "x" }, a:read { MARKS })
    a:write { RELEASE, "x", n = NEVER }
    a:start "x"
    assert.same({ "spec" }, a:read { LOAD, "x" })
  end)

  it("withdraws a start only if it has saved nothing", function()
    for _, id in ipairs { "x", "y" } do
      a:start(id)
      a:write { ABANDON, id, n = 1, m = 1 }
    end
    a:write { SAVE, "y", a = "state" }
    a:write({ RELEASE, "x" }, { RELEASE, "y" })
    assert.same({ "y" }, a:read { LIST })
  end)

  it("lists a sleeper once it is due", function()
    a:start "x"
    a:write { RELEASE, "x", n = 100 }
    assert.equal(ASLEEP, b:write { CREATE, "x", n = 2, a = "other" })
    assert.same({}, b:read { DUE, n = -1, m = 99 })
    assert.same({ "x" }, b:read { DUE, n = -1, m = 100 })
  end)

  it("takes a free row, and none that is held or being started or stopped", function()
    for _, id in ipairs { "asleep", "own", "stopped" } do a:start(id) end
    a:write({ SAVE, "stopped", a = "state", m = 1 }, { CREATE, "new", n = 1, a = "spec" })
    b:write { STOP, "stopped" }
    a:write({ RELEASE, "asleep", n = 100 }, { RELEASE, "stopped" })
    for _, id in ipairs { "own", "new", "stopped" } do
      for _, session in ipairs { a, b } do assert.equal(BUSY, session:write { TAKE, id, a = "other" }, id) end
    end
    assert.equal(DONE, b:write { TAKE, "asleep", a = "other" })
    assert.equal(DONE, b:write { SAVE, "asleep", a = "state" })
    assert.same({ "spec", "state" }, a:read { LOAD, "asleep" })
  end)

  it("reserves a missing row, which outlasts its holder only with a state", function()
    for _, id in ipairs { "closed", "kept", "released", "saved" } do
      assert.equal(CREATED, a:write { TAKE, id, n = 1, a = "spec" })
    end
    assert.same({ BUSY, BUSY }, { b:write({ CLAIM, "closed" }, { CREATE, "kept", a = "spec" }) })
    a:write({ SAVE, "kept", a = "state" }, { SAVE, "saved", a = "state" })
    a:write({ RELEASE, "released" }, { RELEASE, "saved", n = 100 })
    b:write { CLOSE, n = a.id, m = -1 }
    assert.same({ "kept", "saved" }, b:read { LIST })
    assert.same({ "kept" }, b:read { DUE, n = -1, m = 99 })
  end)

  it("loads the rows of claims after their commit, also for a repeated batch", function()
    for _, id in ipairs { "x", "y", "z" } do
      a:start(id)
      a:write({ SAVE, id, a = "state " .. id }, { RECORD, id, a = "key", b = "value" })
      a:write { RELEASE, id, n = NEVER }
    end
    local ops = { { CLAIM, "x" }, { CLAIM, "y", m = AND_LOAD }, { TAKE, "z", m = AND_LOAD, a = "other" } }
    for _ = 1, 2 do
      local loaded = {}
      for i, row in ipairs(exchange(db, WRITE, b.id, 1, ops)) do loaded[i] = ("%d %q"):format(row[1], row[6]) end
      assert.equal([[0 "\1\1\1" 2 "spec" 2 "state y" 2 "key" 3 "spec" 3 "state z" 3 "key"]], table.concat(loaded, " "))
    end
    assert.same({}, exchange(db, WRITE, b.id, 3, ops))
  end)

  it("creates a static child once for each spec", function()
    assert.equal(DONE, a:write { PROPOSE, "x", n = 1, m = 11, a = "spec" })
    a:write { DELETE, "x" }
    assert.equal(NO, a:write { PROPOSE, "x", n = 2, m = 11, a = "spec" })
    assert.equal(NO, a:write { PROPOSE, "x", n = 1, m = 13, a = "older" })
    assert.equal(DONE, a:write { PROPOSE, "x", n = 3, m = 13, a = "newer" })
  end)

  it("takes any bytes as ids, keys and states", function()
    local id, key = "'); drop schema phub cascade; --\0\255\\", {}
    for i = 1, 3000 do key[i] = string.pack("j", math.random(0)) end
    a:start(id)
    a:write({ SAVE, id, a = id }, { RECORD, id, a = table.concat(key), b = id })
    assert.same({ "spec", id, table.concat(key) }, a:read { LOAD, id, m = 1 })
  end)

  it("settles with an empty batch whether an earlier transmission counts", function()
    assert.equal(DONE, a:write { CREATE, "x", a = "spec" })
    assert.equal(DONE, a:transmit(1))
    assert.same({}, { a:write() })
    assert.same({}, { a:transmit(2, { STOP, "x" }) })
    assert.same({ "x" }, a:read { LIST })
  end)

  it("numbers the rows of a load by the request's operations, also when it opens a session", function()
    a:start "x"
    local rows = exchange(db, WRITE, b.id, 0, { { CLAIM, "absent" }, { CLAIM, "x", m = AND_LOAD } })
    assert.same({ 2, "spec" }, { rows[2][1], rows[2][6] })
  end)

  it("tells the holder that a stop has waited for its deletion", function()
    a:start "x"
    b:write { STOP, "x" }
    assert.equal(MARKED, a:write { DELETE, "x" })
  end)

  it("imports free rows", function()
    a:write({ IMPORT, "y", n = 7, a = "spec" }, { SAVE, "y", a = "state" }, { RECORD, "y", a = "key", b = "value" },
      { IMPORT, "x", a = "spec" }, { SAVE, "x" })
    assert.same({ "spec", "state", "key" }, b:read { LOAD, "y" })
    assert.same({ "spec" }, b:read { LOAD, "x" })
    assert.same({ "x" }, b:read { DUE, n = -1, m = 6 })
  end)

  it("loads many records in pages, and leaves none to the next child of the id", function()
    a:start "x"
    a:fill("x", 6000)
    local count, pages = a:count_records "x"
    assert.same({ 6001, true }, { count, pages > 1 })
    assert.same({ "spec", "state", "\xa1t" }, b:read { LOAD, "x" })
    assert.equal(DONE, a:write { DELETE, "x" })
    for _, op in ipairs { { LOAD, "x" }, { TOKEN, "x" }, { LIST }, { DUE, n = -1 } } do assert.same({}, b:read(op)) end
    assert.same({ NO, NO }, { b:write { CLAIM, "x" }, b:write { STOP, "x" } })
    repeat until b:write { CREATE, "x", a = "spec" } ~= AGAIN
    b:write { CLAIM, "x" }
    b:fill("x", 0)
    assert.equal(1, (b:count_records "x"))
  end)

  it("loads a bare state without timers, but with an actor's incarnation and the summary of its rows", function()
    a:start "x"
    a:fill("x", 3)
    a:write({ SAVE, "x", a = "state" }, { RECORD, "x", a = "\xc4\1I", b = "1" },
      { RECORD, "x", a = "\xc4\1W", b = "2" })
    assert.same({ "spec", "state", "\xc4\1I", "\xc4\1W" }, b:read { LOAD, "x", m = 2 })
  end)

  it("loads a stub for a segment, and its body on request", function()
    local name, body = "\xc4\x11s" .. (">i8i8"):pack(1, -2), "\xc4\x04body"
    a:start "x"
    a:write({ SAVE, "x", a = "state" }, { RECORD, "x", a = name, b = body })
    local values = {}
    for _, row in ipairs(exchange(db, READ, b.id, b.batch, { { LOAD, "x", m = 1 } })) do values[row[6]] = row[7] end
    assert.equal("\xce" .. (">I4"):pack(#body), values[name])
    assert.same({ body }, b:read { SEGMENT, "x", n = 1, m = -2 })
    assert.same({ {}, {} }, { b:read { SEGMENT, "x", n = 1, m = 2 }, b:read { SEGMENT, "y", n = 1, m = -2 } })
  end)

  it("lists children in pages", function()
    local ops = {}
    for i = 1, 1001 do ops[i] = { DECLARE, ("%04d"):format(i), m = 1, a = "spec" } end
    exchange(db, WRITE, a.id, 1, ops)
    for _, kind in ipairs { LIST, DUE } do
      assert.equal(1000, #b:read { kind })
      assert.same({ "1001" }, b:read { kind, "1000" })
    end
  end)

  it("lists so many children with their specs and metadata, but no more than about 4 MB", function()
    local function list(after, count)
      local found = {}
      for _, row in ipairs(exchange(db, READ, b.id, b.batch, { { LIST, after, n = count } })) do
        if row[6] ~= "" then table.insert(found, row[6] .. row[7]:sub(1, 4)) end
      end
      return found
    end
    for _, id in ipairs { "a", "b", "c", "d" } do a:write { CREATE, id, n = 1, a = id .. " spec ", b = "meta" } end
    assert.same({ "b spec meta", "c spec meta", "b", "c" }, list("a", 2))
    for _, id in ipairs { "x", "y", "z" } do a:write { CREATE, id, n = 1, a = "big ", b = id:rep(3 << 20) } end
    assert.same({ "big xxxx", "big yyyy", "x", "y" }, list("d", 10))
  end)
end

local function pick(list) return list[math.random(#list)] end

local IDS = { "a", "b", "c\0", "\255" }
local KINDS = { CREATE, CREATE, ABANDON, STOP, CLAIM, CLAIM, CLAIM, PROPOSE, SAVE, SAVE, RESPEC, RELEASE, DELETE,
  UNLIST, DECLARE, RENEW, KEEP, KEEP, TAKE, TAKE }

local function random_write(all, own)
  local ops = {}
  for _, id in ipairs(IDS) do
    local kind, bytes = pick(KINDS), "v" .. math.random(100)
    local op = { kind, id, n = math.random(0, 3), m = math.random(0, 1), a = bytes, b = pick { "", "meta" } }
    if kind == STOP then op.n = math.random(-1, 3) end
    if kind == RELEASE then op.n = pick { 0, 5, 9, NEVER } end
    if kind == PROPOSE or kind == DECLARE then op.m = math.random(3) end
    if math.random(2) == 1 then ops[#ops + 1] = op end
    for _ = 1, ops[#ops] == op and (kind == SAVE or kind == KEEP) and math.random(0, 3) or 0 do
      ops[#ops + 1] = { RECORD, id, a = pick { "k", "\xc4l" }, b = pick { "", bytes, "w" } }
    end
  end
  for i = 1, pick { 0, 16 } do ops[#ops + 1] = { CLAIM, "absent" .. i } end -- a large batch is written as sets
  local other = pick(all)
  if math.random(15) == 1 and other ~= own then
    ops[#ops + 1] = { CLOSE, n = other.id, m = pick { -1, other.batch, other.batch + 1 } }
  end
  return ops
end

describe("the database of a hub", function()
  local server, hubs = nil, 0
  setup(function() server = servers.postgres() end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)

  local function connect(url)
    local db = assert(core.database_connect(url))
    hubs = hubs + 1
    assert(db:attach("hub" .. hubs))
    return db
  end

  describe("when simulated", function() examples(connect) end)
  describe("on PostgreSQL", function() examples(function() return connect(server.url) end) end)

  it("gives the same replies to random requests in both, seed " .. SEED, function()
    math.randomseed(SEED)
    for _ = 1, os.getenv "PHUB_SPEC_FULL" and 200 or 8 do
      local simulated <close> = connect()
      local real <close> = connect(server.url)
      local function both(...)
        local rows = exchange(real, ...)
        assert.same(rows, exchange(simulated, ...), require "spec.support.values".line { ... })
        return rows[1] ~= nil
      end
      local function begin() return open(real, simulated) end
      local all = { begin(), begin() }
      for _ = 1, 100 do
        local i = math.random(#all)
        local s, step = all[i], pick { 1, 1, 1, 1, 1, 1, 1, 1, 0, 2 }
        local is_open = both(WRITE, s.id, s.batch + step, random_write(all, s))
        if is_open then s.batch = s.batch + step elseif step == 1 then all[i] = begin() end
        local reads = { { SESSIONS }, { MARKS }, { LIST, pick(IDS) }, { DUE, pick(IDS), n = pick { -1, 0 }, m = 5 } }
        reads[#reads + 1] = { STOPS, n = math.random(4) }
        reads[#reads + 1] = { TOKEN, pick(IDS) }
        reads[#reads + 1] = { LIST, pick { "", "a", "c" }, n = math.random(3) }
        for _, id in ipairs(IDS) do reads[#reads + 1] = { LOAD, id, m = math.random(0, 2) } end
        both(READ, all[i].id, all[i].batch, reads)
      end
    end
  end)
end)
