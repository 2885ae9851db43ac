-- node.connect waits for as long as its caller has asked.
local phub = require "phub"
local testing = require "phub.testing"

local function start_apart()
  local cluster = testing.cluster { nodes = 2 }
  cluster[1]:run(function(name) assert(phub.node.disconnect(name)) end, cluster[2].name)
  cluster:sleep(1000)
  return cluster
end

-- Connects node 1 to node 2 in the background. The outcome is true, an error's code, or nil while the call waits.
local function begin_connect(cluster, key, timeout)
  cluster[1]:run(function(name, key_there, ms)
    phub.process.spawn(function()
      local ok, err = phub.node.connect(name, ms)
      _G[key_there] = ok or err.code
    end)
  end, cluster[2].name, key, timeout)
end

local function outcome(cluster, key) return cluster[1]:run(function(key_there) return _G[key_there] end, key) end

describe("node.connect", function()
  for _, timeout in ipairs { 60000, math.huge } do
    it("reaches a distant node with the timeout " .. timeout, function()
      local cluster <close> = start_apart()
      cluster:slow(700, 700)
      begin_connect(cluster, "connected", timeout)
      cluster:sleep(20000)
      assert.equal(true, outcome(cluster, "connected"))
    end)
  end

  it("does not fail with the timeout of another call", function()
    local cluster <close> = start_apart()
    cluster:cut({ 1 }, { 2 })
    begin_connect(cluster, "hasty", 5000)
    cluster:sleep(1000)
    begin_connect(cluster, "patient", 120000)
    cluster:sleep(20000)
    assert.equal("timeout", outcome(cluster, "hasty"))
    assert.is_nil(outcome(cluster, "patient"))
    cluster:heal()
    cluster:sleep(90000)
    assert.equal(true, outcome(cluster, "patient"))
  end)

  it("waits for a paused node beyond handshake_timeout, but not beyond its own timeout", function()
    local cluster <close> = start_apart()
    cluster[2]:pause()
    begin_connect(cluster, "hasty", 12000)
    begin_connect(cluster, "patient", 60000)
    cluster:sleep(20000)
    assert.equal("timeout", outcome(cluster, "hasty"))
    cluster[2]:resume()
    cluster:sleep(20000)
    assert.equal(true, outcome(cluster, "patient"))
  end)
end)
