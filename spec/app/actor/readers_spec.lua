-- The options `reads` and `created_by`.
--
-- PHUB_SPEC_SEEDS=n: the number of random histories with each storage, from PHUB_SPEC_SEED on.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(1, 20)
local FIRST = require "spec.support.seed"
local FRONT = 4

local ACTS = {
  call = function() return actor "counter" "other":add() end,
  read = function() return actor "counter" "other":get() end,
  cast = function() return actor "counter"("other", { cast = true }):add() end,
  step = function() actor.step("s", function() end) end,
  timer = function() actor.after(1, "add") end,
  delete = function() actor.delete() end,
  row = function() actor.rows "log":append(1) end,
  send = function() phub.process.send(phub.process.self(), 1) end,
  request = function() require "phub.http".request { url = "http://bank.test/" } end,
}

local function declare_counter(name, options)
  options.state, options.reads, options.sleep_after = { n = 0 }, { "get", "slow", "act", "who", "check", "spin" }, 1000
  options.public, options.allow = { add = "", who = "a: integer?, b: string?" },
    function(user) return user.sub == "ann" end
  local Counter = actor(name, options)
  local function count() return options.rows and actor.rows "log":count() end
  function Counter.open() end
  function Counter:add(ms, ending)
    self.n, self.is_half_done = self.n + 1, true
    if options.rows then actor.rows "log":put(self.n, self.n) actor.rows "log":put("last", self.n) end
    if ending == "fail" then error "as planned" end
    if ms then actor.step("wait", function() phub.process.sleep(ms) end) end
    if ending == "suspend" then error "as planned" end
    self.is_half_done = nil
    return self.n
  end
  function Counter:get()
    _G.assert(not self.is_half_done and (not options.rows or count() == self.n + math.min(self.n, 1)))
    self.n = self.n + 100
    return self.n - 100
  end
  function Counter:slow() -- is preempted
    local began = core.now()
    repeat until core.now() > began + 40
    if options.rows and self.n > 0 then
      local _, keys = actor.rows "log":list { last = 2 }
      _G.assert(actor.rows "log":get "last" == self.n and keys[1] == self.n and count() == self.n + 1)
    end
    return self.n
  end
  function Counter.act(_, what) ACTS[what]() end
  function Counter.who(_, a, b) return { name = actor.name(), caller = actor.caller(), a = a, b = b } end
  function Counter.refuse() return nil, "no" end
  function Counter:check() _G.assert(self:refuse()) end
  function Counter.spin() while true do end end -- luacheck: ignore 542
end

local function serve(storage, nodes)
  declare_counter("counter", {})
  declare_counter("ledger", { rows = { log = {} } })
  declare_counter("account", { created_by = { "open" } })
  local Client = actor("client", {})
  function Client.ask(_, type_name, name) return _G.assert(actor(type_name)(name):get()) end
  function Client.add_and_get(_, name)
    actor "counter"(name, { cast = true }):add(500)
    return actor "counter"(name):get()
  end
  function Client.call_and_fail(_, type_name, method)
    local target = actor(type_name) "x"
    target[method](target)
    error "as planned"
  end
  local number = tonumber(phub.node.self():match "%d+")
  local own = number ~= FRONT and storage .. "/" .. number or nil
  actor.start { cluster_size = nodes, runs_children = number ~= FRONT, storage = storage:find "^postgresql:" and
    storage or own }
end

local function start(storage, nodes)
  return testing.cluster { nodes = nodes, timeout = 600000, node = { heartbeat_timeout = 2000 },
    setup = function() serve(storage, math.min(nodes, 3)) end }
end

local function call(node, id, method, options, ...)
  return node:run(function(...)
    local target = actor(id:match "^%a+")(id:match ":(.*)", options)
    return target[method](target, ...)
  end, ...)
end

local function exists(node, id) return node:run(function() return core.child_exists("actors", id, 1000) end) == true end

