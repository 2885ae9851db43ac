-- Updates that change which labels a child requires.
-- extra: many simulated clusters
local feeds = require "spec.support.feeds"
local folders = require "spec.support.folders"
local phub = require "phub"

local on = feeds.on
local ACME = { tag = "acme" }
local EU, US = { group = "eu" }, { group = "us" }

local function replicated()
  return { redundancy_strategy = phub.strategy.redundancy.replication { replication_model = "active_passive" } }
end

local SETTINGS = {
  { name = "cold_swap" },
  { name = "hot_swap", configure = function() return { migration_strategy = phub.strategy.migration.hot_swap {} } end },
  { name = "replicas", configure = replicated },
  { name = "the load balancer", configure = function()
    return { distribution_strategy = phub.strategy.distribution.centralized_load_balancer {} }
  end },
  { name = "durable children", fields = { durable = true } },
  { name = "sleepers", fields = { durable = true, sleep_after = 1000 } },
  { name = "PostgreSQL", configure = function() return { storage = "postgresql://db/feeds" } end },
  { name = "sleepers in PostgreSQL", fields = { durable = true, sleep_after = 1000 },
    configure = function() return { storage = "postgresql://db/feeds" } end },
}

--- Two feeds run in the group "eu", which has the nodes 1 and 2.
local function open(setting, labels)
  labels = labels or { EU, EU, US, US }
  local cluster = feeds.cluster(setting.configure, { nodes = #labels, labels = labels })
  local fields = { requires = EU }
  for name, value in pairs(setting.fields or {}) do fields[name] = value end
  on(cluster[1], "start_all", 2, fields, setting.options)
  cluster:sleep(3000)
  return cluster
end

local function groups_of(cluster)
  local groups = {}
  for i = 1, 2 do groups[i] = feeds.nodes_of(cluster, "f" .. i).labels.group end
  return table.concat(groups, " ")
end

after_each(folders.remove)

describe("an update moves children to another group with their states, or leaves them where they are,", function()
  for _, setting in ipairs(SETTINGS) do
    it("with " .. setting.name, function()
      local cluster <close> = open(setting)
      for _, version in ipairs { "fails", "hangs" } do
        local _, err = on(cluster[1], "move", ACME, US, version, { timeout = 2000 })
        assert.same({ "timeout", "f1", true }, { err.code, err.id, err.restored })
        if version == "fails" then assert.matches("no such version", err.reason[2]) end
        assert.same({ 1, 1 }, on(cluster[1], "versions", 2))
        cluster:settle()
        assert.equal("eu eu", groups_of(cluster))
      end
      assert.equal(2, assert(on(cluster[1], "move", ACME, US, 2)).changed)
      for _, child in ipairs(cluster[1]:run(phub.children, "feeds")) do
        assert.is_nil(child.instances[cluster[1].name] or child.instances[cluster[2].name])
      end
      assert.equal("us us", groups_of(cluster))
      assert.same({ 2, 2 }, on(cluster[1], "versions", 2))
      for i, node in ipairs(cluster) do
        for _, start in ipairs(on(node, "starts")) do assert.equal(i <= 2, start.version == 1) end
      end
    end)
  end
end)

describe("an update of `requires`", function()
  it("fails with labels that no node has, and restarts nothing", function()
    local cluster <close> = open {}
    local pids = on(cluster[1], "pids")
    local _, err = on(cluster[1], "move", ACME, { group = "ue" }, 2)
    assert.same({ "invalid_placement", "f1", true }, { err.code, err.id, err.restored })
    assert.matches("group=ue", err.message, 1, true)
    assert.same(pids, on(cluster[1], "pids"))
  end)

  it("fails outside the mapping of a guided child", function()
    local cluster <close> = open {
      configure = function() return { distribution_strategy = phub.strategy.distribution.guided {} } end,
      options = { child_mapping = { f1 = { "n1@seed1" }, f2 = { "n2@seed1" } } },
    }
    assert.equal("invalid_placement", select(2, on(cluster[1], "move", ACME, US, 2)).code)
    assert.same({ 1, 1 }, on(cluster[1], "versions", 2))
  end)

  it("keeps the active state in a group that has fewer nodes than replicas", function()
    local cluster <close> = open({ configure = replicated }, { EU, EU, US })
    for version, labels in ipairs { US, EU } do
      assert.equal(2, assert(on(cluster[1], "move", ACME, labels, 10 * version)).changed)
      assert.equal(labels == US and 1 or 2, #cluster[1]:run(phub.get_pids, "feeds", "f2"))
      assert.same({ 10 * version, 10 * version }, on(cluster[1], "versions", 2))
    end
  end)

  for _, setting in ipairs { SETTINGS[1], SETTINGS[2] } do
    it("keeps the state if the new node dies, with " .. setting.name, function()
      local cluster <close> = open(setting)
      on(cluster[1], "begin", "move", "f1", US, "slow", { timeout = 30000 })
      cluster:sleep(500)
      local target = on(cluster[3], "starts")[1] and cluster[3] or cluster[4]
      assert.equal("slow", on(target, "starts")[1].version)
      target:kill()
      assert(on(cluster[1], "await_outcome"))
      assert.same({ "slow", 1 }, on(cluster[1], "versions", 2))
    end)
  end

  for _, storage in ipairs { false, "postgresql://db/feeds" } do
    it("rescues children whose group has gone, " .. (storage and "with" or "without") .. " a database", function()
      local function configure() return { storage = storage or nil } end
      local cluster <close> = open({ configure = configure, fields = { durable = true } }, { EU, US, US })
      cluster[1]:stop()
      cluster:sleep(5000)
      assert.equal(2, assert(on(cluster[2], "set_metadata", ACME, "plan", "gold")).changed)
      assert.same({ "f1", "f2" }, on(cluster[2], "set_metadata", ACME, "plan", "gold").down)
      assert.equal(2, assert(on(cluster[2], "move", ACME, US, 2)).changed)
      assert.same({ 2, 2 }, on(cluster[2], "versions", 2))
    end)
  end

  it("raises the format of every directory, as the first start with it does", function()
    local root = folders.new()
    local function configure() return { storage = root .. "/" .. phub.node.self() } end
    local cluster <close> = feeds.cluster(configure, { labels = { EU, US, US } })
    local function formats()
      local versions = {}
      for i, node in ipairs(cluster) do
        local file <close> = assert(io.open(("%s/%s/hub.db"):format(root, node.name), "rb"))
        versions[i] = string.unpack(">I4", file:read(64), 61) -- SQLite's user_version
      end
      return versions
    end
    local function restart_all()
      for _, node in ipairs(cluster) do node:stop() end
      local versions = formats()
      for _, node in ipairs(cluster) do node:start() end
      cluster:settle()
      return versions
    end
    on(cluster[1], "start_all", 1, { durable = true })
    assert(on(cluster[1], "set_version", "f1", 2))
    assert.is_true(math.max(table.unpack(restart_all())) < 8)
    assert(on(cluster[1], "move", "f1", EU, 3))
    assert.same({ 8, 8, 8 }, restart_all())
    assert.same({ count = 1, version = 3, node = cluster[1].name }, on(cluster[2], "call", "f1"))
  end)
end)
