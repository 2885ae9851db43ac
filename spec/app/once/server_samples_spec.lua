-- The journals of servers that 0.10.0 has left suspended end by the rules of that release.
local folders = require "spec.support.folders"

local SAMPLES = "spec/app/samples/servers-0.10.0"
local sample = dofile(SAMPLES .. "/init.lua")

local HOUR_MS = 3600 * 1000

describe("a suspended server of 0.10.0", function()
  local cluster

  local function call(...) return sample.call(cluster[1], ...) end

  local function assert_each_effect_once()
    assert.same({ balance = 20 }, call("ledger", "get"))
    assert.equal(0, cluster[1]:run(function() return _G.charges end))
  end

  before_each(function() cluster = sample.cluster(folders.copy(SAMPLES), sample.WRITTEN_AT + HOUR_MS) end)

  after_each(function()
    cluster:close()
    folders.remove()
  end)

  it("replaces its state by returning nil and an unrelated table", function()
    local reply, err = call("closing", "closing", "closing")
    assert.is_nil(reply)
    assert.is_nil(err)
    assert.same({ closed_with = "recorded" }, call("closing", "get"))
    assert_each_effect_once()
  end)

  it("gets the result of its unnamed step, and takes another", function()
    assert.equal("shipped", call("shipping", "shipping", "shipping"))
    assert.same({ balance = 0, receipt = "recorded" }, call("shipping", "get"))
    assert_each_effect_once()
  end)
end)
