-- Moves are paced by bytes: calls go on over a narrow link, and a fast link or a slow child holds nothing up.
local core = require "phub.core"
local phub = require "phub"
local testing = require "phub.testing"

local NS_PER_BYTE = 1600

-- Node 3 is drained, and `options_of(i)` are those of each child.
local function start(kind, children, bytes, options_of)
  local cluster = testing.cluster { delays = { network = 0.5 }, setup = function()
    local hot_swap = phub.strategy.migration.hot_swap { handover = true }
    assert(phub.start_link { hub_id = "h", migration_strategy = kind == "handed over" and hot_swap or nil })
  end }
  cluster[3]:run(function() assert(phub.drain "h") end)
  local specs = {}
  for i = 1, children do
    specs[i] = { id = "c" .. i, durable = kind == "durable",
      start = { "spec.support.ballast", "start_link", { options_of and options_of(i, cluster[3].name) or {} } } }
  end
  cluster[1]:run(function()
    assert(phub.start_children("h", specs, { awaitable = true }):await().status == "ok")
    for i = 1, children do assert(phub.call("h", "c" .. i, bytes)) end
  end)
  cluster:settle()
  return cluster
end

local function count_moved(cluster, children)
  return cluster[1]:run(function(third)
    local n = 0
    for i = 1, children do
      local pid = phub.get_pid("h", "c" .. i)
      if pid and pid.node == third then n = n + 1 end
    end
    return n
  end, cluster[3].name)
end

local function undrain(cluster) cluster[3]:run(function() assert(phub.undrain "h") end) end

local function time_settling(cluster)
  local began = cluster:now()
  cluster:settle()
  return cluster:now() - began
end

describe("the moves of children", function()
  for _, case in ipairs { { "durable", 600, 30000 }, { "durable", 90, 400000 }, { "handed over", 600, 30000 } } do
    local kind, children, bytes = table.unpack(case)
    it(("that are %s, with %d bytes, fill a narrow link and delay no call for long"):format(kind, bytes), function()
      local cluster <close> = start(kind, children, bytes)
      cluster[1]:run(function()
        _G.LONGEST = 0
        for i = 1, 30 do
          core.spawn(function()
            while true do
              local began = core.now()
              local is_intact = phub.call("h", "c" .. children // 30 * i, 0) == bytes
              _G.LONGEST = math.max(_G.LONGEST, is_intact and core.now() - began or math.huge)
              core.sleep(300)
            end
          end)
        end
      end)
      cluster.world:throttle(NS_PER_BYTE, 3)
      undrain(cluster)
      local ms = time_settling(cluster)
      local link_ms = count_moved(cluster, children) / 2 * bytes * NS_PER_BYTE / 1e6
      local longest = cluster[1]:run(function() return _G.LONGEST end)
      assert(link_ms > 3000, link_ms)
      local replica_ms = kind == "durable" and bytes * NS_PER_BYTE / 1e6 or 0 -- a read may queue behind one copy
      assert(longest < link_ms / 3 + replica_ms, ("a call has waited for %.0f of %.0f ms"):format(longest, link_ms))
      assert(ms < 3 * link_ms, ("the moves have taken %.0f ms instead of %.0f"):format(ms, link_ms))
    end)
  end

  it("need few round trips on a fast link", function()
    local cluster <close> = start("durable", 600, 30000)
    undrain(cluster)
    cluster:sleep(30) -- Batches of the first one's size would take over 20 times 3 round trips.
    local moved = count_moved(cluster, 600)
    cluster:settle()
    assert.equal(count_moved(cluster, 600), moved)
  end)

  for _, bytes in ipairs { 30000, 200000 } do
    it(("of %d bytes go on beside some that start slowly"):format(bytes), function()
      local children, slow_ms = 90, 20000
      local cluster <close> = start("durable", children, bytes, function(i, third)
        return { slow_on = i % 15 == 0 and third or nil, ms = slow_ms }
      end)
      undrain(cluster)
      cluster:sleep(slow_ms // 8)
      local moved = count_moved(cluster, children)
      cluster:sleep(slow_ms)
      local slow = count_moved(cluster, children) - moved
      assert(slow > 0 and slow <= children // 15, slow)
    end)
  end

  it("grow in number although each start is slow", function()
    local cluster <close> = start("durable", 600, 30000, function(_, third) return { slow_on = third, ms = 500 } end)
    undrain(cluster)
    local batches = time_settling(cluster) / 500
    assert(batches < 10, batches) -- 20 of the first one's size
  end)
end)
