-- The timers of a durable server are saved one by one, as they change.
local cost_ratio = require "spec.support.cost_ratio"
local testing = require "phub.testing"
local phub = require "phub"

local function setup()
  local gen_server, orders = phub.gen_server, {}
  function orders.start() return gen_server.start_link(orders) end
  function orders.init() return { fired = 0 } end
  function orders.handle_call(state, request)
    for i = request.from or 1, request.to or 0 do
      assert(request.ms and gen_server.timer("order " .. i, request.ms) or gen_server.cancel_timer("order " .. i))
    end
    return state.fired
  end
  function orders.handle_info(state) state.fired = state.fired + 1 end
  package.loaded.orders = orders
  assert(phub.start_link { hub_id = "h" })
end

local function call(request)
  return assert(phub.call("h", { id = "orders", start = { "orders", "start" }, durable = true }, request, 30000))
end

describe("a durable server with many timers", function()
  it("has those that are set, and no others, after the crash of its node", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = setup }
    cluster[1]:run(call, { to = 100, ms = 600000 })
    cluster[1]:run(function() assert(phub.migrate_child("h", "orders", phub.node.self())) end)
    cluster[1]:run(call, { from = 101, to = 2600, ms = 10 }) -- more than it remembers once they are over
    cluster:sleep(1000)
    cluster[1]:run(call, { from = 1, to = 30 })
    cluster[1]:run(call, { from = 21, to = 40, ms = 100000 })
    cluster[1]:run(call, { from = 101, to = 105, ms = 100000 })
    cluster[1]:kill()
    cluster:settle()
    assert.equal(2500, cluster[2]:run(call, {}))
    cluster:sleep(200000)
    assert.equal(2525, cluster[2]:run(call, {}))
    cluster:sleep(600000)
    assert.equal(2585, cluster[2]:run(call, {}))
  end)

  it("needs CPU time in proportion to the timers that fire", function()
    local function cost(count)
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      cluster[1]:run(call, { to = count, ms = 100 })
      local before = os.clock()
      cluster:sleep(1000)
      assert.equal(count, cluster[1]:run(call, {}))
      return os.clock() - before
    end
    local ratio, ratios = cost_ratio(cost, 800, 8000)
    assert.is_true(ratio < 30, ratios)
  end)
end)
