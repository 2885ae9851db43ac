-- skip: thread valgrind (simulated nodes; test_cache.c covers the core)
-- A node that returns with its directory reuses the rows that it has, and removes those that it does not need.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local seed = require "spec.support.seed"
local testing = require "phub.testing"

local ROOMS, ROWS = 30, 20 -- each row is large enough for a part of its own
local SETTLE_MS, CACHE_MS = 10000, 120000

local function sql(folder, statement)
  local result, out = os_process.sh(("LD_PRELOAD= sqlite3 %s/hub.db %q"):format(folder, statement))
  assert.equal(0, result.code)
  return out
end

-- A part that is written again has another checksum, because each received copy names its records anew.
local function parts_of(folder)
  local parts = {}
  for sum in sql(folder, "SELECT sum FROM parts WHERE instr(bundle, CAST('xxxx' AS BLOB))"):gmatch "%S+" do
    parts[sum] = true
  end
  return parts
end

local function count_new(parts, before)
  local count = 0
  for sum in pairs(parts) do
    if not before[sum] then count = count + 1 end
  end
  return count
end

local function call_rooms(cluster, method, ...)
  local results = cluster[2]:run(function(...)
    local list = {}
    for i = 1, ROOMS do
      local room = actor "room" (tostring(i))
      list[i] = _G.assert(room[method](room, ...))
    end
    return list
  end, ...)
  cluster:sleep(SETTLE_MS)
  return results
end

local function with_rooms(root, nodes)
  local cluster = testing.cluster { nodes = nodes, seed = seed, setup = function()
    local Room = actor("room", { rows = { log = {} }, sleep_after = 1000 })
    function Room.put(_, count, tag)
      for key = 1, count do actor.rows "log":put(key, ("x"):rep(1000) .. tag) end
      return true
    end
    function Room.tags()
      return (table.concat((actor.rows "log":list { first = 100 })):gsub("x", ""))
    end
    actor.start { cluster_size = nodes, storage = root .. "/" .. phub.node.self():match "%d+" }
  end }
  call_rooms(cluster, "put", ROWS, "a")
  return cluster
end

local function check_tags(cluster, expected)
  for _, tags in ipairs(call_rooms(cluster, "tags")) do assert.equal(expected, tags) end
end

describe("the rows on the disk of a node that was away", function()
  after_each(folders.remove)

  for nodes, how in pairs { [3] = "stop", [5] = "kill" } do
    it(("are not written again after a %s, unless they have changed, on %d nodes"):format(how, nodes), function()
      local root = folders.new()
      local cluster <close> = with_rooms(root, nodes)
      local before = parts_of(root .. "/1")
      cluster[1][how](cluster[1])
      cluster:sleep(3 * SETTLE_MS)
      call_rooms(cluster, "put", 1, "b")
      cluster[1]:start()
      cluster:sleep(SETTLE_MS + 2 * CACHE_MS)

      local after = parts_of(root .. "/1")
      assert.equal(count_new(after, {}), ROWS * count_new(after, before))
      local total = 0
      for node = 1, nodes do total = total + count_new(parts_of(root .. "/" .. node), {}) end
      assert.equal(2 * ROOMS * ROWS, total)
      check_tags(cluster, "b" .. ("a"):rep(ROWS - 1))
    end)
  end

  it("are replaced if they are damaged", function()
    local root = folders.new()
    local cluster <close> = with_rooms(root, 3)
    cluster[1]:stop()
    assert.is_not_nil(next(parts_of(root .. "/1")))
    sql(root .. "/1", "UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE number % 5 = 0")
    cluster[1]:start()
    cluster:sleep(3 * SETTLE_MS)
    check_tags(cluster, ("a"):rep(ROWS))
    assert.equal("0\n", sql(root .. "/1", "SELECT count(*) FROM parts WHERE bundle = zeroblob(length(bundle))"))
  end)

  it("enter no export", function()
    local root = folders.new()
    local cluster <close> = with_rooms(root, 3)
    cluster[1]:stop()
    call_rooms(cluster, "put", ROWS, "b")
    cluster:close()
    assert.is_not_nil(next(parts_of(root .. "/1")))

    local pages = {}
    assert(core.storage_export(function(entries)
      pages[#pages + 1] = entries
      return true
    end, root .. "/1", root .. "/2", root .. "/3"))
    local export = table.concat(pages)
    assert.equal(ROOMS * ROWS, (select(2, export:gsub("xxxxb", ""))))
    assert.is_nil(export:find "xxxxa")
  end)
end)
