-- skip: thread valgrind (real nodes and PostgreSQL)
-- A deploy that adds a field to `state` has to say what existing actors get.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local APP = [[
local actor = require "phub.actor"
local Wallet = actor("wallet", { public = { get = "", later = "", clear = "" }, %s })
function Wallet:get() return self.limit or "none" end
function Wallet:clear() self.limit, self.coupon = nil, nil end
function Wallet:close() actor.delete() end
function Wallet:show() return self end
function Wallet:peek() return self end
function Wallet:later()
  if %s then actor.after(50, "later") else self.limit = self.limit or "unlimited" end
end
]]
local OLD, ADDED = "state = { spent = 0 }", "state = { spent = 0, limit = 100 }"
local DEFAULT = ADDED .. ", defaults = { limit = 50 }"
local MIGRATED = ADDED .. ", state_version = 2, migrate_state = function(saved) saved.limit = 70 end"
local REFUSAL = "adds limit to state.*defaults = { limit = %.%.%. }.*state_version = 2"

local function file_of(options)
  local path = folders.new() .. "/app.lua"
  folders.write(path, APP:format(options, options == OLD))
  return path
end

local function get(name) return actor "wallet"(name):get() end

local function call_method(name, method)
  local wallet = actor "wallet"(name)
  return assert(wallet[method](wallet))
end

