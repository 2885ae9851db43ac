-- Situations in which a durable child must keep what it has acknowledged.
local testing = require "phub.testing"
local phub = require "phub"

local function cluster_of(nodes, quorum)
  local cluster = testing.cluster { nodes = 0, timeout = 200000 }
  for _ = 1, nodes do cluster:add():run(function(n) require "spec.support.purse".start_hub(n) end, quorum) end
  cluster:sleep(9000)
  cluster:settle()
  return cluster
end

local function call(...) return require "spec.support.purse".call(...) end

local function fetch(id) require "spec.support.purse".fetch(id) end

local function crash(id) phub.process.kill(assert(phub.get_pid("h", id)), "crash") end

-- Calls twelve purses at once, and returns the sum of their replies.
local function call_all(request, timeout)
  local sum, open = 0, 12
  for i = 1, open do
    phub.process.spawn(function()
      local reply = require "spec.support.purse".call("p" .. i, request, timeout)
      sum, open = sum + (reply or 0), open - 1
    end)
  end
  while open > 0 do phub.process.sleep(10) end
  return sum
end

describe("an acknowledged write", function()
  it("survives the timeout of the start that created its child", function()
    local cluster <close> = cluster_of(3, 2)
    cluster[1]:run(function()
      local specs = {}
      for i = 1, 12 do specs[i] = require "spec.support.purse".spec("p" .. i, 300) end
      assert(phub.start_children("h", specs))
      phub.process.sleep(100)
    end)
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(70000)
    assert.equal(1200, cluster[2]:run(call_all, 100))
    cluster:heal()
    cluster:sleep(20000)
    assert.equal(1200, cluster[2]:run(call_all, 0))
  end)

  it("survives a crash right after the reply with which its child ends", function()
    local cluster <close> = cluster_of(3, 2)
    assert.equal(100, cluster[1]:run(call, "ann", 100))
    cluster[1]:run(fetch, "ann")
    cluster:settle()
    cluster:slow(20, 20)
    assert.equal(100, cluster[1]:run(call, "ann", "pay out"))
    cluster:cut({ 1 }, { 2, 3 })
    cluster[1]:kill()
    cluster:sleep(20000)
    assert.equal(0, cluster[2]:run(call, "ann", "pay out"))
  end)

  it("wins against writes that a partitioned node has never acknowledged", function()
    local cluster <close> = cluster_of(3, 2)
    cluster[2]:run(call_all, 0)
    for round = 1, 20 do
      cluster:slow(20, 40)
      cluster:cut({ 1 }, { 2, 3 })
      cluster[1]:run(call_all, 1, 1000)
      cluster:sleep(10000)
      local before = cluster[2]:run(call_all, 100)
      cluster:sleep(1000 - cluster:now() % 1000 + round * 50)
      cluster:heal()
      cluster:slow(20, 40)
      cluster:sleep(12000)
      assert.equal(before, cluster[2]:run(call_all, 0))
    end
  end)
end)

describe("a node without a copy", function()
  it("starts no fresh instance in a partition, and gets the state afterwards", function()
    local cluster <close> = cluster_of(3)
    assert.equal(100, cluster[1]:run(call, "ann", 100, nil, 4000))
    cluster[1]:run(fetch, "ann")
    cluster:settle()
    cluster:cut({ 1 }, { 2, 3 })
    cluster:cut({ 2 }, { 3 })
    cluster:sleep(40000)
    for i = 2, 3 do assert.same({ false, "timeout" }, { cluster[i]:run(call, "ann", 0) }) end
    cluster[1]:kill()
    cluster:heal()
    cluster:sleep(60000)
    for i = 2, 3 do
      cluster[i]:run(fetch, "ann")
      cluster[i]:run(crash, "ann")
      assert.equal(100, cluster[i]:run(call, "ann", 0))
    end
  end)
end)

describe("a durable child whose requests fail", function()
  it("answers again after each of them, with its state", function()
    local cluster <close> = cluster_of(3)
    assert.equal(100, cluster[1]:run(call, "ann", 100))
    for _ = 1, 8 do
      assert.same({ false, "exit" }, { cluster[1]:run(call, "ann", {}) })
      assert.equal(100, cluster[2]:run(call, "ann", 0, 60000))
    end
  end)

  it("retries a timer with a growing delay until its callback succeeds", function()
    local cluster <close> = cluster_of(1)
    local tries = cluster[1]:run(function()
      local order, began, tries = {}, os.time(), 0
      function order.start() return phub.gen_server.start_link(order) end
      function order.init() return {} end
      function order.handle_call(state, request)
        if request == "pay" then phub.gen_server.timer("remind", 100) end
        return state
      end
      function order.handle_info(state)
        tries = tries + 1
        assert(os.time() - began > 60, "connection refused")
        state.reminded = true
      end
      package.loaded.order = order
      assert(phub.call("h", { id = "order", start = { "order", "start" }, durable = true }, "pay"))
      phub.process.sleep(120000)
      assert(assert(phub.call("h", "order", "get")).reminded)
      return tries
    end)
    assert.is_true(tries > 4 and tries < 20, tries)
  end)
end)
