-- Tests the chargers and their accounts in simulated clusters.
-- Run with: busted --lua=lua5.4 examples/devices/devices_spec.lua
package.path = "examples/devices/?.lua;" .. package.path
local charger = require "charger"
local phub = require "phub"
local testing = require "phub.testing"

local function start_cluster()
  return testing.cluster {
    nodes = 3, actors = "examples/devices/account.lua", setup = { "charger", "start_hub", { false, 3 } },
  }
end

local function top_up(node, wh)
  assert(node:request { path = "/account/ann/top_up", json = { wh = wh }, backend = true }.status == 200)
end

local function check_account(node, credit_wh, used_wh)
  local view = node:request { path = "/account/ann", backend = true }
  assert(view.json.credit_wh == credit_wh and view.json.used_wh == used_wh, view.body)
end

describe("a charger", function()
  it("is on while its account has credit", function()
    local cluster <close> = start_cluster()
    local function is_on(name)
      cluster:sleep(1000)
      return cluster[2]:run(charger.status, name).is_on
    end
    assert(cluster[1]:run(charger.install, "left", "ann"))
    assert(not is_on "left")
    top_up(cluster[1], 1000)
    assert(cluster[1]:run(charger.install, "right", "ann"))
    assert(is_on "left" and is_on "right")
    assert(cluster[3]:run(charger.report, "left", 1200))
    assert(not is_on "left" and not is_on "right")
    check_account(cluster[1], -200, 1200)
  end)

  it("belongs to one account", function()
    local cluster <close> = start_cluster()
    assert(cluster[1]:run(charger.install, "left", "ann"))
    assert(cluster[2]:run(charger.install, "left", "ann"))
    assert(select(2, cluster[3]:run(charger.install, "left", "bob")) == "taken")
  end)

  it("is billed once for each Wh, whatever happens to a node", function()
    -- Like a real charger, this repeats each reading until it is acknowledged.
    local function charge(name)
      for wh = 100, 2000, 100 do
        repeat phub.process.sleep(1000) until charger.report(name, wh)
      end
    end
    testing.seeds(5, function()
      local cluster <close> = start_cluster()
      top_up(cluster[1], 5000)
      for _, name in ipairs { "a", "b", "c" } do
        assert(cluster[1]:run(charger.install, name, "ann"))
        cluster[1]:run(phub.process.spawn, charge, name)
      end
      cluster:faults { n = 5, kinds = { "kill", "stop", "slow" }, nodes = { 2 } }
      cluster:sleep(120000)
      check_account(cluster[3], -1000, 6000)
      assert(not cluster[3]:run(charger.status, "a").is_on)
    end)
  end)
end)
