-- The option `presence`, on simulated nodes.
-- quick: presence
local core = require "phub.core"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local phub = require "phub"
local testing = require "phub.testing"

local APP = "spec/app/support/tables.lua"
local GRACE_MS, LEASE_MS = 3000, 10000

local function call(node, name, method, ...)
  return node:run(function(...)
    local ref = phub.actor "table"(name, { timeout = 60000 })
    return ref[method](ref, ...)
  end, ...)
end

local function start(options)
  options = options or {}
  options.actors, options.rehearse = options.actors or APP, true
  local cluster = testing.cluster(options)
  assert(call(cluster[1], "a", "open"))
  return cluster
end

local function watch(node, user, name)
  return assert(node:watch { actor = "table/" .. (name or "a"), user = user, backend = not user or nil })
end

local function log_after(cluster, ms, name)
  cluster:sleep(ms)
  return call(cluster[1], name or "a", "get_log")
end

after_each(folders.remove)

describe("presence", function()
  it("calls joined for a user's first watcher, and left after the last and the grace, and leaves nothing", function()
    local cluster <close> = start()
    local first, second, third, _ = watch(cluster[1], "ann"), watch(cluster[1], "ann"), watch(cluster[2], "ann"),
      watch(cluster[3])
    assert.equal("+ann", log_after(cluster, 500))
    first:close()
    third:close()
    assert.equal("+ann", log_after(cluster, 60000))
    second:close()
    assert.equal("+ann", log_after(cluster, GRACE_MS - 500))
    local again = watch(cluster[3], "ann")
    assert.equal("+ann", log_after(cluster, 60000))
    again:close()
    assert.equal("+ann -ann", log_after(cluster, GRACE_MS + 500))
    cluster:sleep(60000)
    assert.same({ 0, {} }, { call(cluster[1], "a", "count_records"), cluster[1]:run(hidden_actors.ids) })
  end)

  it("counts a user only while the view is not null", function()
    local cluster <close> = start { nodes = 1 }
    call(cluster[1], "a", "say", "ann")
    watch(cluster[1], "ann")
    assert.equal("", log_after(cluster, 500))
    call(cluster[1], "a", "admit", "ann")
    assert.equal("+ann", log_after(cluster, 500))
    call(cluster[1], "a", "say", "ann")
    assert.equal("+ann -ann", log_after(cluster, GRACE_MS + 500))
  end)

  it("neither creates an actor nor keeps it awake", function()
    local cluster <close> = start()
    local name = ("n"):rep(255)
    watch(cluster[2], "ann", name)
    assert.is_nil((log_after(cluster, 60000, name)))
    call(cluster[1], name, "open")
    assert.equal("+ann", log_after(cluster, 30000, name))
    for _ = 1, 10 do
      cluster:sleep(1000)
      assert.is_nil((cluster[1]:run(function() return core.get_pid("actors", "table:" .. name) end)))
    end
    cluster[2]:kill()
    assert.equal("+ann -ann", log_after(cluster, 60000, name))
  end)

  it("tells a new actor of its watchers, although their gateway has seen no other state", function()
    local cluster <close> = start { nodes = 1 }
    call(cluster[1], "a", "say", "ann")
    watch(cluster[1], "ann")
    watch(cluster[1], "bob")
    for _ = 1, 3 do
      cluster[1]:run(function()
        local ref = phub.actor "table" "a"
        assert(ref:close() and ref:open() and ref:say "ann")
      end)
      assert.equal("+bob", log_after(cluster, 500))
    end
  end)

  it("survives a pause beyond the lease, and a move of the users in a deploy", function()
    local cluster <close> = start { node = { heartbeat_timeout = 2000 } }
    local moving = watch(cluster[2], "ann")
    cluster:sleep(500)
    cluster[2]:stop()
    assert.is_nil(moving:take()[3])
    watch(cluster[3], "ann")
    cluster[2]:start()
    assert.equal("+ann", log_after(cluster, 60000))
    cluster[3]:pause()
    assert.equal("+ann -ann", log_after(cluster, 3 * LEASE_MS))
    cluster[3]:resume()
    assert.equal("+ann -ann +ann", log_after(cluster, 10000))
  end)

  it("suspends only the actor whose joined fails, and then catches up", function()
    local cluster <close> = start { nodes = 1 }
    call(cluster[1], "b", "open")
    watch(cluster[1], "buggy")
    for number = 1, 20 do
      cluster:sleep(200)
      local passing <close> = watch(cluster[1], "u" .. number)
      cluster:sleep(200)
      assert.is_table(passing:next())
    end
    watch(cluster[1], "ann")
    watch(cluster[1], "bob", "b")
    assert.same({ "+bob", "" }, { log_after(cluster, 500, "b"), log_after(cluster, 0) })
    assert.matches('is suspended[^\n]*a bug', cluster:log())
    assert.equal(1, cluster[1]:run(function()
      return core.once_instance(core.get_pid("actors", hidden_actors.ids()[1])).outbox.count
    end))
    cluster[1]:run(function() _G.is_fixed = true end)
    cluster:sleep(60000)
    assert.same({ buggy = true, ann = true }, call(cluster[1], "a", "get").present)
  end)

  it("calls no left after a joined that has raised a refusal, and runs joined like any method", function()
    local cluster <close> = start { nodes = 1 }
    local refused, slow = watch(cluster[1], "refused"), watch(cluster[1], "slow")
    cluster:sleep(1000)
    cluster[1]:run(function() phub.process.kill(core.get_pid("actors", "table:a"), "kill") end)
    refused:close()
    slow:close()
    assert.equal("+slow -slow", log_after(cluster, 20000))
    assert.equal(0, call(cluster[1], "a", "count_records"))
  end)

  it("withdraws the users of more actors than one batch holds", function()
    local cluster <close> = start { nodes = 1 }
    local function count(log)
      return cluster[1]:run(function()
        local found = 0
        for number = 1, 12 do found = found + (phub.actor "table"(number):get_log() == log and 1 or 0) end
        return found
      end)
    end
    cluster[1]:run(function() require "phub.app.actor.hidden.lease".MAX_REPORTS = 5 end)
    for number = 1, 12 do
      call(cluster[1], number, "open")
      watch(cluster[1], "ann", number)
    end
    cluster:sleep(1000)
    assert.equal(12, count "+ann")
    cluster[1]:kill()
    cluster[1]:start()
    cluster[1]:run(function() require "phub.app.actor.hidden.lease".MAX_REPORTS = 5 end)
    cluster:sleep(LEASE_MS + GRACE_MS + 5000)
    assert.equal(12, count "+ann -ann")
  end)

  it("reports each actor in its turn, while others change faster than the batches go", function()
    local cluster <close> = start { nodes = 1 }
    for number = 1, 20 do call(cluster[1], number, "open") end
    cluster[1]:run(function() require "phub.app.actor.hidden.lease".MAX_REPORTS = 2 end)
    for round = 1, 100 do
      local passing = {}
      for number = 1, 10 do passing[number] = watch(cluster[1], "eve", number) end
      for number = 11, round == 3 and 20 or 0 do watch(cluster[1], "ann", number) end
      cluster:sleep(60)
      for _, each in ipairs(passing) do each:close() end
    end
    for number = 11, 20 do assert.equal("+ann", log_after(cluster, 0, number)) end
  end)

  it("ignores reports for another incarnation, old batches, and a gateway whose users are being withdrawn", function()
    local cluster <close> = start { nodes = 1 }
    local results = cluster[1]:run(function()
      local lease, def = require "phub.app.actor.hidden.lease", require "phub.app.actor.base.registry".get "table"
      local incarnation = assert(core.state_incarnation(require "phub.app.actor.state.states".fetch(def, "a", 5000)))
      local gateway, results = lease.open(), {}
      local function renew(number, user, change)
        local reports = { ["table:a"] = { incarnation = incarnation + change, users = { [user] = true } } }
        for i = 1, 100 do reports["table:" .. i] = reports["table:a"] end
        results[#results + 1] = lease.renew(gateway, number, reports)
        phub.process.sleep(500)
      end
      renew(1, "ann", 1)
      renew(3, "bob", 0)
      renew(2, "cid", 0)
      lease.MAX_REPORTS = 1 -- so the withdrawal takes two seconds
      phub.process.sleep(lease.MS)
      renew(4, "dan", 0)
      return results
    end)
    assert.same({ { true, true, true, false }, "+bob -bob" }, { results, log_after(cluster, 10000) })
  end)

  it("reaches an actor that is older than the option, also while its node has the older code", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, (folders.read(APP):gsub("presence = %b{},", "")))
    local cluster <close> = start { nodes = 1, actors = { file, storage = "postgresql://simulated/phub" } }
    folders.write(file, folders.read(APP))
    cluster.actors.options.runs_children = false
    local front = cluster:add()
    cluster:settle()
    watch(front, "ann")
    assert.equal("", log_after(cluster, 30000))
    cluster[1]:run(function() require "phub.app.actor.base.registry".get "table".presence = {} end)
    assert.equal("+ann", log_after(cluster, 11000))
  end)

  it("needs a view, both methods and valid options", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local function problem(name, options)
      return cluster[1]:run(function()
        return select(2, pcall(function()
          phub.actor(name, options).joined = function() end
          phub.actor.start()
        end))
      end)
    end
    local function view() end
    assert.matches("presence needs a view", problem("a", { presence = {} }))
    assert.matches("option grace", problem("b", { view = view, presence = { grace = -1 } }))
    assert.matches("option presence", problem("c", { view = view, presence = true }))
    assert.matches("are no readers", problem("d", { view = view, presence = {}, reads = { "left" } }))
    assert.matches('presence: actor type e has no method "left"', problem("e", { view = view, presence = {} }))
  end)
end)
