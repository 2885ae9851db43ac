-- What a hub promises under any strategy: phub's own ones and those of a user pass the same scenario.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local COUNT = 40
local NODE = "{ heartbeat_interval = 200, heartbeat_timeout = 1600 }"

local strategies = {
  ["phub's defaults"] = "",
  ["gossip"] = "synchronization_strategy = phub.strategy.synchronization.gossip { recipients = 1 }",
  ["a distribution strategy of one's own"] = [[distribution_strategy = require "spec.support.by_label"]],
  ["a redundancy strategy of one's own"] = [[redundancy_strategy = { name = "one", init = type,
    replication_factor = function() return 1 end, master_node = function(_, _, _, nodes) return nodes[1] end }]],
  ["a migration strategy of one's own"] = [[migration_strategy = require "examples.strategies.slow_drain"]],
  ["a synchronisation strategy of one's own"] = [[synchronization_strategy = require "examples.strategies.batches"]],
  ["a partition tolerance strategy of one's own"] = [[partition_tolerance_strategy = { name = "never", init = type,
    toggle_lock = function() return false end, toggle_unlock = function() return true end }]],
}

local START = [[
  local specs = require "spec.support.census".specs("c", ...)
  local result = assert(phub.start_children("h", specs, { awaitable = true })):await()
  return result.status, #result.started ]]

describe("a hub with", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  for name, strategy in pairs(strategies) do
    it(name .. " runs each child once, through joins, leaves and deaths", function()
      c = cluster.start(2, { node = NODE, hub = ('{ hub_id = "h", %s }'):format(strategy) })
      tally.hubs(c)
      assert.same({ "ok", COUNT }, { c[2]:eval(START, COUNT) })
      local ids = tally.ids("c", COUNT)
      assert(tally.each_once(c, ids))
      c:add()
      tally.hubs(c)
      tally.settle(c, ids)
      c[1]:stop()
      tally.settle(c, ids)
      c[2]:kill()
      tally.settle(c, ids)
      assert.equal("ok", c[3]:eval([[ return phub.stop_children("h", ..., { awaitable = true }):await().status ]], ids))
      assert(tally.each_once(c, {}))
    end)
  end
end)
