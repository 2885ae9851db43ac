-- A node that is behind its storage, or has lost it, still reaches a child that runs elsewhere.
local feeds = require "spec.support.feeds"
local folders = require "spec.support.folders"
local phub = require "phub"

local on = feeds.on

describe("a node", function()
  after_each(folders.remove)

  it("delivers its first cast to a child that was replaced while it was away", function()
    local root = folders.new()
    local cluster <close> = feeds.cluster(function() return { storage = root .. "/" .. phub.node.self() } end)
    on(cluster[1], "start_all", 1)
    cluster[3]:stop()
    cluster[1]:run(function() assert(assert(phub.stop_child("feeds", "f1", { awaitable = true })):await()) end)
    on(cluster[1], "start_all", 1)
    cluster[3]:start()
    cluster[3]:run(function() assert(phub.cast("feeds", "f1", { items = 10 })) end)
    assert.equal(11, on(cluster[3], "call", "f1").count)
  end)

  it("reads the state of a running child without the database", function()
    local cluster <close> = feeds.cluster(function()
      require "phub.hub.states" -- as every node with actors does
      return { storage = "postgresql://db/feeds" }
    end)
    on(cluster[1], "start_all", 1, { durable = true })
    local _, reader = feeds.nodes_of(cluster, "f1")
    local function read() return assert(require "phub.hub.states".read_one("feeds", "f1", 2000, "bare")) end
    local packed = reader:run(read)
    cluster:cut({ reader.number }, { "database" })
    cluster:sleep(10000)
    assert.equal(packed, reader:run(read))
  end)
end)
