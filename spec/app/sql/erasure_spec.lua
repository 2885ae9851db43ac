-- also: thread (a thread establishes each connection)
-- An erasure clears the outcomes of its actor in phub_sql.once. A real node and a real PostgreSQL.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local scripted = require "spec.app.sql.scripted"
local servers = require "spec.support.servers"
local testing = require "phub.testing"
require "spec.support.valgrind_nodes"

local MS = 60000 * require "spec.support.slower"
local ERASE = "actor.delete { erase = true }"

local function keep(text) return ("db:once(function() return %q end) "):format(text) end

-- On a node: it gets no answer to its next COMMIT, and notices that once MAY_GO_ON is set.
local function miss_next_commit()
  local driver = { pool = { lease = function() end }, settings = {} }
  local sessions = getmetatable(require "phub.app.sql.session".new(driver))
  local commit = sessions.commit
  _G.MAY_GO_ON = false
  function sessions.commit(...)
    sessions.commit = commit
    commit(...)
    while not _G.MAY_GO_ON do require "phub.process".sleep(20) end
    return nil, require "phub.core".error("noconnection", "lost")
  end
end

for _, storage in ipairs { "directories", "PostgreSQL" } do
  describe("an erasure, with " .. storage, function()
    local postgres, cluster, node

    local function call(name, text) return assert(node:run(scripted.call, text, name)) end

    local function begin_task(name, text)
      node:run(function() assert(require "phub.actor" "script"(name):begin(text)) end)
    end

    local function copies(text)
      local query = "select count(*) from phub_sql.once where position('%s' in outcome) > 0"
      return tonumber(postgres:sql(query:format(text)))
    end

    local function await_copies(text, count) eventually(function() return copies(text) == count end, MS) end

    setup(function()
      postgres = servers.postgres()
      postgres:sql("create table orders (n int); create schema phub_sql;" .. require "phub.app.sql.claims".TABLES)
      cluster = testing.cluster { real = true, nodes = 1, timeout = MS,
        actors = { "spec/app/sql/app.lua", storage = storage == "PostgreSQL" and postgres.url or nil } }
      node = cluster[1]
      local url, unused = postgres.url, postgres:create "unused"
      node:run(function() _G.UNUSED = require "phub.sql".pool(unused) end)
      node:run(scripted.connect, url, { timeout = MS, max_size = 100 })
    end)

    teardown(function()
      cluster:close()
      postgres:stop()
      os_process.finish()
    end)

    it("clears the outcomes of its actor, of earlier lives and of tasks, and no others", function()
      call("ann", keep "ann: earlier" .. "actor.delete()")
      call("ann", keep "ann: method" .. 'db:once(function() return nil, "ann: refusal" end, { name = "other" })')
      call("anna", keep "other actor")
      postgres:sql [[insert into phub_sql.once select id || n, began, outcome
        from phub_sql.once, generate_series(1, 1200) n where position('ann: method' in outcome) > 0]]
      begin_task("ann", keep "ann: task")
      begin_task("ann", "pcall(process.sleep, 1e9) process.sleep(7000) " .. keep "late cleanup")
      await_copies("ann: task", 1)
      call("ann", keep "ann: last" .. ERASE)
      await_copies("ann: ", 0)
      eventually(function() return postgres:sql "select count(*) from phub_sql.once" == "1207" end, MS)
      await_copies("late cleanup", 0)
      assert.equal(1, copies "other actor")
      eventually(function()
        return node:run(function() return not require "phub".child_lookup("actors", "_erasures:script") end)
      end, MS)
    end)

    it("spares an outcome that a new actor with the same id still awaits", function()
      call("bob", keep "bob: old" .. ERASE)
      node:run(miss_next_commit)
      node:run(scripted.call,
        'self.got, self.err = db:once(function(tx) tx:query "insert into orders values (1)" return "new" end)',
        "bob", { cast = true })
      await_copies("bob: old", 0)
      assert.equal("1", postgres:sql "select count(*) from orders")
      node:run(function() _G.MAY_GO_ON = true end)
      assert.same({ "new" }, call("bob", "return self.got, self.err and tostring(self.err)"))
      assert.equal("1", postgres:sql "select count(*) from orders")
    end)

    if storage ~= "directories" then return end

    it("in another cluster suspends a method that awaits the outcome, and never reports a failure to it", function()
      local other <close> = testing.cluster { real = true, nodes = 1, timeout = MS, actors = "spec/app/sql/app.lua" }
      other[1]:run(scripted.connect, postgres.url, { timeout = MS })
      node:run(miss_next_commit)
      node:run(scripted.call, [[
        local function order(tx) tx:query "insert into orders values (2)" return "eve: order" end
        repeat local _, has_ordered = pcall(db.once, db, order) until has_ordered]], "eve", { cast = true })
      await_copies("eve: order", 1)
      assert(other[1]:run(scripted.call, "self.n = 1", "eve"))
      assert(other[1]:run(scripted.call, ERASE, "eve"))
      await_copies("eve: order", 0)
      node:run(function() _G.MAY_GO_ON = true end)
      local function orders() return postgres:sql "select count(*) from orders where n = 2" end
      eventually(function()
        return orders() ~= "1" or node:run(scripted.why, "eve"):find "is unknown, because an erasure.*phub abandon"
      end, MS)
      assert.equal("1", orders())
    end)

    it("is not complete while the database accepts no writes", function()
      local function clear()
        return node:run(function() return require "phub.app.sql.erasure".clear("actors", { ["script:ida"] = true }) end)
      end
      local function set_read_only(value)
        postgres:sql("alter system set default_transaction_read_only = " .. value)
        postgres:sql "select pg_reload_conf()"
        eventually(function() return postgres:sql "show default_transaction_read_only" == value end, MS)
      end
      assert.is_true(clear()) -- each pool now has a connection
      call("ida", keep "ida: method")
      set_read_only "on"
      local is_complete = clear()
      set_read_only "off"
      assert.same({ false, 1 }, { is_complete, copies "ida: " })
      eventually(clear, MS)
      assert.equal(0, copies "ida: ")
    end)

    it("finds the rows of the stored sample, and leaves those of 0.9.0", function()
      postgres:sql("truncate phub_sql.once;" .. folders.read "spec/app/samples/sql-outcomes/once.sql")
      assert.same({ 2, 1 }, { copies "sample: ", copies "without an owner" })
      local stored = postgres:sql "select encode(outcome, 'hex') from phub_sql.once order by began limit 1"
      local core = require "phub.core"
      local outcome = core.once_unpack(core.hex_decode(stored))
      assert.same({ error = outcome.error, is_erased = true }, outcome)
      assert.matches("is unknown", outcome.error)
      call("sample", "self.n = 1")
      call("sample", ERASE)
      await_copies("sample: ", 0)
      assert.equal(1, copies "without an owner")
    end)
  end)
end
