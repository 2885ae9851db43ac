-- The last node of a group leaves, and a custom strategy allows its child on no other node.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(answer, migration)
  local hashing = phub.strategy.distribution.consistent_hashing
  local grouped = setmetatable({ name = "grouped" }, { __index = hashing })
  function grouped.belongs_to(_, hub, ids, instances, nodes)
    local last = nodes[#nodes]
    if last:find "^n3@" then return hashing:belongs_to(hub, ids, instances, { last }) end
    if answer == "raises" then error "no group" end
    if answer == "empty lists" then return hashing:belongs_to(hub, ids, instances, {}) end
    if answer == "an empty table" then return {} end
  end
  local counter = { starts = 0 }
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init()
    counter.starts = counter.starts + 1
    return 0
  end
  function counter.handle_call(count) return count + 1, count + 1 end
  package.loaded.counter = counter
  assert(phub.start_link { hub_id = "h", distribution_strategy = grouped,
    migration_strategy = phub.strategy.migration[migration] { handover = true } })
end

local function increment()
  return phub.call("h", { id = "c", start = { "counter", "start" } }, "next", { timeout = 40000 })
end

local function count_starts() return package.loaded.counter.starts end

--- Returns the cluster, and how often the child has started outside its group.
local function leave(answer, migration)
  local cluster = testing.cluster { nodes = 3 }
  for _, node in ipairs(cluster) do node:run(setup, answer, migration) end
  cluster:sleep(3000)
  assert.equal(1, cluster[1]:run(increment))
  cluster[3]:stop()
  cluster:sleep(30000)
  return cluster, cluster[1]:run(count_starts) + cluster[2]:run(count_starts)
end

describe("the child of a leaver", function()
  for _, migration in ipairs { "cold_swap", "hot_swap" } do
    for _, answer in ipairs { "empty lists", "an empty table", "nothing" } do
      it(("waits for its group if the strategy returns %s, with %s"):format(answer, migration), function()
        local open, starts = leave(answer, migration)
        local cluster <close> = open
        assert.equal(0, starts)
        assert.matches("child c loses its state: no other node can have it", cluster:log())
        assert.not_matches("handed over in time", cluster:log())
        cluster[3]:start()
        cluster[3]:run(setup, answer, migration)
        assert.equal(1, cluster[1]:run(increment))
        assert.equal(1, cluster[3]:run(count_starts))
      end)
    end

    it("keeps its state on another node if the strategy raises an error, with " .. migration, function()
      local open, starts = leave("raises", migration)
      local cluster <close> = open
      assert.equal(1, starts)
      assert.equal(2, cluster[1]:run(increment))
    end)
  end
end)
