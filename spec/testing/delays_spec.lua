-- The option `delays` of simulated clusters. All times are simulated.
local folders = require "spec.support.folders"
local testing = require "phub.testing"
local phub = require "phub"

local function start(storage, delays)
  local cluster = testing.cluster { nodes = 1, delays = delays, setup = function()
    assert(phub.start_link { hub_id = "h", storage = storage })
  end }
  cluster[1]:run(function()
    local spec = { id = "c", start = { "spec.support.counter", "start" }, durable = true }
    assert(phub.start_child("h", spec, { awaitable = true }):await():format())
  end)
  cluster:sleep(1000)
  return cluster
end

local function add() return assert(phub.call("h", "c", "add", 30000)) end

local function time_of(node, fn, ...)
  local began = node.cluster:now()
  node:run(fn, ...)
  return node.cluster:now() - began
end

describe("the delays of a simulated cluster", function()
  after_each(folders.remove)

  it("let a write to a directory wait for its sync", function()
    local cluster <close> = start(folders.new(), { sync = 40 })
    assert.near(40, time_of(cluster[1], add), 3)
    cluster:set_delays {}
    assert.near(0, time_of(cluster[1], add), 3)
  end)

  it("let a write to the database wait for both ways and its commit", function()
    local cluster <close> = start("postgresql:///test", { sync = 20, network = 5 })
    assert.near(30, time_of(cluster[1], add), 3)
    cluster:set_delays { sync = 20, network = 5, database = 0 }
    assert.near(20, time_of(cluster[1], add), 3)
  end)

  for ending, expected in pairs { kill = 1, stop = 2 } do
    it(("%s a write whose sync meets a %s"):format(ending == "kill" and "lose" or "keep", ending), function()
      local cluster <close> = start(folders.new(), { sync = 100 })
      local node = cluster[1]
      node:run(function() phub.process.spawn(add) end)
      cluster:sleep(50)
      node[ending](node)
      node:start()
      cluster:settle()
      assert.equal(expected, node:run(add))
    end)
  end

  it("hold for a node that is added, and return when the network heals", function()
    local cluster <close> = testing.cluster { nodes = 1, delays = { network = 10 } }
    local server = cluster:add():run(function()
      return phub.gen_server.start({ init = function() return {} end, handle_call = function() return true end })
    end)
    cluster:sleep(2000)
    local function call(pid) assert(phub.gen_server.call(pid, "ping")) end
    assert.near(20, time_of(cluster[1], call, server), 1)
    cluster:slow(50, 50)
    assert.near(100, time_of(cluster[1], call, server), 1)
    cluster:heal()
    cluster:sleep(100)
    assert.near(20, time_of(cluster[1], call, server), 1)
  end)

  it("do not let nodes without a hub settle before they are connected", function()
    local function count_peers() return #phub.node.list() end
    for _, network in ipairs { 10, 50, 600 } do
      local cluster <close> = testing.cluster { nodes = 3, delays = { network = network } }
      for _, node in ipairs(cluster) do assert.equal(2, node:run(count_peers)) end
      cluster:add()
      cluster:settle()
      for _, node in ipairs(cluster) do assert.equal(3, node:run(count_peers)) end
    end
  end)

  it("are validated", function()
    local cluster <close> = testing.cluster { nodes = 0 }
    for message, delays in pairs {
      ["a table with network"] = 2,
      ["instead of disk"] = { disk = 2 },
      ["ms for sync"] = { sync = -1 },
      ["ms for network"] = { network = 0 / 0 },
      ["ms for database"] = { database = "1" },
    } do
      assert.error_matches(function() testing.cluster { delays = delays } end, message)
      assert.error_matches(function() cluster:set_delays(delays) end, message)
    end
    assert.error_matches(function() testing.cluster { real = true, delays = {} } end, "with the option delays")
  end)
end)
