-- The lists of static children, and the mark of a removed one, in the directories that 0.10.0 has written.
local core = require "phub.core"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local SAMPLES = "spec/samples/static-children/"
local sample = dofile(SAMPLES .. "init.lua")

local YEAR_MS = 365 * 24 * 3600 * 1000

describe("the static children in the directories of 0.10.0", function()
  local cluster, disks

  before_each(function()
    disks = {}
    for n = 1, 2 do
      disks[n] = folders.new() .. "/storage"
      assert(core.make_storage_directory(disks[n]))
      folders.write(disks[n] .. "/hub.db", folders.read(("%s%d.db"):format(SAMPLES, n)))
    end
    cluster = testing.cluster { nodes = 1, seed = 1, time = sample.WRITTEN_AT + YEAR_MS }
    sample.start(cluster[1], disks[1], sample.LATEST)
    cluster:sleep(30000)
  end)

  after_each(function()
    cluster:close()
    folders.remove()
  end)

  it("include one that only an absent node lists", function()
    assert.equal(2, sample.count(cluster[1], "local_to_2"))
  end)

  it("keep an edit when a node returns with its older list", function()
    sample.start(cluster:add(), disks[2], sample.OUTDATED)
    cluster:sleep(30000)
    for _, node in ipairs(cluster) do assert.equal("new", sample.argument(node, "edited")) end
    assert.equal(2, sample.count(cluster[2], "edited"))
  end)

  it("lack the removed one, whose state a rollback finds", function()
    assert.equal("no_child", sample.count(cluster[1], "removed"))
    sample.start(cluster:add(), disks[2], sample.OUTDATED)
    cluster:sleep(120000)
    assert.equal("no_child", sample.count(cluster[2], "removed"))

    sample.restart(cluster[1], disks[1], sample.FIRST)
    cluster:sleep(30000)
    assert.equal(2, sample.count(cluster[2], "removed"))
    assert.equal("old", sample.argument(cluster[2], "edited"))
  end)
end)
