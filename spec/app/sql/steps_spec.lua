-- What the journal makes of reads and transactions, on simulated nodes.
-- quick: SQL
local actor = require "phub.actor"
local new_collector = require "spec.app.support.collector"
local scripted = require "spec.app.sql.scripted"
local testing = require "phub.testing"

local INSERT = 'db:once(function(tx) tx:query "insert" end)\n'

describe("steps of phub.sql", function()
  local cluster, seen, answers

  local function start(nodes)
    if cluster then cluster:close() end
    seen, answers = {}, {}
    cluster = testing.cluster { nodes = nodes, actors = "spec/app/sql/app.lua", rehearse = true,
      setup = { "spec.app.sql.scripted", "connect" },
      sql = function(text, parameters)
        table.insert(seen, text)
        if answers[text] then return answers[text](parameters) end
      end }
  end

  local function call(...) return cluster[1]:run(scripted.call, ...) end
  local function failure(...) return (select(2, call(...))) end
  local function why() return cluster[1]:run(scripted.why) end
  local function violate() return nil, { sqlstate = "23505", constraint = "key" } end

  local function deploy(text)
    cluster[1]:run(function() _G.DEPLOYED = text end)
    cluster:sleep(40000)
  end

  before_each(function() start(1) end)
  after_each(function()
    cluster:close()
    cluster = nil
  end)

  it("gives the test plain parameters, and the method its rows and count", function()
    function answers.echo(parameters) return { parameters }, 7 end
    assert.same({ { { "a", 5, { x = 1 }, { "\0" } } }, 7 }, call [[return db:once(function(tx)
      return tx:query("echo", "a", sql.time(5), sql.json { x = 1 }, sql.array { sql.bytes "\0" })
    end)]])
    assert.same({ true }, call("return " .. INSERT))
    assert.same({ "echo", "insert" }, seen)
  end)

  it("sets the locals of a transaction's function in a replay, also after a failure", function()
    answers.insert = violate
    assert.same({ "1 before" }, call [[
      local list, stage = {}, nil
      db:once(function() table.insert(list, 1) end, { name = "list" })
      db:once(function(tx) stage = "before" tx:query "insert" stage = "after" end)
      return list[1] .. " " .. stage]]) -- a rehearsal that differed would fail the test
  end)

  it("hides an error that a transaction's function has caught, also in a replay", function()
    assert.same({ true }, call [[
      local _, err = db:once(function() return pcall(error, "open sesame", 0) end)
      return require "phub.app.once".is_caught_error(err)]]) -- a rehearsal that differed would fail the test
  end)

  it("fails a method that raises after a read, a failed transaction or a step that only reads", function()
    answers.insert = violate
    for _, text in ipairs { 'db:read "select"', INSERT, 'db:once(function() return nil, "no" end)',
      'db:once(function() error "bug" end)', 'actor.step("look", function() end, { read_only = true })' } do
      assert.is_true(failure(text .. ' error "bug"').rolled_back, text)
    end
  end)

  it("counts a step as an effect once it runs without read_only", function()
    call('actor.step("look", function() process.sleep(1e6) end, { read_only = true })', 1, { timeout = 100 })
    cluster[1]:kill()
    function cluster.options.setup() _G.DEPLOYED = 'actor.step("look", function() end) error "bug"' end
    cluster[1]:start()
    cluster:sleep(20000)
    assert.matches('"suspended"', why())
  end)

  it("shows the results of other steps as they were returned", function()
    failure [[actor.step("a", function() return 1, nil, "x" end) actor.step("b", function() end) error "bug"]]
    assert.matches('a..: 1, nil, .?"x.?"".*b..: done', why())
  end)

  it("suspends after a commit, and shows neither parameters nor rows", function()
    function answers.echo(parameters) return { parameters } end
    assert.is_true(failure [[db:read("echo", 6 * 123456789123)
      db:once(function(tx) return tx:query("echo", 6 * 123456789123) end, { name = "pay" }) error "bug"]].suspended)
    cluster:sleep(10000)
    assert.same({ "echo", "echo" }, seen)
    assert.matches("sql.read..: 1 row.*sql.once pay..: committed", why())
    assert.not_matches(tostring(6 * 123456789123), why() .. cluster:log())
  end)

  it("makes a failed transaction again in a suspended method, but not one that it has passed", function()
    answers.insert, answers.other = violate, violate
    assert.is_true(failure([[db:once(function(tx) tx:query "other" end, { name = "other" })
      actor.step("pay", function() end) self.n = 1 assert(]] .. INSERT .. ")").suspended)
    answers = {}
    assert.same({ 1 }, call "return self.n")
    assert.same({ "other", "insert", "insert" }, seen)
  end)

  it("repeats a conflict, and keeps an error that the function has caught", function()
    function answers.insert() return nil, { sqlstate = #seen < 3 and "40001" or "23505" } end
    assert.equal("23505", call 'return db:once(function(tx) pcall(tx.query, tx, "insert") end)'[2].sqlstate)
    assert.equal(3, #seen)
  end)

  it("refuses what the function must not do, and undoes its changes", function()
    for text, pattern in pairs {
      ['actor "script"(2, { key = "k" }):run ""'] = "cannot call", ['actor "script"(2):peek ""'] = "cannot call",
      ['actor "script"(2, { cast = true }):run ""'] = "cannot call", ["process.sleep(1)"] = "cannot call",
      ['http.request { url = "http://a.test/" }'] = "cannot call", ["process.spawn(print)"] = "cannot call",
      ['db:read "select"'] = "use tx:query", ["self.n = 5"] = "has changed the field", ["row.n = 5"] = "a row of notes",
      ['tx:query "; /* a /* b */ */ -- c\\n Commit"'] = "transaction control", ['tx:query "--"'] = "is empty",
      ['tx:query("a", {})'] = "%$1 is a table", ['tx:query("a", 1, "\\0")'] = "%$2 has a NUL",
      ["sql.array { 1, nil, 3 }"] = "without holes", ["return print"] = "not_serialisable",
      ['tx:query "SET search_path = a"'] = "SET LOCAL", ['tx:query "set local.user = 1"'] = "SET LOCAL",
      ['coroutine.wrap(function() tx:query "a" end)()'] = "process.wrap",
      ["sql.json { at = sql.time(5) }"] = "sql.json: .*at",
    } do
      local results = assert(call(([[actor.rows "notes":put(1, { n = 0 }) local row = actor.rows "notes":get(1)
        local _, err = pcall(db.once, db, function(tx) %s end) return tostring(err), self.n + row.n]]):format(text)))
      assert.matches(pattern, results[1])
      assert.equal(0, results[2])
    end
    assert.same({}, seen)
  end)

  it("queries from coroutines with which the function waits", function()
    call [[db:once(function(tx) process.wrap(function() tx:query "a" end)()
      for _ in coroutine.wrap(function() tx:query "b" end) do end end)]]
    assert.same({ "a", "b" }, seen)
  end)

  it("lets other processes read, but no reader or view", function()
    assert.same({}, cluster[1]:run(scripted.eval, 'return db:read "select"'))
    assert.error_matches(function() cluster[1]:run(scripted.eval, INSERT) end, "only in a method")
    local _, err = cluster[1]:run(function() return actor "script"(1):peek 'db:read "select"' end)
    assert.matches("a reader cannot", tostring(err))
    call "self.n = 1"
    assert.equal(500, cluster[1]:request { path = "/script/1", backend = true }.status)
    assert.matches("a view cannot", cluster:log())
  end)

  it("takes unnamed transactions from one place only, also through a helper", function()
    assert.same({}, call("for _ = 1, 3 do " .. INSERT .. " end"))
    local helper = "local function save() return " .. INSERT .. "end\n"
    assert.matches("a name to the one that you have added", tostring(failure(helper .. "save()\nsave()")))
    assert.equal(4, #seen)
  end)

  it("gives a recorded result to no other read, transaction or step after a deploy", function()
    local read = 'db:read("select", 1) '
    assert.is_true(failure(read .. INSERT .. 'error "bug"').suspended)
    for text, pattern in pairs {
      ['db:read("select", 2)'] = "other parameters", [read .. 'actor.step("sql.once", print)'] = "differs",
      [read .. 'db:once(function(tx) tx:query "audit" end)\n' .. INSERT] = "a name to the one that you have added",
      [read .. 'db:once(function(tx) tx:query "audit" end, { name = "audit" })' .. INSERT] = "sql.once audit",
    } do
      deploy(text)
      assert.matches(pattern, why())
    end
    deploy(read .. INSERT)
    assert.not_matches('"suspended"', why())
    assert.same({ "select", "insert" }, seen)
  end)

  it("does not repeat a transaction that a deploy names, and puts after a new unnamed one", function()
    local helper = "local function save(text, name) db:once(function(tx) tx:query(text) end, { name = name }) end\n" ..
      "local function wrap(fn, name) db:once(function(tx) fn(tx) end, { name = name }) end\n"
    for _, form in ipairs { 'db:once(function(tx) tx:query %q end, { name = %q })\n', "save(%q, %q)\n",
      "wrap(function(tx) tx:query %q end, %q)\n" } do
      start(1)
      assert.is_true(failure(helper .. form:format("insert", nil) .. 'error "bug"').suspended)
      for _, text in ipairs { "insert", "edited insert" } do
        deploy(helper .. form:format("audit", nil) .. form:format(text, "old"))
        assert.matches("sql.once old could repeat it", why())
      end
      deploy(helper .. form:format("insert", nil) .. form:format("audit", "new"))
      assert.same({ "insert", "audit" }, seen)
    end
  end)

  it("continues after an edit of the only transaction, or a new setting in an unnamed one", function()
    assert.is_true(failure(INSERT .. 'error "bug"').suspended)
    deploy 'db:once(function(tx) tx:query "edited" end)'
    deploy(nil)
    assert.is_true(failure [[local host = HOST or "first" db:once(function(tx) tx:query(host) end)
      assert(HOST) db:once(function(tx) tx:query "audit" end, { name = "audit" })]].suspended)
    cluster[1]:run(function() _G.HOST = "second" end)
    cluster:sleep(40000)
    assert.same({ "insert", "first", "audit" }, seen)
  end)

  it("runs a task's transaction whole and once, wherever its node crashes", function()
    local between = 0
    for ms = 0, 40, 0.75 do
      start(1)
      cluster[1]:run(function()
        actor "script"(1):begin 'db:once(function(tx) tx:query "a" tx:query "b" end) db:read "c"'
      end)
      cluster:sleep(ms)
      if #seen == 3 then break end
      if #seen == 2 then between = between + 1 end
      cluster[1]:kill()
      cluster[1]:start()
      cluster:sleep(20000)
      assert.same({ "a", "b", "c" }, seen)
    end
    assert.is_true(between > 0)
  end)

  it("makes a span for each attempt, without its parameters", function()
    local collector, exported = new_collector(), ""
    cluster:close()
    cluster = testing.cluster { nodes = 1, actors = "spec/app/sql/app.lua", sql = violate,
      http = function(request)
        collector:receive(request.json)
        exported = exported .. request.body
        return {}
      end,
      setup = function()
        local env = { OTEL_EXPORTER_OTLP_ENDPOINT = "http://collector.test/" }
        require "phub.app.trace.settings".getenv = function(name) return env[name] end
        scripted.connect()
      end }
    call 'db:read("select", "secret") db:once(function() end, { name = "pay" })'
    cluster:sleep(10000)
    local read = collector:named "sql.read"[1]
    assert.same({ "script.run", "script.run > sql.once pay", "script.run > sql.read" }, collector:paths(read.traceId))
    assert.equal("23505", read.attributes["error.type"])
    assert.not_matches("secret", exported)
  end)

  it("raises on a simulated node without the option sql", function()
    cluster:close()
    cluster = testing.cluster { nodes = 1, actors = "spec/app/sql/app.lua", setup = { "spec.app.sql.scripted",
      "connect" } }
    assert.matches("no effect.*a function sql", tostring(failure(INSERT)))
    assert.matches("no effect.*a function sql", tostring(failure 'db:read "select"'))
  end)
end)
