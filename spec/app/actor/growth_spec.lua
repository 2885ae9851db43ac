-- The storage of a single node becomes that of one node of three, which has another name.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local NAMES = 12 -- enough for each node to be the arbiter of some

local function declare()
  local Counter = actor("counter", { state = { n = 0 } })
  function Counter:add()
    self.n = self.n + 1
    return self.n
  end
end

local function start(size, storage) actor.start { cluster_size = size, storage = storage } end

local function begin_calls()
  _G.results = {}
  for name = 1, NAMES do
    phub.process.spawn(function()
      local count, err = actor "counter"(tostring(name), { timeout = 10000 }):add()
      _G.results[name] = count or err.code
    end)
  end
end

local function assert_results(node, count)
  local results = node:run(function() return _G.results end)
  for name = 1, NAMES do assert.equal(count, results[name]) end
end

describe("a cluster that grows from a single node", function()
  after_each(folders.remove)

  it("answers calls that begin before the node with the states has joined", function()
    testing.seeds(6, function(seed)
      local folder = folders.new()
      local single <close> = testing.cluster { nodes = 1, seed = seed + 1, setup = declare }
      single[1]:run(start, 1, folder .. "/3")
      single[1]:run(begin_calls)
      single:sleep(500)
      assert_results(single[1], 1)
      single[1]:stop()

      local cluster <close> = testing.cluster { nodes = 3, setup = declare }
      for i = 1, 2 do cluster[i]:run(start, 3, folder .. "/" .. i) end
      cluster[1]:run(begin_calls)
      cluster:sleep(500)
      cluster[3]:run(start, 3, folder .. "/3")
      cluster:sleep(20000)
      assert_results(cluster[1], 2)
    end)
  end)
end)