local function start_clients()
  local history = { running = 0, reads = 0 }
  _G.history = history
  for _, type_name in ipairs { "counter", "ledger" } do
    local begun, seen = 0, 0 -- the increments that have begun, and the highest count that any call has returned
    local function operate(number, round)
      local least, kind = seen, math.random(10)
      local result, err
      if number == 1 then
        begun = begun + 1
        local ms, ending = math.random(4) == 1 and math.random(300) or nil, kind == 1 and "fail" or nil
        result = actor(type_name)("x", { key = "k" .. round, timeout = 600000 }):add(ms, ending)
        if ending then begun = begun - 1 else _G.assert(result == begun, "a wrong count") end
      elseif kind == 1 then
        result = actor "client"(type_name, { key = number .. "/" .. round, timeout = 600000 }):ask(type_name, "x")
        _G.assert(result, "a method could not read")
      else
        local counter = actor(type_name) "x"
        result, err = counter[kind == 2 and "slow" or "get"](counter)
        _G.assert(result or err.code == "timeout" or err.code == "partitioned", err)
        history.reads = history.reads + (result and 1 or 0)
      end
      _G.assert(not result or result >= least and result <= begun, ("%s, not %d to %d"):format(result, least, begun))
      seen = math.max(seen, result or 0)
    end
    for number = 1, 3 do
      history.running = history.running + 1
      phub.process.spawn(function()
        for round = 1, math.huge do
          local ok, err = pcall(operate, number, round)
          history.problem = history.problem or not ok and tostring(err) or nil
          if history.must_stop then break end
          phub.process.sleep(core.now() // 5000 % 3 == 0 and 2500 or math.random(200))
        end
        history.running = history.running - 1
      end)
    end
  end
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

for storage, new_storage in pairs(STORAGES) do
  describe("a reader with " .. storage, function()
    after_each(folders.remove)

    it("is linearizable and shows only committed changes, under random faults", function()
      testing.seeds(SEEDS, function()
        local c <close> = start(new_storage(), FRONT)
        c:slow(1, 10)
        c[FRONT]:run(start_clients)
        c:faults { n = 8, nodes = { 1, 2, 3 }, kinds = { "kill", "stop", "pause", "cut" } }
        c[FRONT]:run(function() _G.history.must_stop = true end)
        c:sleep(30000)
        local history = c[FRONT]:run(function() return _G.history end)
        assert.same({ 0 }, { history.running, history.problem })
        assert.is_true(history.reads > 20)
      end, FIRST)
    end)

    it("answers while the actor waits or is suspended, and after a cast of its caller", function()
      local c <close> = start(new_storage(), 3)
      for _, id in ipairs { "counter:a", "ledger:a" } do
        call(c[1], id, "add")
        call(c[1], id, "add", { cast = true }, 5000, "suspend")
        for _ = 1, 12 do
          for n = 1, 3 do assert.equal(1, call(c[n], id, "get", { timeout = 500 })) end
          c:sleep(900)
        end
      end
      assert.equal(1, call(c[1], "client:c", "add_and_get", nil, "b"))
    end)

    it("creates no actor, stores no key, and wakes a sleeper only for its rows", function()
      local c <close> = start(new_storage(), 3)
      assert.same({ 0, 0, 0 }, { call(c[1], "counter:a", "get"), call(c[1], "ledger:a", "slow"),
        call(c[1], "client:c", "ask", nil, "counter", "a") })
      call(c[1], "counter:a", "get", { cast = true })
      c:sleep(3000)
      assert.is_false(exists(c[1], "counter:a") or exists(c[1], "ledger:a"))
      for n = 1, 2 do
        call(c[1], "counter:a", "add")
        call(c[1], "ledger:a", "add")
        c:sleep(5000)
        assert.same({ n, n }, { call(c[2], "counter:a", "get", { key = "k" }), call(c[2], "ledger:a", "slow") })
        assert.is_nil((c[1]:run(phub.get_pid, "actors", "counter:a")))
      end
    end)
  end)
end

describe("on one node", function()
  local c
  before_each(function() c = start(folders.new(), 1) end)
  after_each(function()
    c:close()
    folders.remove()
  end)

  it("a reader cannot act, and a failing one leaves its actor as it is", function()
    call(c[1], "ledger:a", "add")
    for what in pairs(ACTS) do
      assert.matches("reader", tostring(select(2, call(c[1], "ledger:a", "act", nil, what)).reason[2]))
    end
    assert.equal("no", select(2, call(c[1], "ledger:a", "check")).reason)
    assert.equal("timeout", select(2, call(c[1], "ledger:a", "spin", { timeout = 50 })).code)
    c:sleep(5000) -- would not end beside a reader that still runs
    assert.equal(1, call(c[1], "ledger:a", "get"))
    assert.is_false(exists(c[1], "counter:other"))
  end)

  it("a reader and a refusal with no_actor are no effect, and a creation is one", function()
    local function failure(name, ...) return select(2, call(c[1], "client:" .. name, "call_and_fail", nil, ...)) end
    assert.is_true(failure("a", "counter", "get").rolled_back)
    assert.is_true(failure("a", "account", "add").rolled_back)
    assert.is_true(failure("b", "account", "open").suspended)
  end)

  it("only the methods of created_by create an actor, and no_actor stores no key", function()
    for _, method in ipairs { "add", "get" } do
      assert.equal("no_actor", select(2, call(c[1], "account:a", method, { key = "k" })).reason)
    end
    c:sleep(3000)
    assert.is_false(exists(c[1], "account:a"))
    assert.is_true(call(c[1], "account:a", "open"))
    for _ = 1, 2 do assert.equal(1, call(c[1], "account:a", "add", { key = "k" })) end
  end)

  it("the gateway offers a public reader by GET, after allow", function()
    local function get(path, user) return c[1]:request { path = path, user = { sub = user or "ann" } } end
    assert.same({ name = "x", caller = "ann", a = 7, b = "7" }, get "/counter/x/who?a=7&b=7".json)
    assert.same({ 403, 400, 405, 422 }, { get("/counter/x/who", "bob").status, get "/counter/x/who?a=x".status,
      get "/counter/x/add".status, get "/account/x/who".status })
    local paths = get "/_openapi".json.paths
    assert.same({ "counter.read.who" }, { paths["/counter/{name}/who"].get.operationId,
      paths["/counter/{name}/add"].get })
    assert.matches("no_actor", paths["/account/{name}/add"].post.description)
  end)
end)

describe("a reader", function()
  after_each(folders.remove)

  local function shelf(options)
    local folder = options.folder or folders.new()
    return testing.cluster { nodes = 1, setup = function()
      local Shelf = actor("shelf", { rows = { books = {} }, reads = { "order", "watch" },
        state_version = options.version, migrate_state = function() error "cannot migrate" end })
      function Shelf:fill()
        for i = 1, 50 do self["book" .. i] = i % 2 end
        actor.rows "books":append "first"
      end
      function Shelf.fail() error "as planned" end
      local function order(self)
        local by_pairs, by_next = {}, {}
        for name in pairs(self) do by_pairs[#by_pairs + 1] = name end
        for name in next, self do by_next[#by_next + 1] = name end
        table.sort(by_next, function(a, b) return self[a] < self[b] end)
        return { by_pairs, by_next }
      end
      Shelf.order, Shelf.order_in_method = order, order
      actor("sign", { state = { a1 = 1, b2 = 1, c3 = 0, d4 = 0, e5 = 1, f6 = 0 }, reads = { "order" } }).order = order
      function Shelf.watch()
        for _ = 1, 200 do
          phub.process.sleep(0)
          _G.assert(actor.rows "books":get(1) == "first")
        end
      end
      actor.start { storage = folder }
    end }
  end

  it("traverses and sorts as a method does, also on a node where no actor has run", function()
    local c <close> = shelf {}
    assert.same({ { "a1", "b2", "c3", "d4", "e5", "f6" }, { "c3", "d4", "f6", "a1", "b2", "e5" } },
      call(c[1], "sign:a", "order"))
    call(c[1], "shelf:a", "fill")
    assert.same(assert(call(c[1], "shelf:a", "order_in_method")), call(c[1], "shelf:a", "order"))
  end)

  it("keeps its rows while a failing method restarts the actor", function()
    local c <close> = shelf {}
    call(c[1], "shelf:a", "fill")
    assert.same({ true }, { c[1]:run(function()
      phub.process.spawn(function()
        for _ = 1, 5 do actor "shelf" "a":fail() end
      end)
      return actor "shelf" "a":watch()
    end) })
  end)

  it("fails at once if phub's own code raises, as it does for damaged records", function()
    local c <close> = shelf {}
    call(c[1], "shelf:a", "fill")
    c[1]:run(function() require "phub.app.actor.state.states".decode = function() error "the record is damaged" end end)
    for _, id in ipairs { "shelf:a", "sign:absent" } do
      local _, err = call(c[1], id, "order")
      assert.equal("exit", err.code)
      assert.matches("the record is damaged", err.reason[2])
    end
  end)

  it("says that its actor cannot start", function()
    local folder = folders.new()
    do
      local old <close> = shelf { folder = folder }
      call(old[1], "shelf:a", "fill")
    end
    local c <close> = shelf { folder = folder, version = 2 }
    assert.matches("does not run %(state%)", select(2, call(c[1], "shelf:a", "order")).message)
  end)
end)

describe("the options reads and created_by", function()
  it("must list methods", function()
    assert.error_matches(function() actor("bad_reads", { reads = { get = true } }) end, "a list of names of methods")
    assert.error_matches(function()
      testing.cluster { nodes = 1, setup = function()
        actor("typo", { reads = { "gett" } }).get = function() end
        actor.start()
      end }
    end, "reads: actor type typo has no method")
  end)
end)

describe("a reader on a starting node", function()
  it("waits for the node's quorum, and later fails at once without one", function()
    local cluster <close> = start(folders.new(), 3)
    assert.equal(1, call(cluster[2], "counter:x", "add"))
    cluster[1]:kill()
    cluster[1]:start()
    assert.is_true(cluster[1]:run(function() return phub.is_partitioned "actors" end))
    assert.same({ 1 }, { call(cluster[1], "counter:x", "get", { timeout = 20000 }) })
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(60000)
    assert.equal("partitioned", select(2, call(cluster[1], "counter:x", "get", { timeout = math.huge })).code)
  end)
end)
