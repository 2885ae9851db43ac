-- A seed has nobody else in its `join`, so without data it cannot tell whether a cluster exists.
local books = require "spec.support.books"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local ONLY_SEED = { ("n1@seed%d"):format(SEED) }

local on = books.on

local function start(nodes, options, join)
  local setup = { "spec.support.books", "start_hub", { options } }
  return testing.cluster { nodes = nodes, seed = SEED, node = { join = join }, setup = setup }
end

-- Returns the time from the start of a lone node to its first acknowledged write.
local function time_to_first_write(options, join)
  local cluster <close> = start(0, options, join)
  local began = cluster:now()
  assert(on(cluster:add(), "order", "b", "durable", "first", 500))
  return cluster:now() - began
end

after_each(folders.remove)

describe("a seed that returns without its data", function()
  for _, has_storage in ipairs { false, true } do
    it("continues from the cluster's states " .. (has_storage and "with a new disk" or "in memory"), function()
      for down_ms = 20000, 32000, 2900 do
        local folder = has_storage and folders.new() or nil
        local cluster <close> = start(3, { folder = folder }, ONLY_SEED)
        assert(on(cluster[3], "order", "b", "durable", "before"))
        cluster:sleep(7000)
        cluster[1]:kill()
        if folder then assert(os.rename(folder .. "/" .. cluster[1].name, folder .. "/old")) end
        cluster:sleep(down_ms)
        cluster[1]:start()
        assert.same({ before = true, after = true }, (on(cluster[1], "order", "b", "durable", "after", 15000)))
        assert.same({}, books.reported_losses(cluster))
      end
    end)
  end
end)

describe("a node that is alone", function()
  it("founds a cluster 3 s after its start, and a shorter timeout waits for that", function()
    assert.near(3250, time_to_first_write({}, ONLY_SEED), 250)
  end)

  it("does not wait if it knows the size of its cluster", function()
    assert.is_true(time_to_first_write({ founding_size = 1 }, ONLY_SEED) < 500)
  end)

  it("does not wait in a test cluster that fills in `join`", function()
    assert.is_true(time_to_first_write {} < 500)
  end)
end)
