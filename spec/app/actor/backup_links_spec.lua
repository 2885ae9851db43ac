-- Backups and restores fill a long, wide link, and leave room for calls on a narrow one.
local command = require "spec.support.simulated_command"
local core = require "phub.core"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local CARTS, CART_BYTES = 120, 100000
local FAR_MS = 300 -- one way
local TEN_MBIT = 800 -- ns for each byte

describe("the transfers of a backup", function()
  local file

  before_each(function() file = folders.new() .. "/carts.phub" end)
  after_each(folders.remove)

  local function start(nodes, options)
    return testing.cluster { nodes = nodes, actors = "spec/app/support/carts.lua", node = options, timeout = 600000 }
  end

  local function fill(cluster, carts)
    cluster[1]:run(function()
      for i = 1, carts do assert(select(2, require "phub.actor" "cart"(i):fill(CART_BYTES)) == nil) end
    end)
  end

  local function count_bytes(cluster, carts)
    return cluster[1]:run(function()
      local bytes = 0
      for i = 1, carts do bytes = bytes + require "phub.actor" "cart"(i):size() end
      return bytes
    end)
  end

  local function time_command(cluster, name, delay_ms)
    local began = cluster:now()
    local code, text = command(cluster[1], { name, file }, delay_ms)
    assert.equal(0, code, text)
    return cluster:now() - began
  end

  local function time_restore(delay_ms)
    local cluster <close> = start(1)
    local ms = time_command(cluster, "restore", delay_ms)
    assert.equal(CARTS * CART_BYTES, count_bytes(cluster, CARTS))
    return ms
  end

  it("need few round trips, however long the link is", function()
    local cluster <close> = start(1)
    fill(cluster, 1)
    local empty = time_command(cluster, "backup", FAR_MS)
    local small <close> = start(1)
    local empty_restore = time_command(small, "restore", FAR_MS)
    fill(cluster, CARTS)
    local round_trips = (time_command(cluster, "backup", FAR_MS) - empty) / (2 * FAR_MS)
    assert(round_trips < 12, round_trips) -- 40 with one part in each
    round_trips = (time_restore(FAR_MS) - empty_restore) / (2 * FAR_MS)
    assert(round_trips < 12, round_trips)
  end)

  it("delay calls on a narrow link by less than a megabyte's time, and still fill it", function()
    local cluster <close> = start(3)
    fill(cluster, CARTS)
    cluster.world:throttle(TEN_MBIT)
    cluster[1]:run(function()
      _G.LONGEST = 0
      core.spawn(function()
        for i = 1, math.huge do
          local began = core.now()
          assert(require "phub.actor" "cart"("small" .. i % 6):add())
          _G.LONGEST = math.max(_G.LONGEST, i > 6 and core.now() - began or 0)
          core.sleep(100)
        end
      end)
    end)
    cluster:sleep(2000)
    local ms = time_command(cluster, "backup")
    local longest = cluster[1]:run(function() return _G.LONGEST end)
    assert(longest > 10 and longest < TEN_MBIT, longest)
    local two_copies_over_two_links = 4 * CARTS * CART_BYTES * TEN_MBIT / 1e6
    assert(ms < two_copies_over_two_links, ms)
  end)

  it("stay within the nodes' limits on messages and queues", function()
    local limits = { max_message = 1 << 19, max_queue = 1 << 20 }
    local cluster <close> = start(3, limits)
    fill(cluster, 60)
    time_command(cluster, "backup", 20)
    local target <close> = start(3, limits)
    time_command(target, "restore", 20)
    assert.equal(60 * CART_BYTES, count_bytes(target, 60))
  end)
end)
