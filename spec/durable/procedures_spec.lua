-- The procedures of doc/operations/storage.md, and the mistakes that operators make in them.
local phub = require "phub"
local testing = require "phub.testing"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"

local serve, deposit, problems = operated.serve, operated.deposit, operated.problems

local function funded_cluster(nodes, quorum)
  local cluster, disks = testing.cluster { nodes = nodes, timeout = 200000 }, {}
  for i, node in ipairs(cluster) do
    disks[i] = folders.new()
    assert(node:run(serve, { storage = disks[i], quorum = quorum }))
  end
  operated.await_success(cluster[1])
  deposit(cluster[1], 5, 5)
  return cluster, disks
end

describe("an operator", function()
  after_each(folders.remove)

  it("replaces each disk as soon as `phub status` succeeds at another node", function()
    local cluster <close> = funded_cluster(3, 2)
    for i, node in ipairs(cluster) do
      local other = cluster[i % 3 + 1]
      node:kill()
      node:start()
      cluster:sleep(200)
      assert.matches("has no hub yet", problems(node).not_ready.text)
      assert(node:run(serve, { storage = folders.new(), quorum = 2 }))
      assert.is_true(operated.await_success(other).single_copies)
      assert.is_nil(operated.obstacle(node))
    end
    deposit(cluster[1], 0, 5)
  end)

  it("is held up by a replacement that reaches no other node, and founds no cluster", function()
    local cluster <close> = funded_cluster(2)
    local new = cluster[1]
    new:kill()
    cluster:cut({ 1 }, { 2 })
    new:start()
    assert(new:run(serve, { storage = folders.new() }))
    cluster:sleep(40000)
    assert.matches("has met no other member", problems(new).isolated.text)
    assert.same({ false, "timeout" }, { new:run(require "spec.support.purse".call, "another", 1) })
    assert.is_table(problems(new).isolated)
    assert.is_nil(operated.obstacle(new)) -- or the first of several pods would keep the others from starting
    assert.is_nil(problems(cluster[2]).isolated)
    cluster:heal()
    operated.await_success(new)
    cluster[2]:kill()
    cluster:sleep(30000)
    assert(new:run(function(name) return phub.node.forget(name) end, cluster[2].name))
    deposit(new, 0, 5)
    assert.is_nil(problems(new).isolated)
  end)

  it("replaces both members of a quorum of two as soon as each is ready", function()
    local cluster <close> = funded_cluster(2, 2)
    for _, node in ipairs(cluster) do
      node:kill()
      node:start()
      assert(node:run(serve, { storage = folders.new(), quorum = 2 }))
      node:run(function()
        while require "phub.hub.readiness".obstacle() do phub.process.sleep(5) end
      end)
    end
    deposit(cluster[1], 0, 5)
  end)

  it("replaces all voters by nodes with new names, and is told whom to forget", function()
    local cluster <close> = funded_cluster(3, "majority")
    for i = 1, 3 do
      local new, name = cluster:add(), cluster[i].name
      assert(new:run(serve, { storage = folders.new(), quorum = "majority" }))
      operated.await_success(new)
      cluster[i]:stop()
      cluster:sleep(100)
      assert.equal("misses the vote of " .. name, problems(new).missing_voters.text)
      assert(new:run(function() return phub.node.forget(name) end))
      operated.await_success(new)
    end
    deposit(cluster[4], 0, 5)
  end)

  it("renames all voters without forgetting any", function()
    local cluster <close>, disks = funded_cluster(3, "majority")
    for i = 1, 3 do
      cluster[i]:kill()
      assert(cluster:add():run(serve, { storage = disks[i], quorum = "majority" }))
      operated.await_success(cluster[3 + i])
    end
    deposit(cluster[4], 0, 5)
  end)

  it("cannot add a node with a copy of a member's storage, even when that member is down later", function()
    local cluster <close>, disks = funded_cluster(2)
    cluster[1]:kill()
    local copy = folders.copy(disks[1])
    cluster[1]:start()
    assert(cluster[1]:run(serve, { storage = disks[1] }))
    operated.await_success(cluster[1])
    deposit(cluster[2], 1, 6)
    local clone = cluster:add()
    clone:run(function() phub.process.spawn(serve, { storage = copy }) end)
    cluster:sleep(40000)
    assert.is_false(clone:run(function() return phub.is_alive "h" end))
    assert.matches("is a copy", operated.obstacle(clone))
    assert.matches(clone.name, problems(cluster[2]).refused.text, 1, true)
    cluster[1]:stop()
    local _, err = clone:run(serve, { storage = copy })
    assert.equal("storage_in_use", err.code)
    assert.matches("a copy of the storage of " .. cluster[1].name, err.message, 1, true)
    assert(clone:run(serve, { storage = folders.new() }))
    operated.await_success(clone)
    deposit(clone, 0, 6)
  end)

  it("is told of a damaged storage, although an observer has kept running", function()
    local cluster <close>, disks = funded_cluster(1)
    assert(cluster:add():run(serve, { runs_children = false }))
    cluster:settle()
    cluster[1]:stop()
    local file = disks[1] .. "/hub.db"
    folders.write(file, folders.read(file):sub(1, -4097))
    cluster[1]:start()
    assert.equal("storage_damaged", select(2, cluster[1]:run(serve, { storage = disks[1] })).code)
  end)

  it("starts a node with the storage of another installation, and sees that on both sides", function()
    local staging, disks = funded_cluster(2, 2)
    staging:close()
    local cluster <close> = testing.cluster { nodes = 2, seed = staging.seed + 1, timeout = 200000 }
    for _, node in ipairs(cluster) do assert(node:run(serve, { storage = folders.new(), quorum = 2 })) end
    deposit(cluster[1], 9, 9)
    local stranger = cluster:add()
    assert(stranger:run(serve, { storage = disks[1], quorum = 2 }))
    cluster:sleep(40000)
    assert.matches("does not belong to the cluster", operated.obstacle(stranger))
    assert.matches(cluster[1].name, problems(stranger).refused.text, 1, true)
    assert.is_nil(problems(stranger).missing_nodes)
    local by_kind, list = problems(cluster[2])
    assert.same({ by_kind.other_cluster }, list)
    assert.same({ cluster[1].name, cluster[2].name }, list[1].nodes)
    assert.is_nil(operated.obstacle(cluster[1]))
    deposit(cluster[1], 0, 9)
  end)
end)
