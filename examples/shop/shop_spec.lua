-- The shop's books are exact whichever node fails. Run with: busted --lua=lua5.4 examples/shop/shop_spec.lua
--
-- SHOP_SEEDS=n: the number of runs for each kind of fault.
package.path = "examples/?.lua;examples/?/init.lua;" .. package.path
local testing = require "phub.testing"
local phub = require "phub"
local books = require "shop.books"

local SEEDS = tonumber(os.getenv "SHOP_SEEDS") or 3
local ROUNDS, VISITS, HOLD_MS = 3, 16, 40000

local FAULTS = {
  kill = function(cluster, n) cluster[n]:kill() return function() cluster[n]:start() end end,
  stop = function(cluster, n) cluster[n]:stop() return function() cluster[n]:start() end end,
  pause = function(cluster, n) cluster[n]:pause() return function() cluster[n]:resume() end end,
  cut = function(cluster, n) cluster:cut({ n }, { 1, 5 - n }) return function() cluster:heal() end end,
}

local function new_folder()
  local pipe <close> = assert(io.popen "mktemp -d")
  local path = pipe:read "l"
  return setmetatable({ path = path }, { __close = function() os.execute(("rm -r '%s'"):format(path)) end })
end

local function serve(folder)
  require "shop".HOLD_MS = HOLD_MS
  assert(phub.start_link {
    hub_id = "shop",
    storage = folder .. "/" .. phub.node.self(),
    partition_tolerance_strategy =
      phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true },
  })
end

local function send_customers(round)
  for n = (round - 1) * VISITS + 1, round * VISITS do
    phub.process.spawn(function()
      phub.process.sleep(n % VISITS * 5)
      books.visit(n)
    end)
  end
end

describe("the shop", function()
  for name, strike in pairs(FAULTS) do
    it("has exact books after this fault: " .. name, function()
      testing.seeds(SEEDS, function(seed)
        local folder <close> = new_folder()
        local path = folder.path
        local cluster <close> = testing.cluster { nodes = 3, setup = function() serve(path) end }
        math.randomseed(seed)
        for round = 1, ROUNDS do -- the holds of one round expire during the fault of the next
          local began = cluster:now()
          cluster:slow(1, 5)
          cluster[1]:run(send_customers, round)
          cluster:sleep(math.random(20, 250))
          local repair = strike(cluster, math.random(2, 3))
          cluster:sleep(math.random(1000, 20000))
          repair()
          cluster:sleep(math.max(0, began + HOLD_MS - cluster:now()))
        end
        cluster:sleep(2 * HOLD_MS)
        local differences, paid = cluster[1]:run(books.audit, ROUNDS * VISITS)
        for what, difference in pairs(differences) do assert(difference == 0, ("%s: %+d"):format(what, difference)) end
        assert(paid > VISITS, "too few orders were paid")
      end)
    end)
  end
end)
