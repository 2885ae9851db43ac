-- state_version and migrate_state, through deploys, rollbacks and partitions.
-- quick: versions of states
local testing = require "phub.testing"
local phub = require "phub"
local folders = require "spec.support.folders"
local releases = require "spec.support.releases"

local add = releases.add

local function boot(version, more, options)
  releases.load(version, more)
  options = options or {}
  options.hub_id = "h"
  options.storage = options.storage and options.storage .. "/" .. phub.node.self()
  if options.moves then
    options.moves, options.migration_strategy = nil, phub.strategy.migration[options.moves] { handover = true }
  end
  assert(phub.start_link(options))
end

-- A cluster with these releases, one for each node.
local function cluster_of(versions, more, options)
  local cluster = testing.cluster { nodes = #versions }
  for i, version in ipairs(versions) do cluster[i]:run(boot, version, more, options) end
  cluster:settle()
  return cluster
end

local function deploy(node, ...)
  node:stop()
  node:start()
  node:run(boot, ...)
  node.cluster:sleep(500)
end

-- Restarts a child with other code on the same node.
local function reload(version, more)
  releases.load(version, more)
  return phub.restart_child("h", "w", { timeout = 500 })
end

local function count(text, pattern) return select(2, text:gsub(pattern, "")) end

describe("a durable server with a state_version", function()
  it("migrates a state without a version once, from version 1, and keeps its timers", function()
    local cluster <close> = cluster_of { 1 }
    local node = cluster[1]
    node:run(add, "w", 7)
    node:run(add, "w", "interest")
    assert(node:run(reload, 2))
    assert.same({ 1 }, node:run(releases.migrations))
    assert(node:run(reload, 2))
    assert.same({}, node:run(releases.migrations))
    assert.equal(7, node:run(add, "w", 0))
    cluster:sleep(600000)
    assert.equal(8, node:run(add, "w", 0))
  end)

  it("migrates what prepare_handover_state has returned, before alter_handover_state, and may wait", function()
    local cluster <close> = cluster_of({ 1 }, { prepare_handover_state = function(state) return state.euros end })
    cluster[1]:run(add, "w", 7)
    assert(cluster[1]:run(reload, 2, {
      migrate_state = function(euros)
        phub.process.sleep(100)
        return euros * 100
      end,
      alter_handover_state = function(state, cents)
        phub.process.sleep(100)
        state.cents = cents
      end,
    }))
    assert.equal(7, cluster[1]:run(add, "w", 0))
  end)

  it("saves the version with which the instance started, if the module's table changes later", function()
    local cluster <close> = cluster_of { 1 }
    cluster[1]:run(add, "w", 7)
    cluster[1]:run(function()
      local wallet = package.loaded.wallet
      wallet.state_version, wallet.migrate_state = 2, function(saved) return { euros = saved.euros * 2 } end
    end)
    assert.equal(1, cluster[1]:run(add, "new", 1))
    assert.equal(8, cluster[1]:run(add, "w", 1))
    for _, id in ipairs { "w", "new", "w" } do assert(cluster[1]:run(phub.restart_child, "h", id)) end
    assert.same({ 16, 1 }, { cluster[1]:run(add, "w", 0), cluster[1]:run(add, "new", 0) })
  end)

  for problem, migrate_state in pairs {
    ["migrate_state has failed: [^\n]*no cents"] = function(saved)
      saved.euros = 0
      error "no cents"
    end,
    ["migrate_state has failed: not today"] = function() return nil, "not today" end,
    ["the result of migrate_state cannot be saved: state.f: function"] = function() return { f = print } end,
    ["the result of migrate_state cannot be saved: state: table with a metatable"] = function()
      return phub.gen_server.stopping "normal"
    end,
    ["the module has no function migrate_state"] = false,
  } do
    it("keeps the state and says why: " .. problem, function()
      local cluster <close> = cluster_of { 1 }
      local node = cluster[1]
      node:run(add, "w", 7)
      node:run(reload, 2, { migrate_state = migrate_state })
      cluster:sleep(100000)
      local expected = "the state has version 1 and this node's code has state_version 2: " .. problem
      local waiting, reason = node:run(releases.why, "w")
      assert.equal("state", waiting)
      assert.matches(expected, reason)
      assert.equal("state", select(2, node:run(add, "w", 1, 100)).waiting)
      assert.equal(1, count(cluster:log(), "error: [^\n]*" .. expected))
      assert(node:run(reload, 1))
      assert.equal(7, node:run(add, "w", 0))
    end)
  end

  it("refuses a state_version that is no positive integer", function()
    for _, version in ipairs { 0, -1, 1.5, "2", true, 1 << 32 } do
      assert.error_matches(function() phub.gen_server.start { init = os.time, state_version = version } end,
        "state_version must be an integer from 1")
    end
  end)

  it("runs on the only node with the newer code, whichever node that is", function()
    testing.seeds(5, function()
      local cluster <close> = cluster_of { 2 }
      for i = 1, 10 do cluster[1]:run(add, "w" .. i, i) end
      for _ = 1, 2 do cluster:add():run(boot, 1) end
      for i = 1, 10 do assert.equal(i + 1, cluster[2]:run(add, "w" .. i, 1, 1000)) end
      cluster:settle()
      for i = 1, 10 do assert.equal(cluster[1].name, select(3, cluster[3]:run(releases.why, "w" .. i))) end
    end)
  end)

  it("waits while all nodes have older code, also through an outage, and runs when newer code arrives", function()
    finally(folders.remove)
    local options = { storage = folders.new() }
    local cluster <close> = cluster_of({ 2, 2, 2 }, nil, options)
    cluster[1]:run(add, "w", 7)
    for _, node in ipairs(cluster) do deploy(node, 1, nil, options) end
    for _, node in ipairs(cluster) do node:kill() end
    for _, node in ipairs(cluster) do node:start() end
    for _, node in ipairs(cluster) do node:run(boot, 1, nil, options) end
    cluster:sleep(20000)
    local errors = count(cluster:log(), "error: ")
    cluster:sleep(300000)
    assert.equal(errors, count(cluster:log(), "error: "))
    local waiting, reason = cluster[1]:run(releases.why, "w")
    assert.equal("state", waiting)
    assert.matches("the state has version 2 and this node's code has state_version 1: only newer code", reason)
    deploy(cluster[2], 3, nil, options)
    assert.equal(7, cluster[1]:run(add, "w", 0, 1000))
  end)

  it("is deployed without a warning, although nodes with old code are offered new states", function()
    local cluster <close> = cluster_of { 1, 1, 1 }
    for i = 1, 12 do cluster[1]:run(add, "w" .. i, 7) end
    for _, i in ipairs { 1, 2, 1, 3 } do deploy(cluster[i], 2) end
    for i = 1, 12 do assert.equal(7, cluster[1]:run(add, "w" .. i, 0)) end
    assert.matches("only newer code", cluster:log())
    assert.is_nil(cluster:log():match "error: [^\n]*" or cluster:log():match "warn: [^\n]*")
  end)

  it("is not moved on demand to a node with older code", function()
    local cluster <close> = cluster_of { 2 }
    cluster[1]:run(add, "w", 7)
    cluster:add():run(boot, 1)
    cluster:sleep(5000)
    local _, err = cluster[1]:run(function(old) return phub.migrate_child("h", "w", old) end, cluster[2].name)
    assert.equal("start_failed", err.code)
    assert.equal(7, cluster[1]:run(add, "w", 0))
    local pid = cluster[1]:run(function() return tostring(phub.get_pid("h", "w")) end)
    cluster:sleep(1000)
    assert.equal(pid, cluster[1]:run(function() return tostring(phub.get_pid("h", "w")) end))
  end)

  it("sleeps through two deploys, and is migrated when a message or a timer wakes it", function()
    finally(folders.remove)
    local options = { storage = folders.new() }
    local cluster <close> = cluster_of({ 1, 1 }, nil, options)
    for _, id in ipairs { "called", "timed" } do cluster[1]:run(add, id, 7, nil, 1000) end
    cluster[1]:run(add, "timed", "interest")
    cluster:sleep(3000)
    local function migrations()
      return table.concat(cluster[1]:run(releases.migrations)) .. table.concat(cluster[2]:run(releases.migrations))
    end
    for version = 2, 3 do
      for _, node in ipairs(cluster) do deploy(node, version, nil, options) end
    end
    assert.equal("", migrations())
    assert.equal(7, cluster[1]:run(add, "called", 0))
    assert.equal("1", migrations())
    cluster:sleep(600000)
    assert.equal("11", migrations())
    assert.equal(8, cluster[1]:run(add, "timed", 0))
  end)

  it("wakes on the only node with the newer code, by a message or a timer", function()
    testing.seeds(3, function()
      local cluster <close> = cluster_of { 2 }
      for i = 1, 10 do cluster[1]:run(add, "w" .. i, i, nil, 1000) end
      for i = 1, 5 do cluster[1]:run(add, "w" .. i, "interest") end
      cluster:sleep(3000)
      for _ = 1, 2 do cluster:add():run(boot, 1) end
      cluster:sleep(610000)
      for i = 1, 10 do assert.equal("asleep", (cluster[2]:run(releases.why, "w" .. i))) end
      for i = 1, 10 do assert.equal(i <= 5 and i + 1 or i, cluster[2]:run(add, "w" .. i, 0, 1000)) end
    end)
  end)

  it("goes on with the old code when the new code's migration fails", function()
    local cluster <close> = cluster_of { 1, 1 }
    for i = 1, 10 do cluster[1]:run(add, "w" .. i, i) end
    deploy(cluster[2], 2, { migrate_state = function() error "a bug" end })
    for i = 1, 10 do assert.equal(i, cluster[2]:run(add, "w" .. i, 0, 1000)) end
    assert.matches("a bug", cluster:log())
  end)

  it("fails no call and loses no write in a deploy and its rollback", function()
    testing.seeds(5, function()
      local cluster <close> = cluster_of { 1, 1, 1 }
      local client = cluster:add()
      client:run(function()
        assert(phub.start_link { hub_id = "h", runs_children = false })
        phub.process.sleep(1000)
        package.loaded.told = { wrong = {} }
        for i = 1, 8 do
          phub.process.spawn(function()
            for expected = 1, math.huge do
              local balance, err = add("w" .. i, 1)
              if balance ~= expected then table.insert(package.loaded.told.wrong, tostring(balance or err)) end
              phub.process.sleep(math.random(100))
            end
          end)
        end
      end)
      for i = 1, 8 do assert(client:run(add, "w" .. i, 0)) end -- the deploy has to find a founded cluster with states
      for version = 2, 3 do
        for i = 1, 3 do deploy(cluster[i], version) end
      end
      cluster:sleep(6000)
      assert.same({}, client:run(function() return package.loaded.told.wrong end))
      assert.is_true(client:run(add, "w1", 0) > 100)
    end)
  end)
end)

describe("the two sides of a partition with different state versions", function()
  for _, upgraded in ipairs { "majority", "minority" } do
    it("keep the majority's writes, if the " .. upgraded .. " has the newer code", function()
      local cluster <close> = cluster_of { 1, 1, 1 }
      cluster[1]:run(add, "w", 7)
      assert(cluster[1]:run(function() return phub.migrate_child("h", "w", phub.node.self()) end))
      cluster:settle()
      cluster:cut({ 1 }, { 2, 3 })
      cluster:sleep(30000)
      for _, i in ipairs(upgraded == "majority" and { 2, 3 } or { 1 }) do cluster[i]:run(reload, 2) end
      assert.is_nil(cluster[1]:run(add, "w", 100))
      assert.equal(8, cluster[2]:run(add, "w", 1))
      cluster:heal()
      cluster:sleep(60000)
      local balance = cluster[1]:run(add, "w", 0)
      assert(balance == 8 or balance == 108, balance) -- the call that timed out may have waited in a mailbox
      assert.not_matches("is dropped", cluster:log())
    end)
  end
end)

describe("a child that moves with its state", function()
  for _, moves in ipairs { "hot_swap", "cold_swap" } do
    it("is migrated by newer code, and stays away from older code: " .. moves, function()
      local cluster <close> = cluster_of({ 1 }, nil, { moves = moves })
      local function add_plain(i, euros)
        return phub.call("h", { id = "w" .. i, start = { "wallet", "start" } }, euros)
      end
      for i = 1, 10 do cluster[1]:run(add_plain, i, i) end
      cluster:add():run(boot, 2, nil, { moves = moves })
      cluster:settle()
      cluster[1]:stop()
      assert.equal(10, #cluster[2]:run(releases.migrations))
      cluster[1]:start()
      cluster[1]:run(boot, 1, nil, { moves = moves })
      cluster:sleep(5000)
      for i = 1, 10 do assert.equal(i, cluster[1]:run(add_plain, i, 0)) end
      assert.matches("does not move[^\n]*only newer code", cluster:log())
    end)
  end
end)
