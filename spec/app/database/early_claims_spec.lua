-- The row that an arbiter reserves for a new actor delays nobody once it is of no use.
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local RESERVATION_MS = 1000
local ACTORS = 12 -- so that each node is the arbiter of some

local function start(has_type)
  local actor = require "phub.actor"
  actor("other", {})
  if has_type then
    local Counter = actor("counter", { state = { n = 0 } })
    function Counter:add()
      self.n = self.n + 1
      return self.n
    end
  end
  actor.start { storage = "postgresql://simulated/db" }
end

-- The first node has the type.
local function new_cluster(others_have_type)
  local cluster = testing.cluster { nodes = 2 }
  cluster[1]:run(start, true)
  cluster[2]:run(start, others_have_type)
  cluster:settle()
  cluster:set_delays { network = 5, sync = 10 }
  return cluster
end

describe("a new actor with PostgreSQL", function()
  it("is absent at once after a call that has timed out before its arbiter's answer", function()
    local cluster <close> = new_cluster(true)
    for name = 1, ACTORS do
      local id = "counter:" .. name
      cluster[1]:run(function()
        local _, err = require "phub.actor" "counter"(name, { timeout = 2 }):add()
        assert(err.code == "timeout")
      end)
      cluster:sleep(RESERVATION_MS / 5)
      assert.matches("is not meant to run", (select(2, phub_command(cluster[1], { "why", id }))))
      assert.equal("not_found", cluster[1]:run(function()
        local result = phub.stop_child("actors", id, { awaitable = true }):await()
        return result.errors[1] and result.errors[1].reason
      end))
    end
  end)

  it("does not wait for the reservation of an arbiter that turns out to lack its type", function()
    for gap = 10, 40, 5 do
      local cluster <close> = new_cluster(false)
      local began = cluster:now()
      cluster[1]:run(function()
        local caller = phub.process.self()
        for name = 1, ACTORS do
          phub.process.spawn(function() phub.process.send(caller, require "phub.actor" "counter"(name):add()) end)
          phub.process.sleep(gap)
        end
        for _ = 1, ACTORS do assert(phub.process.receive() == 1) end
      end)
      local ms = cluster:now() - began
      assert(ms < RESERVATION_MS, ("%d ms apart, the calls took %.0f ms"):format(gap, ms))
    end
  end)
end)
