-- The trial of a release that declares other actor types.
-- quick: deploys of actors
local command = require "spec.support.simulated_command"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

local function ask(node, ...) return command(node, { ... }) end

local function find_obstacle(node) return node:run(function() return require "phub.inspect.trial".obstacle() end) end

-- As a readiness probe does.
local function probe(node, seconds)
  for _ = 1, seconds do
    if not find_obstacle(node) then return nil end
    node.cluster:sleep(1000)
  end
  return find_obstacle(node)
end

describe("a deploy of other actor types", function()
  after_each(folders.remove)

  local function file_of(...)
    local lines, path = {}, folders.new() .. "/app.lua"
    for i, name in ipairs { ... } do
      lines[i] = ("require 'phub.actor'(%q, { state = { n = 0 } }).add = function(self) self.n = 1 end"):format(name)
    end
    folders.write(path, table.concat(lines, "\n"))
    return path
  end

  local function create(cluster, name)
    cluster[1]:run(function(type_name)
      for i = 1, 12 do require "phub.actor"(type_name)(i):add() end
    end, name)
    cluster:sleep(3000)
  end

  for _, nodes in ipairs { 1, 3 } do
    it(("stops for a rename, but not for a rollback, on %d nodes"):format(nodes), function()
      local cluster <close> = testing.cluster { seed = SEED, nodes = nodes, actors = file_of "wallet" }
      create(cluster, "wallet")
      cluster:deploy(file_of "account", { nodes = { 1 } })
      local code, text = ask(cluster[1], "ready", "--wait", "15")
      assert.equal(1, code)
      assert.matches("lacks the type wallet[^\n]*declares the new type account", text)
      cluster:deploy(file_of("wallet", "coupon"))
      create(cluster, "coupon")
      for number = 1, nodes do
        cluster:deploy(file_of "wallet", { nodes = { number } })
        code, text = ask(cluster[number], "ready", "--wait", "15")
        assert(code == 0, text)
      end
    end)
  end

  it("passes the rollback of an added type beside one that has no actors", function()
    local cluster <close> = testing.cluster { seed = SEED, nodes = 1, actors = file_of("wallet", "unused") }
    cluster:deploy(file_of("wallet", "unused", "coupon"))
    create(cluster, "coupon")
    cluster:deploy(file_of("wallet", "unused"))
    assert.is_nil(probe(cluster[1], 15))
  end)

  for _, storage in ipairs { "directories", "postgresql://db/app" } do
    it("stops for a rename until the operator accepts it, and passes its rollback: " .. storage, function()
      local actors = { file_of "wallet", storage = storage:find ":" and storage or nil }
      local cluster <close> = testing.cluster { seed = SEED, actors = actors, timeout = 200000 }
      create(cluster, "wallet")
      cluster:deploy(file_of "account")
      create(cluster, "account")
      for _, node in ipairs(cluster) do assert.matches("lacks the type wallet", probe(node, 10)) end
      assert.equal(0, (ask(cluster[1], "ready", "--ignore", "rejected_children")))
      cluster:deploy(file_of "account")
      for _, node in ipairs(cluster) do assert.is_nil(probe(node, 20)) end
      cluster:deploy(file_of "wallet", { nodes = { 1 } })
      assert.is_nil(probe(cluster[1], 20))
    end)
  end

  it("does not take a node with its own types for a rename once it has been ready", function()
    local cluster <close> = testing.cluster { seed = SEED, actors = file_of "wallet" }
    cluster:deploy(file_of "coupon", { nodes = { 3 } })
    assert.is_nil(probe(cluster[3], 15))
    create(cluster, "wallet")
    cluster:deploy(file_of "coupon", { nodes = { 3 } })
    assert.is_nil(probe(cluster[3], 15))
  end)

  it("stops for a rename on a single node, also after a call and a restart", function()
    local cluster <close> = testing.cluster { seed = SEED, nodes = 1, actors = file_of "wallet" }
    create(cluster, "wallet")
    cluster:deploy(file_of "account")
    create(cluster, "account")
    cluster:deploy(file_of "account")
    assert.matches("lacks the type wallet", probe(cluster[1], 10))
    assert.equal(0, (ask(cluster[1], "ready", "--ignore", "undeclared_type")))
    cluster:deploy(file_of "account")
    assert.is_nil(probe(cluster[1], 10))
  end)
end)
