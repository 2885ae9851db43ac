-- Guided children keep their nodes through restarts and drains.
local phub = require "phub"
local testing = require "phub.testing"

local function new_cluster(storage)
  return testing.cluster { nodes = 3, setup = function()
    local printer = {}
    function printer.init(paper) return { paper = paper } end
    function printer.handle_call(state) return state.paper end
    function printer.start(paper) return phub.gen_server.start_link(printer, paper) end
    package.loaded.printer = printer
    local guided = phub.strategy.distribution.guided {}
    assert(phub.start_link { hub_id = "h", storage = storage, distribution_strategy = guided })
  end }
end

local function start(node, spec)
  local future, err = phub.start_child("h", spec, { awaitable = true, child_mapping = { printer = { node } } })
  return future and future:await().status or err.message
end

local function describe_printer()
  return assert(phub.call("h", "printer", "paper")), phub.get_pid("h", "printer").node
end

for name, storage in pairs { memory = false, database = "postgresql://simulated/office" } do
  it("restart_child gives a guided child a new spec on its node, in " .. name, function()
    local cluster <close> = new_cluster(storage or nil)
    local home = cluster[2].name
    assert.equal("ok", cluster[1]:run(start, home, { id = "printer", start = { "printer", "start", { "A4" } } }))
    assert.is_true(cluster[1]:run(function()
      return assert(phub.restart_child("h", { id = "printer", start = { "printer", "start", { "A3" } } }))
    end))
    assert.same({ "A3", home }, { cluster[3]:run(describe_printer) })
    cluster[2]:stop()
    cluster[2]:start()
    cluster:settle()
    assert.same({ "A3", home }, { cluster[3]:run(describe_printer) })
  end)
end

it("a guided child starts and wakes on its drained node", function()
  local cluster <close> = new_cluster "postgresql://simulated/office"
  local home = cluster[2].name
  cluster[2]:run(function() assert(phub.drain "h") end)
  local spec = { id = "printer", start = { "printer", "start", { "A4" } }, durable = true, sleep_after = 1000 }
  assert.equal("ok", cluster[1]:run(start, home, spec))
  cluster:sleep(5000)
  assert.is_nil(cluster[1]:run(function() return phub.get_pid("h", "printer") end))
  assert.same({ "A4", home }, { cluster[1]:run(describe_printer) })
end)

it("refuses a node that runs no children", function()
  local cluster <close> = new_cluster()
  local message = cluster[1]:run(start, "other@host", { id = "printer", start = { "printer", "start" } })
  assert.matches("the hub runs no children on node .*other@host", message)
end)

it("under cluster_size, a mapping may list a drained node or leave it out", function()
  local cluster <close> = testing.cluster { nodes = 3, setup = function()
    package.loaded.printer = { start = function() return phub.gen_server.start_link { init = os.time } end }
    assert(phub.start_link { hub_id = "h", distribution_strategy = phub.strategy.distribution.guided {},
      redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = "cluster_size" } })
  end }
  cluster[3]:run(function() assert(phub.drain "h") end)
  cluster:settle()
  local function is_accepted(count)
    local id, nodes = "printer" .. count, {}
    for i = 1, count do nodes[i] = cluster[i].name end
    return cluster[1]:run(function()
      local options = { awaitable = true, child_mapping = { [id] = nodes } }
      local future = phub.start_child("h", { id = id, start = { "printer", "start" } }, options)
      return future ~= nil and future:await().status == "ok"
    end)
  end
  assert.same({ false, true, true }, { is_accepted(1), is_accepted(2), is_accepted(3) })
end)
