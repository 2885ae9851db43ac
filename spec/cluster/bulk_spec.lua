-- extra: keeps real nodes under heavy load
-- skip: thread (adds no work for threads)
-- Bulk starts cost in proportion to their size. The rates themselves: spec/bench/start.lua.
-- timeout: 300
local cost_ratio = require "spec.support.cost_ratio"
local os_process = require "spec.support.os_process"

local FULL = os.getenv "PHUB_SPEC_FULL"
local SMALL, BIG = 10000, 100000
local MOST = 20 -- times the small one's cost; in proportion it is 10

local START = [[
  local phub = require "phub"
  local census = require "spec.support.census"
  local options = { awaitable = true, timeout = math.huge, await_timeout = math.huge }
  phub.run(function()
    local hub = assert(phub.start_link { hub_id = "h" })
    for line in io.lines() do
      local n = math.tointeger(line)
      local specs = {}
      for i = 1, n do specs[i] = { id = "c" .. i, start = { "spec.support.census", "plain", { i } } } end
      collectgarbage()
      local cpu = os.clock()
      local result = assert(assert(hub:start_children(specs, options)):await())
      cpu = (os.clock() - cpu) * 1000
      local here = 0
      for _ in pairs(hub:process_list "local") do here = here + 1 end
      local ids = {}
      for i = 1, n do ids[i] = "c" .. i end
      assert(assert(hub:stop_children(ids, options)):await())
      print(result.status, #result.started, here, cpu)
      io.stdout:flush()
    end
  end)
]]

describe("an awaited bulk start on one node", function()
  after_each(os_process.finish)

  -- The CPU time of a start of n children, in ms.
  local function cost(node, n)
    node:write(n .. "\n")
    local status, started, here, cpu = node:expect("^(%a+)\t(%d+)\t(%d+)\t(%S+)$", FULL and 600000 or 120000)
    assert.same({ "ok", n, n }, { status, math.tointeger(started), math.tointeger(here) })
    return tonumber(cpu)
  end

  -- A million children take too long for the five rounds of cost_ratio.
  local function compare_million(node)
    local big, million = 0, 0
    for _ = 1, 2 do
      for _ = 1, 3 do big = big + cost(node, BIG) / 3 end
      million = million + cost(node, 10 * BIG)
    end
    return million / big
  end

  it("of " .. BIG .. " costs at most " .. MOST .. " times one of " .. SMALL, function()
    -- Each size has its own node, so that the small starts do not pay for what the big ones leave behind.
    local small, big = os_process.lua(START), os_process.lua(START)
    local ratio, ratios = cost_ratio(function(n) return cost(n == BIG and big or small, n) end, SMALL, BIG)
    local million_ratio = FULL and compare_million(big)
    for _, node in ipairs { small, big } do
      node:close_stdin()
      assert.same({ code = 0 }, node:wait(120000))
    end
    assert.is_true(ratio <= MOST, ratios)
    if FULL then assert.is_true(million_ratio <= MOST, million_ratio) end
  end)
end)
