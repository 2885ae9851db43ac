-- The stop of a node whose database is slow or has bad rows. All times are simulated.
local testing = require "phub.testing"
local phub = require "phub"

local GRACE_MS, EXIT_MS = 2000, 200
local WARNING = "not everything could be handed over in time"

local function add(id, timeout)
  return (phub.call("h", { id = id, start = { "spec.support.counter", "start" }, durable = true }, "add", timeout))
end

local function cluster_with(children, timeout, nodes)
  local cluster = testing.cluster { nodes = nodes or 1, timeout = timeout + 5000, setup = function()
    assert(phub.start_link { hub_id = "h", storage = "postgresql:///test", dsup_shutdown_timeout = timeout })
  end }
  cluster:settle()
  for i = 1, children do assert(cluster[1]:run(add, "c" .. i)) end
  return cluster
end

local function set_rows(cluster, count, condition)
  for i = 1, count do cluster.database:set_row("c" .. i, condition) end
end

local function time_stop(cluster)
  local began = cluster:now()
  cluster[1]:stop()
  return cluster:now() - began
end

local function count_logged(cluster, text) return select(2, cluster:log():gsub(text, "")) end

describe("a node with a slow database", function()
  for _, condition in ipairs { "locked", "failing" } do
    it(("reports a %s row"):format(condition), function()
      local cluster <close> = cluster_with(1, 1000)
      cluster:set_delays { database = 5 }
      set_rows(cluster, 1, condition)
      assert.is_nil(cluster[1]:run(add, "c1", 3000))
      assert.equal(1, count_logged(cluster, "child c1 waits for the database"))
    end)

    for _, case in ipairs { { rows = 1, delay = 5 }, { rows = 16, delay = 20 }, { rows = 2, delay = 450 } } do
      it(("stops in time with %d %s rows, %d ms away"):format(case.rows, condition, case.delay), function()
        local cluster <close> = cluster_with(case.rows, 60000)
        cluster:set_delays { database = case.delay }
        set_rows(cluster, case.rows, condition)
        assert.is_true(time_stop(cluster) < 60000)
        assert.equal(0, count_logged(cluster, WARNING))
      end)
    end

    it(("gives up on %s rows after its deadline, warns once, and loses nothing"):format(condition), function()
      local cluster <close> = cluster_with(16, 500)
      cluster:set_delays { database = 200 }
      set_rows(cluster, 16, condition)
      assert.near(500 + GRACE_MS, time_stop(cluster), EXIT_MS)
      assert.equal(1, count_logged(cluster, WARNING))
      set_rows(cluster, 16, "healthy")
      cluster:set_delays {}
      cluster[1]:start()
      for i = 1, 16 do assert.equal(2, cluster[1]:run(add, "c" .. i)) end
    end)
  end

  it("does not flood its peers after its deadline", function()
    local cluster <close> = cluster_with(16, 500, 2)
    cluster:set_delays { database = 200 }
    set_rows(cluster, 16, "failing")
    cluster.world:call(1, "stop")
    cluster:sleep(1000)
    local frames = cluster.world:costs().frames
    cluster:sleep(100)
    assert.is_true(cluster.world:is_up(1))
    assert.is_true(cluster.world:costs().frames - frames < 20)
  end)
end)
