-- Durable children under load from every node, while nodes are killed and restarted; and how soon the children of
-- storages run again after all nodes were killed. It fails if a count falls back, or a call fails that need not.
local uv = require "luv"
local folders = require "spec.support.folders"
local tally = require "spec.support.tally"
local measure = require "spec.bench.measure"

local SLOW_MS = 250

-- Nodes by their place, each with a storage if `sync` is given.
local function nodes_of(b, count, sync)
  local c, nodes, disks = b:cluster(0), {}, {}
  function nodes.boot(i)
    disks[i] = disks[i] or sync and ("{ path = %q, sync = %q }"):format(folders.new(), sync)
    nodes[i] = c:add { hub = ("{ hub_id = 'h', storage = %s }"):format(disks[i]) }
  end
  function nodes.power_cut()
    for _, node in ipairs(nodes) do node:pause() end
    for _, node in ipairs(nodes) do node:kill() end
  end
  for i = 1, count do nodes.boot(i) end
  tally.hubs(c)
  return nodes, c
end

local function under_load(b, sync)
  local count, n, rate = b.full and 5 or 3, b.full and 5000 or 300, b.full and 1000 or 200
  local nodes, c = nodes_of(b, count, sync)
  local told, sum = {}, nil

  local function note(i)
    local seen = b:on(nodes[i], "outages.seen", SLOW_MS)
    assert(seen.fell_back == 0, seen.fell_back .. " counts have fallen back")
    for code, times in pairs(seen.failed) do
      assert(sum.kills and code == "noconnection", ("%d calls have failed with %s"):format(times, code))
      sum.failed = sum.failed + times
    end
    sum.calls, sum.slow, sum.longest = sum.calls + seen.calls, sum.slow + seen.slow, math.max(sum.longest, seen.longest)
    told[i] = b:on(nodes[i], "outages.told")
  end

  local function boot(i)
    nodes.boot(i)
    b:on(nodes[i], "outages.load", i, n, rate, told[i])
  end

  -- Each child is called by each client afterwards.
  local function phase(kills, times, disturb)
    sum = { kills = kills, calls = 0, slow = 0, longest = 0, failed = 0 }
    for time = 1, times do disturb(time) end
    uv.sleep(n * 1000 // rate)
    for i = 1, count do note(i) end
    return sum
  end

  b:on(nodes[1], "outages.begin", n, true)
  for i = 1, count do b:on(nodes[i], "outages.load", i, n, rate) end
  local with = sync and ", sync = " .. sync or ""
  local restarts = phase(false, b.full and 3 * count or 1, function(time)
    local i = time % count + 1
    b:on(nodes[i], "outages.rest")
    note(i)
    nodes[i]:stop(60000)
    boot(i)
    tally.hubs(c)
  end)
  b:row { key = "restarts_slow_" .. (sync or "memory"), nodes = count, n = n, unit = "%",
    value = 100 * restarts.slow / restarts.calls,
    what = ("calls that take %d ms in rolling restarts%s"):format(SLOW_MS, with) }
  local kills = phase(true, b.full and 50 or 1, function(time)
    local i = math.random(count)
    note(i)
    uv.sleep(math.random(0, 600))
    if sync == "always" and time % 10 == 1 then
      for k = 1, count do note(k) end
      nodes.power_cut()
      for k = 1, count do nodes.boot(k) end
      for k = 1, count do b:on(nodes[k], "outages.load", k, n, rate, told[k]) end
    else
      nodes[i]:kill()
      uv.sleep(math.random(0, 300))
      boot(i)
    end
    tally.hubs(c)
  end)
  b:row { key = "kills_failed_" .. (sync or "memory"), nodes = count, n = n, unit = "%",
    value = 100 * kills.failed / kills.calls, what = "calls that fail with nodes that are killed" .. with }
  nodes.power_cut()
  c:stop()
end

local function restore(b, durable)
  local nodes, c = nodes_of(b, 3, "always")
  b:on(nodes[1], "outages.begin", b.largest, durable)
  uv.sleep(durable and b.full and 3000 or 0) -- until their first states are stored
  nodes.power_cut()
  for i = 1, 3 do nodes.boot(i) end
  local seconds = measure.timed(function()
    for i = 1, 3 do b:on(nodes[i], "outages.await", b.largest) end
  end)
  b:row { key = durable and "restore_durable" or "restore", nodes = 3, n = b.largest, unit = "s", value = seconds,
    what = ("%s children run again after the last node has read its storage"):format(durable and "durable" or "plain") }
  nodes.power_cut()
  c:stop()
end

return function(b)
  if b.full then under_load(b) end
  under_load(b, "always")
  if b.full then restore(b, false) end
  restore(b, true)
  folders.remove()
end