describe("a field that a deploy adds to state", function()
  after_each(gateway.finish)

  for kind, storage in pairs { directory = false, database = "postgresql://simulated/wallets" } do
    it("keeps the node from starting, until it has a default or a migration, with a " .. kind, function()
      local cluster <close> = testing.cluster { nodes = 1, actors = { file_of(OLD), storage = storage or nil } }
      assert.equal("none", cluster[1]:run(get, "a"))
      assert.equal("none", cluster[1]:run(get, "b"))
      for _ = 1, 2 do assert.error_matches(function() cluster:deploy(file_of(ADDED)) end, REFUSAL) end
      cluster:deploy(file_of(DEFAULT))
      assert.same({ 50, 100 }, { cluster[1]:run(get, "a"), cluster[1]:run(get, "new") })
      cluster:deploy(file_of((MIGRATED:gsub("spent", "other"))))
      assert.equal(70, cluster[1]:run(get, "b"))
    end)
  end

  for kind, storage in pairs { directory = false, database = "postgresql://simulated/wallets" } do
    for _, nodes in ipairs { 1, 3 } do
      it(("passes while the type has no actors, on %d nodes with a %s"):format(nodes, kind), function()
        local cluster <close> = testing.cluster { nodes = nodes, actors = { file_of(OLD), storage = storage or nil } }
        cluster[1]:run(function() assert(actor "wallet" "gone":get()) end)
        cluster[1]:run(function() assert(actor "wallet" "gone":close()) end)
        cluster:deploy(file_of(ADDED))
        assert.equal(100, cluster[1]:run(get, "a"))
        local ok, err = pcall(cluster.deploy, cluster, file_of "state = { spent = 0, limit = 100, other = 1 }")
        assert.is_false(ok)
        assert.matches("adds other to state.*may do nothing$", tostring(err):match "[^\n]*")
      end)
    end

    it("is filled in after a migration, unless an earlier version has had it, with a " .. kind, function()
      local function version(number, state, step)
        return file_of(("state = { %s }, state_version = %d, migrate_state = function(saved) %s end, " ..
          'reads = { "peek" }'):format(state, number, step or ""))
      end
      local first = file_of "state = { spent = 0, coupon = 10 }"
      local cluster <close> = testing.cluster { nodes = 1, actors = { first, storage = storage or nil } }
      local function call(name, method) return cluster[1]:run(call_method, name, method) end
      for _, name in ipairs { "awake", "asleep" } do call(name, "clear") end
      cluster:deploy(version(2, "spent = 0, limit = 100"))
      assert.equal(100, call("awake", "get"))
      call("awake", "clear")
      cluster:deploy(version(3, "spent = 0, coupon = 10, limit = 100, tags = {}, rate = 1", "saved.rate = false"))
      local expected = { spent = 0, limit = 100, tags = {}, rate = false }
      assert.same(expected, call("asleep", "peek"))
      assert.equal(2, cluster[1]:run(function() return actor "wallet".count { where = { { "rate", "=", false } } } end))
      assert.same(expected, call("asleep", "show"))
      assert.same({ spent = 0, tags = {}, rate = false }, call("awake", "show"))
    end)
  end

  local function version(number, state)
    return file_of(("state = { %s }, state_version = %d, migrate_state = function() end, reads = { 'peek' }")
      :format(state, number))
  end

  it("is filled in while the only node that has run the version of the state is down", function()
    local cluster <close> = testing.cluster { nodes = 3, actors = file_of(OLD) }
    cluster:deploy(version(2, "coupon = 10"), { nodes = { 1 } })
    for name = 1, 20 do cluster[1]:run(call_method, name, "clear") end
    cluster[1]:stop()
    cluster:deploy(version(3, "coupon = 10, limit = 100"), { nodes = { 2, 3 } })
    for name = 1, 20 do assert.equal(100, cluster[3]:run(call_method, name, "peek").limit) end
  end)

  it("is filled in by a node that has missed the version of the state", function()
    local cluster <close> = testing.cluster { nodes = 3, actors = file_of(OLD) }
    cluster[3]:stop()
    cluster:deploy(version(2, "coupon = 10"), { nodes = { 1, 2 } })
    cluster[1]:run(call_method, "a", "clear")
    cluster:deploy(version(3, "coupon = 10, limit = 100"), { nodes = { 3 } })
    cluster[3]:start()
    assert.same({ limit = 100 }, cluster[3]:run(call_method, "a", "peek"))
  end)

  it("is stored once in the existing actors under --dev, so that a method can clear it", function()
    local storage, node = folders.new(), nil
    local function serve(options, ...)
      if node then node.process:signal "term" end
      if node then node.process:wait(gateway.MS) end
      node = gateway.serve(file_of(options), { storage = storage, args = { ... } }):await_ready()
    end
    local function call(path) return (select(2, node:post("/wallet/" .. path))) end
    serve(OLD, "--dev")
    assert.same({ "none", "none" }, { call "a/get", call "b/get" })
    serve(ADDED, "--dev")
    node.process:expect_error "app.lua:2: .*filled in limit"
    assert.equal(100, call "a/get")
    call "a/clear"
    assert.equal("none", call "a/get")
    serve(ADDED, "--dev")
    assert.equal("none", call "a/get")
    serve(ADDED)
    assert.same({ "none", 100 }, { call "a/get", call "b/get" })
  end)

  it("is never refused in a rollback", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of(ADDED) }
    for _, options in ipairs { OLD, ADDED, MIGRATED, "state = { earlier = 1 }" } do
      cluster:deploy(file_of(options))
    end
    assert.equal("none", cluster[1]:run(get, "a"))
  end)

  it("is refused again once a migration has been rolled back", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of(OLD) }
    cluster:deploy(file_of(MIGRATED))
    cluster:deploy(file_of(OLD))
    cluster[1]:run(get, "a")
    assert.error_matches(function() cluster:deploy(file_of(ADDED)) end, "adds limit to state.*state_version = 2")
  end)

  it("is refused by a node with an empty directory, which asks the others", function()
    local cluster <close> = testing.cluster { nodes = 2, actors = file_of(OLD) }
    cluster[1]:run(get, "a")
    cluster.actors.file = file_of(ADDED)
    assert.error_matches(function() cluster:add() end, REFUSAL)
  end)

  it("passes on a node that has missed the deploy which had it", function()
    local cluster <close> = testing.cluster { nodes = 3, actors = file_of(OLD) }
    cluster[1]:run(get, "a")
    cluster:deploy(file_of(DEFAULT), { nodes = { 1 } })
    cluster:deploy(file_of(ADDED), { nodes = { 3 } })
    assert.equal(100, cluster[3]:run(function()
      return require "phub.app.actor.base.registry".get "wallet".state.limit
    end))
  end)

  it("is refused if it replaces a default, or if its type is declared after the start", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of "defaults = { limit = 1 }" }
    local function declare(state)
      local Late = require "phub.actor"("late", { state = state })
      function Late:touch() self.spent = 1 end
      assert(Late(1):touch())
    end
    cluster[1]:run(get, "a")
    cluster[1]:run(declare, { spent = 0 })
    assert.error_matches(function() cluster:deploy(file_of "state = { limit = 1 }") end, REFUSAL)
    cluster:deploy(file_of "")
    assert.error_matches(function() cluster[1]:run(declare, { spent = 0, limit = 1 }) end, "late: .*adds limit")
  end)

  it("passes without actors in real nodes, and phub check knows what a migration fills in", function()
    local postgres = servers.postgres()
    finally(function() postgres:stop() end)
    for _, storage in ipairs { folders.new(), postgres:create "no_actors" } do
      local node = gateway.serve(file_of(OLD), { storage = storage }):await_ready()
      node.process:signal "term"
      node.process:wait(gateway.MS)
      node = gateway.serve(file_of(ADDED), { storage = storage }):await_ready()
      assert.equal(100, (select(2, node:post "/wallet/a/get")))
      local later = file_of "state = { limit = 100, tags = {} }, state_version = 2, migrate_state = function() end"
      local check = gateway.phub { "check", later, "--strict", "--at", node.name }
      assert.equal(0, check:wait(gateway.MS).code, check.out .. check.errors)
      node.process:kill()
    end
  end)

  it("keeps a task from starting until the search for actors has passed", function()
    local function with_task(options)
      local file = file_of(options .. ", sleep_after = 1000") -- the owner's start must not hold up the task's
      folders.write(file, folders.read(file) .. [[
        function Wallet:begin() self.task = actor.task "mail" end
        function Wallet.tasks.mail()
          require "phub.process".sleep(20000)
          require "phub.http".request { url = "http://mail.test/" }
        end
        local find = require "phub.app.find"
        local execute = find.execute
        function find.execute(...) -- a slow search, during which the sleep ends
          require "phub.process".sleep(30000)
          return execute(...)
        end ]])
      return file
    end
    local requests = 0
    local cluster <close> = testing.cluster { nodes = 1, actors = with_task(OLD), http = function()
      requests = requests + 1
      return {}
    end }
    cluster[1]:run(call_method, "a", "begin")
    cluster:sleep(10000)
    assert.error_matches(function() cluster:deploy(with_task(ADDED)) end, REFUSAL)
    assert.equal(0, requests)
    cluster:deploy(with_task(OLD))
    cluster:sleep(60000)
    assert.equal(1, requests)
  end)

  it("ends phub serve with PostgreSQL, before a due timer has run without the field", function()
    local postgres = servers.postgres()
    finally(function() postgres:stop() end)
    local storage = postgres:create "added_fields"
    local function serve(options) return gateway.serve(file_of(options), { storage = storage }) end
    local old = serve(OLD):await_ready()
    assert.equal(200, (old:post "/wallet/a/later"))
    old.process:signal "term"
    old.process:wait(gateway.MS)
    local refused = gateway.phub {
      "serve", file_of(ADDED), "--storage", storage, "--http", "127.0.0.1:0", "--trust-local", "--name", gateway.name(),
    }
    assert.equal(1, refused:wait(gateway.MS).code)
    assert.matches("app.lua:2: .*" .. REFUSAL, refused.errors)

    postgres:sql("drop table phub.state_field; create role guest; grant select, insert on phub.session to guest",
      "added_fields")
    assert.same({ 200, 50 }, { table.unpack({ serve(DEFAULT):await_ready():post "/wallet/a/get" }, 1, 2) })
    assert.equal("t", postgres:sql("select has_table_privilege('guest', 'phub.state_field', 'insert')", "added_fields"))
  end)
end)
