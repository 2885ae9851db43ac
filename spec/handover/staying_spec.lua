-- A move that would throw work away needs a reason: temporary children, and those that a drain has kept.
local phub = require "phub"
local testing = require "phub.testing"

local JOBS = 8

local function setup(swap, options)
  local app = { starts = 0, init = function() return { n = 0 } end }
  function app.job(lets_go)
    app.starts = app.starts + 1
    return phub.process.spawn_link(function()
      if lets_go then phub.process.stay(false) end
      phub.process.sleep(30000)
    end)
  end
  function app.server()
    if app.trouble == "fails" then return nil, "no database" end
    app.starts = app.starts + 1
    if app.trouble == "crashes" then return phub.process.spawn_link(phub.process.exit, "no database") end
    return phub.gen_server.start_link(app)
  end
  function app.handle_call(state, by)
    state.n = state.n + by
    return state.n
  end
  package.loaded.app = app
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[swap](options) })
end

local function new_cluster(nodes, swap, options)
  return testing.cluster { nodes = nodes, timeout = 600000, setup = function() setup(swap, options or {}) end }
end

local function starts() return package.loaded.app.starts end
local function drain(ms) return assert(phub.drain("h", { timeout = ms })) end

--- Returns the cluster, to which a second node has just been added.
local function join_during_jobs(start, swap, options)
  local cluster = new_cluster(1, swap, options)
  cluster[1]:run(function()
    for i = 1, JOBS do assert(phub.start_child("h", { id = "job" .. i, start = start, restart = "temporary" })) end
  end)
  cluster:sleep(1000)
  cluster:add()
  cluster:sleep(1000)
  return cluster
end

for _, swap in ipairs { "cold_swap", "hot_swap" } do
  describe("a temporary child with " .. swap, function()
    local JOB = { "app", "job" }

    it("finishes where it is when a node joins", function()
      local cluster <close> = join_during_jobs(JOB, swap)
      cluster:sleep(30000)
      assert.same({}, cluster[1]:run(function() return phub.process_list "h" end))
      assert.equal(0, cluster[2]:run(starts))
    end)

    it("moves at once in a drain", function()
      local cluster <close> = join_during_jobs(JOB, swap)
      local began = cluster:now()
      assert.same({ moved = JOBS, forced = 0, kept = 0 }, cluster[1]:run(drain, 20000))
      assert.is_true(cluster:now() - began < 20000)
    end)

    it("moves at once on request", function()
      local cluster <close> = join_during_jobs(JOB, swap)
      cluster[2]:run(function()
        for i = 1, JOBS do assert(phub.migrate_child("h", "job" .. i, phub.node.self(), { timeout = 1000 })) end
      end)
      assert.equal(JOBS, cluster[2]:run(starts))
    end)

    it("moves after max_defer_time", function()
      local cluster <close> = join_during_jobs(JOB, swap, { max_defer_time = 10000 })
      assert.equal(0, cluster[2]:run(starts))
      cluster:sleep(10000)
      assert.is_true(cluster[2]:run(starts) > 0)
    end)

    it("does not wait after stay(false)", function()
      local cluster <close> = join_during_jobs({ "app", "job", { true } }, swap)
      assert.is_true(cluster[2]:run(starts) > 0)
    end)

    it("does not wait if it hands its state over", function()
      local cluster <close> = join_during_jobs({ "app", "server" }, swap, { handover = true })
      assert.is_true(cluster[2]:run(starts) > 0)
    end)
  end)
end

describe("a plain child that a drain has kept", function()
  local function set_trouble(trouble) package.loaded.app.trouble = trouble end
  local function add(by) return phub.call("h", "c", by, 40000) end
  local function place() return phub.get_pid("h", "c").node end

  local function keep(trouble, swap, options)
    local cluster = new_cluster(2, swap, options)
    cluster[1]:run(function()
      assert(phub.call("h", { id = "c", start = { "app", "server" } }, 0))
      assert(phub.migrate_child("h", "c", phub.node.self()))
    end)
    cluster[2]:run(set_trouble, trouble)
    cluster[1]:run(drain, 3000)
    cluster:sleep(10000)
    assert.equal(7, cluster[1]:run(add, 7))
    cluster:sleep(100000)
    assert.equal(7, cluster[1]:run(add, 0))
    cluster[2]:run(set_trouble)
    return cluster
  end

  it("keeps its state until the drain is repeated", function()
    for _, trouble in ipairs { "fails", "crashes" } do
      local cluster <close> = keep(trouble, "cold_swap")
      assert.equal(1, cluster[1]:run(drain, 3000).moved)
    end
  end)

  it("leaves when a node joins", function()
    local cluster <close> = keep("fails", "cold_swap")
    cluster:add()
    cluster:sleep(1000)
    assert.not_equal(cluster[1].name, cluster[1]:run(place))
  end)

  it("leaves when the other node has restarted", function()
    local cluster <close> = keep("fails", "cold_swap")
    cluster[2]:stop()
    cluster[2]:start()
    cluster:sleep(10000)
    assert.equal(cluster[2].name, cluster[1]:run(place))
  end)

  it("leaves on request", function()
    local cluster <close> = keep("fails", "cold_swap")
    assert(cluster[2]:run(function() return phub.migrate_child("h", "c", phub.node.self()) end))
  end)

  it("leaves by itself if a try costs nothing", function()
    local cluster <close> = keep("fails", "hot_swap", { handover = true })
    cluster:sleep(60000)
    assert.equal(cluster[2].name, cluster[1]:run(place))
    assert.equal(7, cluster[1]:run(add, 0))
  end)
end)
