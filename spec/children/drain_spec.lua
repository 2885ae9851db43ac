-- What a drain reports, and what it leaves behind when it fails.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(config)
  local job = {}
  function job.start() return phub.gen_server.start_link(job) end
  function job.init()
    if job.start_ms then phub.process.sleep(job.start_ms) end
    if job.crashes_after then phub.gen_server.timer("crash", job.crashes_after) end
    return {}
  end
  function job.handle_info() error "no licence on this node" end
  function job.handle_call(_, stays)
    phub.process.stay(stays == true)
    return phub.node.self()
  end
  package.loaded.job = job
  local strategy = phub.strategy.migration.cold_swap { handover = config.handover }
  assert(phub.start_link { hub_id = "h", dsup_limit_action = config.limit_action, migration_strategy = strategy })
end

local function form(config)
  local cluster = testing.cluster { nodes = 2, timeout = 200000, setup = function() setup(config or {}) end }
  cluster[1]:run(function()
    assert(phub.call("h", { id = "a", start = { "job", "start" } }, false))
    assert(phub.migrate_child("h", "a", phub.node.self()))
  end)
  return cluster
end

describe("a drain that fails on its way", function()
  -- The child defers its move to the second node, which then goes and comes back. Returns where the child ends up.
  local function fail_drain(cluster)
    cluster[1]:run(function()
      assert(phub.call("h", "a", true))
      phub.process.spawn(function() _G.code = select(2, phub.drain "h").code end)
    end)
    cluster:sleep(1000)
    cluster[2]:kill()
    cluster:settle()
    cluster:sleep(1000)
    assert.equal("no_target_nodes", cluster[1]:run(function() return _G.code end))
    cluster[2]:start()
    cluster:settle()
    return cluster[1]:run(function()
      phub.call("h", "a", false)
      return (phub.migrate_child("h", "a", phub.node.self())) or false
    end)
  end

  it("lets the node take children again", function()
    local cluster <close> = form()
    assert.is_true(fail_drain(cluster))
  end)

  it("does not undo an earlier drain", function()
    local cluster <close> = form()
    cluster[2]:run(function() package.loaded.job.start = function() return nil, "not here" end end)
    assert.equal(1, cluster[1]:run(function() return phub.drain("h", { timeout = 100 }).kept end))
    assert.is_false(fail_drain(cluster))
  end)
end)

describe("a drain that ends while the other node is slow to start children", function()
  for _, handover in ipairs { false, true } do
    it(("counts only running children as kept, %s handover"):format(handover and "with" or "without"), function()
      local cluster <close> = form { handover = handover }
      cluster[1]:run(function()
        for i = 1, 600 do assert(phub.call("h", { id = "c" .. i, start = { "job", "start" } }, false)) end
      end)
      cluster[2]:run(function() package.loaded.job.start_ms = 12000 end)
      local counts, seen = cluster[1]:run(function()
        local before, seen = phub.process_list("h", "local"), { kept = 0, down = 0 }
        local counts = assert(phub.drain("h", { timeout = 10 }))
        for id in pairs(before) do
          local where = phub.get_pid("h", id) and "kept" or "down"
          seen[where] = seen[where] + 1
        end
        return counts, seen
      end)
      assert.is_true(seen.down > 0)
      assert.same({ moved = 0, forced = 0, kept = seen.kept, down = seen.down }, counts)
    end)
  end
end)

describe("a drain with a `quiet_time`", function()
  local function drain(node)
    return node:run(function() return assert(phub.drain("h", { timeout = 20000, quiet_time = 2000 })) end)
  end

  for _, limit_action in ipairs { "backoff", "restart_all" } do
    for _, ms in ipairs { 100, 1900 } do
      it(("keeps a child that crashes %d ms after each start elsewhere, under %s"):format(ms, limit_action), function()
        local cluster <close> = form { limit_action = limit_action }
        cluster[2]:run(function() package.loaded.job.crashes_after = ms end)
        assert.same({ moved = 0, forced = 0, kept = 1 }, drain(cluster[1]))
      end)
    end
  end

  it("counts a child that has crashed once as moved, before its timeout", function()
    local cluster <close> = form()
    cluster[2]:run(function()
      local job = package.loaded.job
      job.crashes_after = 100
      function job.terminate() job.crashes_after = nil end
    end)
    local began = cluster:now()
    assert.same({ moved = 1, forced = 0, kept = 0 }, drain(cluster[1]))
    assert.is_true(cluster:now() - began < 20000)
  end)
end)

for _, timeout in ipairs { 60000, 0 } do
  it(("a child that a drain with the timeout %d has kept may defer a later move"):format(timeout), function()
    local cluster <close> = form()
    cluster[1]:run(function()
      package.loaded.rare_job = package.loaded.job
      assert(phub.call("h", { id = "rare", start = { "rare_job", "start" } }, true))
      assert(phub.drain("h", { timeout = timeout }).kept == 1)
    end)
    cluster[2]:run(function() package.loaded.rare_job = package.loaded.job end)
    cluster:sleep(60000)
    assert.equal(cluster[1].name, cluster[1]:run(function() return phub.call("h", "rare", false) end))
    cluster:sleep(1000)
    assert.equal(cluster[2].name, cluster[1]:run(function() return phub.call("h", "rare", false) end))
  end)
end

for name, idle_ms in pairs { ["a running child"] = 0, ["a sleeper"] = 10000 } do
  describe(name .. " whose module the other node lacks", function()
    local function form_with_child()
      local cluster = testing.cluster { nodes = 1, setup = function() setup {} end }
      cluster[1]:run(function()
        package.loaded.rare_job = package.loaded.job
        assert(phub.call("h", { id = "rare", start = { "rare_job", "start" }, durable = true, sleep_after = 5000 }, 1))
        assert(phub.migrate_child("h", "rare", phub.node.self()))
      end)
      cluster:add()
      cluster:settle()
      cluster:sleep(idle_ms)
      return cluster
    end

    it("is kept by a drain", function()
      local cluster <close> = form_with_child()
      assert.same({ moved = 0, forced = 0, kept = 1 }, cluster[1]:run(function() return phub.drain "h" end))
    end)

    it("cannot be migrated there", function()
      local cluster <close> = form_with_child()
      assert.equal("module_not_found", cluster[1]:run(function(target)
        local _, err = phub.migrate_child("h", "rare", target)
        return err and err.code
      end, cluster[2].name))
    end)
  end)
end
