-- actor.start on several simulated nodes: founding, growth and deploys.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local Wallet = actor "wallet"
local WALLETS = 12
local SEED = require "spec.support.seed"

-- Each node starts with what `release` holds at that moment.
local function start(nodes, release)
  release.folder = folders.new()
  return testing.cluster { nodes = nodes, seed = SEED, setup = function()
    require "spec.app.support.actors"
    if release.declare then release.declare() end
    actor.start { cluster_size = release.size, storage = release.folder .. "/" .. phub.node.self() }
  end }
end

-- Returns a function that pays 1 into every wallet, and checks that each has all earlier payments.
local function payer()
  local round = 0
  return function(node)
    round = round + 1
    node:run(function()
      for n = 1, WALLETS do
        assert(Wallet(n, { key = "round " .. round, timeout = 30000 }):deposit(1))
        assert.equal(round, Wallet(n):get())
      end
    end)
  end
end

local function restart(node)
  node:stop()
  node:start()
  node.cluster:settle()
end

local function is_served() return Wallet(1, { timeout = 30000 }):get() ~= nil end

describe("a cluster of actors, seed " .. SEED .. ",", function()
  after_each(folders.remove)

  it("is founded by all of its nodes, and then needs a majority", function()
    local cluster <close> = start(0, { size = 3 })
    local pay = payer()
    for _ = 1, 2 do assert.is_false(cluster:add():run(is_served)) end
    pay(cluster:add())
    cluster[1]:kill()
    pay(cluster[2])
    cluster:sleep(10000)
    for n = 2, 3 do cluster[n]:kill() end
    cluster[3]:start()
    assert.is_false(cluster[3]:run(is_served))
    cluster[2]:start()
    pay(cluster[2])
  end)

  for _, outage in ipairs { "kill", "stop" } do
    it("resumes with any majority after a " .. outage .. " of all nodes", function()
      local cluster <close> = start(3, { size = 3 })
      local pay = payer()
      for absent = 1, 3 do
        local first, second = cluster[absent % 3 + 1], cluster[(absent + 1) % 3 + 1]
        pay(cluster[absent])
        for n = 1, 3 do cluster[n][outage](cluster[n]) end
        first:start()
        assert.is_false(first:run(is_served))
        second:start()
        pay(first)
        cluster[absent]:start()
        cluster:settle()
      end
      pay(cluster[3])
    end)
  end

  it("needs all nodes for its first start from backups", function()
    local release, pay = { size = 3 }, payer()
    local cluster <close> = start(3, release)
    local backups = folders.new()
    local function restart_without_third()
      for n = 1, 2 do cluster[n]:kill() end
      for n = 1, 2 do cluster[n]:start() end
    end
    pay(cluster[1])
    for n = 1, 3 do cluster[n]:kill() end
    for n = 1, 3 do
      local from, to = release.folder .. "/" .. cluster[n].name, backups .. "/" .. cluster[n].name
      assert(os.execute(([[mkdir -m 700 %s && LD_PRELOAD= sqlite3 %s/hub.db "VACUUM INTO '%s/hub.db'"]])
        :format(to, from, to)))
    end
    release.folder = backups
    for n = 1, 2 do cluster[n]:start() end
    assert.is_false(cluster[1]:run(is_served))
    restart_without_third()
    assert.is_false(cluster[1]:run(is_served))
    cluster[3]:start()
    pay(cluster[1])
    cluster:sleep(5000)
    cluster[3]:kill()
    restart_without_third()
    pay(cluster[1])
  end)

  -- Each brings the nodes from `old` to `new`.
  local ORDERS = {
    ["the new nodes come first"] = function(cluster, old, new, pay)
      for _ = old + 1, new do pay(cluster:add()) end
      cluster:settle()
      for n = 1, old do
        restart(cluster[n])
        pay(cluster[n])
      end
    end,
    ["the old nodes restart first"] = function(cluster, old, new)
      for n = 1, old do
        cluster[n]:stop()
        cluster[n]:start()
        cluster:sleep(3000)
      end
      for _ = old + 1, new do cluster:add() end
    end,
    ["the new nodes come while the old ones are down"] = function(cluster, old, new)
      for n = 1, old do cluster[n]:kill() end
      for _ = old + 1, new do assert.is_false(cluster:add():run(is_served)) end
      for n = 1, old do cluster[n]:start() end
    end,
  }
  for name, grow in pairs(ORDERS) do
    it("grows from one node to three and to five if " .. name, function()
      local release, pay = { size = 1 }, payer()
      local cluster <close> = start(1, release)
      pay(cluster[1])
      for size = 3, 5, 2 do
        release.size = size
        grow(cluster, size - 2, size, pay)
        pay(cluster[size])
        cluster:settle()
        for n = 1, size // 2 do -- a state has two copies, so each loss is repaired before the next
          cluster[n]:kill()
          pay(cluster[size])
        end
        for n = 1, size // 2 do cluster[n]:start() end
        cluster:settle()
      end
      pay(cluster[1])
    end)
  end

  it("runs a new type on the nodes that have it, and migrates its states", function()
    local release = { size = 3 }
    local cluster <close> = start(3, release)
    local function read(name)
      return require "phub.app.actor.state.states".read(require "phub.app.actor.base.registry".get "lamp", name, 5000)
    end
    local function deploy(node, options)
      function release.declare() actor("lamp", options).where = function() return phub.node.self() end end
      restart(node)
    end
    deploy(cluster[1], { state = { watts = 40 }, sleep_after = 1000 })
    cluster[1]:run(function()
      for n = 1, 9 do assert.equal(phub.node.self(), actor "lamp"(n):where()) end
      phub.process.sleep(5000)
    end)
    deploy(cluster[2], { state_version = 2,
      migrate_state = function(old) old.mw, old.watts = old.watts * 1000, nil end })
    for n = 1, 9 do assert.same({ mw = 40000 }, cluster[2]:run(read, n)) end
    local newer = cluster[2]:run(function()
      for n = 10, 99 do
        if actor "lamp"(n):where() == phub.node.self() then return n end
      end
    end)
    assert.equal("newer_state", select(2, cluster[1]:run(read, newer)).code)
  end)

  it("has the wall clocks that the test sets", function()
    local NEW_YEAR, DAY = 1893456000000, 86400000
    local cluster <close> = testing.cluster { nodes = 2, time = NEW_YEAR, actors = "spec/app/support/actors.lua" }
    local function today() return os.date "!%F", actor.now() // DAY * DAY end
    cluster[2]:set_time(NEW_YEAR - DAY)
    restart(cluster[2])
    assert.same({ "2030-01-01", NEW_YEAR }, { cluster[1]:run(today) })
    assert.same({ "2029-12-31", NEW_YEAR - DAY }, { cluster[2]:run(today) })
  end)
end)
