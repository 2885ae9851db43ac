-- skip: thread valgrind (real nodes and PostgreSQL)
-- A deploy that adds a field to `state` has to say what existing actors get.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local APP = [[
local actor = require "phub.actor"
local Wallet = actor("wallet", { public = { get = "", later = "" }, %s })
function Wallet:get() return self.limit or "none" end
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
    assert.error_matches(function() cluster:deploy(file_of(ADDED)) end, "adds limit to state.*state_version = 2")
  end)

  it("is refused by a node with an empty directory, which asks the others", function()
    local cluster <close> = testing.cluster { nodes = 2, actors = file_of(OLD) }
    cluster.actors.file = file_of(ADDED)
    assert.error_matches(function() cluster:add() end, REFUSAL)
  end)

  it("passes on a node that has missed the deploy which had it", function()
    local cluster <close> = testing.cluster { nodes = 3, actors = file_of(OLD) }
    cluster:deploy(file_of(DEFAULT), { nodes = { 1 } })
    cluster:deploy(file_of(ADDED), { nodes = { 3 } })
    assert.equal(100, cluster[3]:run(function()
      return require "phub.app.actor.base.registry".get "wallet".state.limit
    end))
  end)

  it("is refused if it replaces a default, or if its type is declared after the start", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of "defaults = { limit = 1 }" }
    local function declare(state) require "phub.actor"("late", { state = state }) end
    cluster[1]:run(declare, { spent = 0 })
    assert.error_matches(function() cluster:deploy(file_of "state = { limit = 1 }") end, REFUSAL)
    cluster:deploy(file_of "")
    assert.error_matches(function() cluster[1]:run(declare, { spent = 0, limit = 1 }) end, "late: .*adds limit")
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
