-- skip: address thread valgrind (they change how much memory a node needs)
-- slow: it writes and copies 400 MB of rows
-- timeout: 600
local uv = require "luv"
local eventually = require "spec.support.eventually"
local new_cluster = require "spec.app.bench.aged.cluster"
local new_meter = require "spec.app.bench.meter"

local CAP = 48e6 -- resident bytes of a node
local ROOMS = 400 -- with 1 MB of rows each. A node has a copy of two thirds of them.
local LIMIT_MS, POLL_MS, QUIET_SECONDS = 120000, 100, 1

local function stored_bytes(node)
  for i, word in ipairs(node.args) do
    if word == "--storage" then return assert(uv.fs_stat(node.args[i + 1] .. "/hub.db")).size end
  end
end

local function fill(cluster)
  cluster:run_job("fill_rooms", ROOMS, 8)
  eventually(function()
    uv.sleep(POLL_MS)
    return cluster:awake() == 0
  end, LIMIT_MS)
  cluster:settle()
end

describe("a node whose sleepers' rows are five times its cap on memory", function()
  it("crashes, returns and is replaced, and no node exceeds the cap", function()
    local meter <close> = new_meter()
    meter.within = { "env", "AGED_ROW_BYTES=20000", table.unpack(meter.within) } -- large rows are filled faster
    local cluster <close> = new_cluster("directories", meter, QUIET_SECONDS)
    local function assert_within_cap(phase)
      cluster:settle()
      assert(cluster.peak < CAP, ("%s: a node has used %d bytes"):format(phase, cluster.peak))
    end

    fill(cluster)
    cluster:kill_all() -- which frees the memory that the rooms had while they were awake
    cluster:reset_usage()
    cluster:start_all()
    assert_within_cap "cold start"

    table.sort(cluster.nodes, function(a, b) return stored_bytes(a) > stored_bytes(b) end)
    local node = cluster.nodes[1]
    assert.is_true(stored_bytes(node) > 5 * CAP)
    cluster:stop(node, "kill")
    assert_within_cap "crash"

    cluster:start(node)
    cluster:stop(node, "kill") -- while its stale rows are still on its disk
    cluster:start(node)
    assert_within_cap "return"

    cluster:stop(node, "kill")
    cluster:replace_disk(node)
    cluster:start(node)
    -- On a loaded machine, `settle` can return before the new node has received its copies.
    eventually(function()
      uv.sleep(POLL_MS)
      return stored_bytes(node) > CAP
    end, LIMIT_MS)
    assert_within_cap "replacement"

    cluster:stop(cluster.nodes[2], "kill")
    cluster:run_job("check_rooms", ROOMS, 8)
  end)
end)
