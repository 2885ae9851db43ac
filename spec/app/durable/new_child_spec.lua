-- What a new durable child costs, counted in commits by the latency of a simulated network.
local testing = require "phub.testing"
local phub = require "phub"

local ROUND_TRIP_MS = 4

local function setup()
  local account = {}
  package.loaded.account = account
  function account.spec(id) return { id = id, start = { "account", "start" }, durable = true, exactly_once = true } end
  function account.start() return phub.gen_server.start_link(account) end
  function account.init() return 0 end
  function account.handle_call(count, other)
    if other then assert(phub.call("h", other, false)) end
    return count, count + 1
  end
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, leases = false }
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
end

local function start_target()
  assert(phub.call("h", package.loaded.account.spec "target", false))
  assert(phub.migrate_child("h", "target", phub.node.self()))
end

-- The ms that the first and the second call take, for a child that starts on this node.
local function time_calls(message)
  for i = 1, math.huge do
    local spec, took = package.loaded.account.spec(("%s %d"):format(message, i)), {}
    for call = 1, 2 do
      phub.process.sleep(100)
      local began = phub.process.now()
      assert(phub.call("h", spec, message))
      took[call] = phub.process.now() - began
    end
    if phub.get_pid("h", spec.id).node == phub.node.self() then return took[1], took[2] end
  end
end

describe("the first call of a new child", function()
  it("waits for its claim, and for no commit of the state from init", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = setup }
    cluster[1]:run(start_target)
    cluster:settle()
    cluster:slow(ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2)
    for _, message in ipairs { false, "target" } do
      local first, second = cluster[1]:run(time_calls, message)
      assert.near(1, (first - second) / ROUND_TRIP_MS, 0.4)
    end
  end)
end)
