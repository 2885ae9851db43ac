-- What operators see of stored replies, on simulated nodes.
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local phub = require "phub"
local testing = require "phub.testing"

local MB, SLACK, SLEEP_MS = 1000000, 20000, 60000

-- report:daily gets 2 MB of replies and 1 MB of rows.
local function start(nodes, url)
  local folder = folders.new()
  local cluster = testing.cluster { nodes = nodes, timeout = 600000, setup = function()
    local actor = require "phub.actor"
    local Report = actor("report", { rows = { pages = {} }, sleep_after = SLEEP_MS })
    function Report.render(_, bytes)
      actor.rows "pages":append(("x"):rep(bytes))
      return ("y"):rep(2 * bytes)
    end
    actor.start { cluster_size = nodes, storage = url or folder .. "/" .. phub.node.self() }
  end }
  cluster[1]:run(function()
    local Report = require "phub.actor" "report"
    for i = 1, 50 do assert(Report("daily", { key = "k" .. i }):render(MB // 50)) end
    for i = 1, 30 do assert(Report(i):render(i)) end
  end)
  return cluster
end

local function metric(cluster, part)
  local sum = 0
  for _, node in ipairs(cluster) do
    local text = node:run(function() return require "phub.inspect.prometheus".text() end)
    sum = sum + text:match('phub_hub_stored_bytes{hub="actors",part="' .. part .. '"} (%d+)')
  end
  return sum
end

describe("stored replies", function()
  after_each(folders.remove)

  it("are told from rows, also for a sleeper after a restart, which does not wake", function()
    local cluster <close> = start(3)
    local function check_list()
      local rows = cluster[1]:run(function() return require "phub.inspect.stored".all({}, 5000).rows end)
      assert.same({ 20, "report:daily", 2, "report:30" }, { #rows, rows[1].id, #rows[1].nodes, rows[2].id })
      assert.near(2 * MB, rows[1].keys, SLACK)
      assert.near(MB, rows[1].rows, SLACK)
      assert.near(3 * MB, rows[1].total, SLACK)
    end
    check_list()
    assert.near(4 * MB, metric(cluster, "keys"), SLACK)
    assert.near(2 * MB, metric(cluster, "rows"), SLACK)
    cluster:sleep(3 * SLEEP_MS)
    for _, node in ipairs(cluster) do node:kill() end
    for _, node in ipairs(cluster) do node:start() end
    cluster:sleep(20000)
    check_list()
    assert.near(6 * MB, metric(cluster, "sleepers"), SLACK)
    assert.equal(0, metric(cluster, "keys"))
  end)

  it("are named with a remedy when the storage is full", function()
    local cluster <close> = start(1, "postgresql:///reports")
    assert.near(2 * MB, metric(cluster, "keys"), SLACK)
    cluster.database:fill(true)
    assert.is_nil((cluster[1]:run(function() return require "phub.actor" "report"(1):render(1) end)))
    local problem = operated.problems(cluster[1]).storage_failing
    assert.matches("storage_full.*report:daily %(2.9 MiB, mostly replies%)", problem.text)
    assert.matches("Enlarge the disk", problem.advice)
  end)

  it("do not delay the report of a full storage if their search takes long", function()
    local cluster <close> = start(1, "postgresql:///reports")
    cluster.database:fill(true)
    local waited_ms = cluster[1]:run(function()
      local core = require "phub.core"
      local read = core.stored_page
      function core.stored_page(hub, part, page)
        if part == 0 then core.sleep(10000) end
        return read(hub, part, page)
      end
      assert(not require "phub.actor" "report"(1):render(1))
      local began = core.now()
      require "phub.inspect.problems".report()
      return core.now() - began
    end)
    assert.is_true(waited_ms < 1000, waited_ms)
    assert.matches("storage_full", operated.problems(cluster[1]).storage_failing.text)
    cluster:sleep(10000)
    assert.matches("report:daily", operated.problems(cluster[1]).storage_failing.text)
  end)
end)
