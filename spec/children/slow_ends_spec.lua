-- How long a stopping node waits for a child that reads slowly, or ends slowly.
local phub = require "phub"
local testing = require "phub.testing"

local SHUTDOWN_TIMEOUT_MS = 60000

describe("the last node", function()
  local function setup()
    local worker = { done = 0 }
    function worker.start() return phub.gen_server.start_link(worker) end
    function worker.init() return {} end
    function worker.handle_call() return phub.process.self() end
    function worker.handle_info() end
    function worker.handle_cast(_, job)
      if job.follows_up then phub.process.send(phub.process.self(), "flush") end
      phub.process.sleep(job.ms)
      worker.done = worker.done + 1
    end
    package.loaded.worker = worker
    assert(phub.start_link { hub_id = "h", dsup_shutdown_timeout = SHUTDOWN_TIMEOUT_MS })
    assert(phub.call("h", { id = "w", start = { "worker", "start" } }, "pid"))
  end

  for _, follows_up in ipairs { false, true } do
    it("lets a child read all casts" .. (follows_up and " that each add a message to its mailbox" or ""), function()
      local cluster <close> = testing.cluster { nodes = 1, setup = setup }
      assert.equal(20, cluster[1]:run(function()
        for _ = 1, 20 do assert(phub.cast("h", "w", { ms = 700, follows_up = follows_up })) end
        phub.stop "h"
        return package.loaded.worker.done
      end))
    end)
  end

  for _, gets_more in ipairs { false, true } do
    it("gives up on a child that reads nothing" .. (gets_more and ", while its mailbox grows" or ""), function()
      local cluster <close> = testing.cluster { nodes = 1, setup = setup, timeout = 2 * SHUTDOWN_TIMEOUT_MS }
      local began = cluster:now()
      cluster[1]:run(function()
        local pid = phub.call("h", "w", "pid")
        for _ = 1, 2 do assert(phub.cast("h", "w", { ms = math.huge })) end
        phub.process.spawn(function()
          while gets_more do
            phub.process.send(pid, "tick")
            phub.process.sleep(1000)
          end
        end)
        phub.stop "h"
      end)
      assert.is_true(cluster:now() - began < SHUTDOWN_TIMEOUT_MS / 2)
    end)
  end
end)

describe("a leaving node passes on the state of a child whose `terminate` hangs", function()
  local function setup()
    local counter = {}
    function counter.start() return phub.gen_server.start_link(counter) end
    function counter.init()
      phub.process.trap_exit(true)
      return { n = 0 }
    end
    function counter.handle_call(state, by)
      state.n = state.n + by
      return state.n
    end
    function counter.terminate()
      if counter.hangs then phub.process.sleep(math.huge) end
    end
    package.loaded.counter = counter
    assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration.cold_swap { handover = true } })
  end

  for _, is_drained in ipairs { false, true } do
    it(is_drained and "since a drain" or "in the leave", function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup, timeout = 2 * SHUTDOWN_TIMEOUT_MS }
      cluster[1]:run(function()
        assert(phub.call("h", { id = "c", start = { "counter", "start" }, shutdown = "infinity" }, 7))
        assert(phub.migrate_child("h", "c", phub.node.self()))
        package.loaded.counter.hangs = true
        if is_drained then assert(phub.drain("h", { timeout = 100 })) end
      end)
      cluster[1]:stop()
      assert.equal(7, cluster[2]:run(function() return phub.call("h", "c", 0) end))
    end)
  end
end)
