-- The stop of a node whose calls wait for the start of an actor.
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local phub = require "phub"

describe("a leaving node", function()
  after_each(folders.remove)

  -- Two of five voters are a quorum for `cluster_size = 3`, but cannot decide a claim.
  it("does not wait for a new actor that cannot get its state", function()
    local cluster <close> = items.cluster("directory", nil, require "spec.support.seed")
    cluster:add()
    cluster:add()
    cluster[1]:run(items.put, { first = {} })
    cluster:sleep(10000)
    cluster:cut({ 1, 5 }, { 2, 3, 4, 6 })
    cluster:sleep(5000)
    cluster[1]:run(function()
      for i = 1, 8 do
        phub.process.spawn(function() _G.Item("new" .. i, { timeout = 60000 }):put {} end)
      end
    end)
    cluster:sleep(10000)
    local began = cluster:now()
    cluster[1]:stop()
    assert.near(0, cluster:now() - began, 10000)
  end)
end)
