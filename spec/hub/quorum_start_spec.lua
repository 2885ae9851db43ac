-- A starting hub whose strategy does not say how large the cluster is.
-- skip: valgrind (a simulated node that is killed runs no finalizers, so their memory counts as lost)
local command = require "spec.support.simulated_command"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local LONG_MS = 90000

local function start_hub(name, options, folder)
  local job = { start = function() return phub.process.spawn_link(phub.process.sleep, math.huge) end }
  package.loaded.job = job
  options.file = folder and folder .. "/" .. phub.node.self() or nil
  assert(phub.start_link {
    hub_id = "h", child_specs = { { id = "job", start = { "job", "start" } } },
    partition_tolerance_strategy = phub.strategy.partition_tolerance[name](options),
  })
end

local function name_of(number) return ("n%d@seed%d"):format(number, SEED) end

-- `entries` is the length of a `join` list that all nodes share. Without it, each node names the others.
local function start(nodes, name, options, entries, folder)
  local join = entries and {}
  for number = 1, entries or 0 do join[number] = name_of(number) end
  local cluster = testing.cluster {
    nodes = 0, seed = SEED, node = { join = join }, setup = function() start_hub(name, options, folder) end,
  }
  for _ = 1, nodes do cluster:add() end
  if nodes > 0 then cluster:sleep(LONG_MS) end
  return cluster
end

local function is_partitioned(node) return node:run(function() return phub.is_partitioned "h" end) end

local function count_instances(nodes)
  local count = 0
  for _, node in ipairs(nodes) do
    count = count + node:run(function() return phub.process_list("h", "local").job and 1 or 0 end)
  end
  return count
end

local function start_child()
  local promise, err = phub.start_child("h", { id = "other", start = { "job", "start" } }, { awaitable = true })
  if not promise then return err.code end
  local result = promise:await()
  return result.status == "ok" and "ok" or result.errors[1].reason
end

local function restart(node)
  node:kill()
  node:start()
end

after_each(folders.remove)
after_each(os_process.finish)

for _, strategy in ipairs { { "dynamic_quorum", { quorum_size = 51 } }, { "majority_quorum", {} } } do
  local name, options = table.unpack(strategy)

  describe("under " .. name .. ", a starting hub", function()
    it("runs nothing behind a partition, also beside another one that has restarted", function()
      local cluster <close> = start(5, name, options)
      cluster:cut({ 1, 2, 3 }, { 4, 5 })
      cluster[4]:kill()
      restart(cluster[5])
      cluster:sleep(LONG_MS)
      assert.equal(0, count_instances { cluster[5] })
      cluster[4]:start()
      cluster:sleep(LONG_MS)
      assert.equal(0, count_instances { cluster[4], cluster[5] })
      assert.equal(1, count_instances(cluster))
      assert.equal("partitioned", cluster[4]:run(start_child))
      cluster:heal()
      cluster:sleep(LONG_MS)
      assert.is_false(is_partitioned(cluster[4]))
      assert.equal(1, count_instances(cluster))
    end)

    it("needs more than half of itself and its entries of `join`", function()
      local cluster <close> = start(2, name, options, 4)
      assert.equal(0, count_instances(cluster))
      cluster:add()
      cluster:sleep(LONG_MS)
      assert.equal(1, count_instances(cluster))
    end)

    it("needs no such majority if it meets a member that has a quorum", function()
      local cluster <close> = start(4, name, options, 7)
      cluster[4]:stop()
      cluster:sleep(LONG_MS)
      restart(cluster[3])
      cluster:sleep(LONG_MS)
      assert.is_false(is_partitioned(cluster[3]))
    end)

    it("names the silent entries, and stops waiting for those that are forgotten", function()
      local cluster <close> = start(1, name, options, 3)
      local _, text = command(cluster[1], { "status" })
      local silent = ("waits for %s, %s, which `join` names"):format(name_of(2), name_of(3))
      assert.matches(silent, text, 1, true)
      assert.matches(silent, cluster:log(), 1, true)
      for number = 2, 3 do assert.equal(0, (command(cluster[1], { "forget", name_of(number), "--yes" }))) end
      cluster:sleep(LONG_MS)
      assert.equal(1, count_instances(cluster))
    end)

    it("fails a start that has waited in vain for the first answers", function()
      local cluster <close> = start(0, name, options, 3)
      assert.equal("partitioned", cluster:add():run(start_child))
    end)
  end)
end

describe("a starting hub", function()
  it("serves a start that was requested before it had met its cluster", function()
    local cluster <close> = start(3, "dynamic_quorum", { quorum_size = 51 })
    cluster:cut({ 1, 2 }, { 3 })
    restart(cluster[3])
    assert.is_true(is_partitioned(cluster[3]))
    cluster:heal()
    assert.equal("ok", cluster[3]:run(start_child))
  end)

  it("waits under a strategy that is built on dynamic_quorum", function()
    local cluster <close> = testing.cluster { seed = SEED, setup = function()
      local base = phub.strategy.partition_tolerance.dynamic_quorum { quorum_size = 51 }
      local built_on = setmetatable({ name = "built_on" }, { __index = base })
      assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = built_on })
    end }
    cluster:cut({ 1, 2 }, { 3 })
    restart(cluster[3])
    cluster:sleep(LONG_MS)
    assert.is_true(is_partitioned(cluster[3]))
    cluster:heal()
    cluster:sleep(LONG_MS)
    assert.is_false(is_partitioned(cluster[3]))
  end)

  it("waits from the start of its node if that comes later", function()
    local program = os_process.lua [[
      local phub = require "phub"
      local quorum = phub.strategy.partition_tolerance.dynamic_quorum { quorum_size = 51 }
      assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
      assert(not phub.is_partitioned "h")
      local suffix = require "luv".os_getpid() .. "@127.0.0.1"
      assert(phub.node.start { name = "late" .. suffix, join = { "absent" .. suffix } })
      while not phub.is_partitioned "h" do phub.process.sleep(10) end
      phub.node.stop()
    ]]
    assert.same({ code = 0 }, program:wait())
  end)

  it("runs alone under majority_quorum with a size of 1", function()
    local cluster <close> = start(1, "majority_quorum", { initial_cluster_size = 1 }, 3)
    assert.equal(1, count_instances(cluster))
  end)

  it("stores no vote while it waits, so that it waits again after a restart", function()
    local cluster <close> = start(2, "majority_quorum", {}, 5, folders.new())
    for _, node in ipairs(cluster) do restart(node) end
    cluster:sleep(LONG_MS)
    assert.equal(0, count_instances(cluster))
  end)

  it("goes by its stored votes instead of `join`", function()
    local cluster <close> = start(3, "majority_quorum", {}, 5, folders.new())
    for _, node in ipairs(cluster) do node:kill() end
    for number = 1, 2 do cluster[number]:start() end
    cluster:sleep(LONG_MS)
    assert.equal(1, count_instances { cluster[1], cluster[2] })
  end)
end)
