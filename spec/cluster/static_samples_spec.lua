-- skip: thread valgrind (a real node and PostgreSQL)
-- The retired rows of static children in the schema that 0.10.0 has written.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local SAMPLES = "spec/samples/static-children/"
local sample = dofile(SAMPLES .. "init.lua")

local MS = 60000

describe("a retired row of 0.10.0", function()
  it("starts no child, until a rollback finds its state", function()
    local postgres = servers.postgres()
    finally(function() postgres:stop() end)
    postgres:sql(folders.read(SAMPLES .. "phub.sql"))
    local cluster <close> = testing.cluster { nodes = 1, real = true }
    local node = cluster[1]
    local function await(id, argument)
      eventually(function() return sample.argument(node, id) == argument, id end, MS)
    end

    sample.start(node, postgres.url, sample.LATEST)
    await("edited", "new")
    assert.equal(2, sample.count(node, "edited"))
    assert.equal("no_child", sample.count(node, "removed"))

    sample.restart(node, postgres.url, sample.FIRST)
    await("removed", "old")
    assert.equal(2, sample.count(node, "removed"))
  end)
end)
