-- cluster:settle waits for the starts and stops that no request waits for.
local testing = require "phub.testing"
local phub = require "phub"

local SLOW_MS = 3000

local function setup(factor)
  local server = { running = 0 }
  function server.start() return phub.gen_server.start_link(server) end
  function server.init()
    phub.process.trap_exit(true)
    if server.slow == "init" then phub.process.sleep(SLOW_MS) end
    if server.fails then error "on purpose" end
    server.running = server.running + 1
    return {}
  end
  function server.handle_call() return true end
  function server.handle_cast() error "on purpose" end
  function server.terminate()
    if server.slow == "terminate" then phub.process.sleep(SLOW_MS) end
    server.running = server.running - 1
  end
  package.loaded.server = server
  local redundancy = factor and phub.strategy.redundancy.replication { replication_factor = factor }
  assert(phub.start_link { hub_id = "h", redundancy_strategy = redundancy })
end

local function set(name, value) package.loaded.server[name] = value end
local function count_running() return package.loaded.server.running end
local function start_child() assert(phub.call("h", { id = "c", start = { "server", "start" } }, "ping")) end
local function crash_child() phub.cast("h", "c", "crash") end

describe("cluster:settle", function()
  it("waits for the restart of a child that has crashed", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    cluster[1]:run(start_child)
    cluster[1]:run(set, "slow", "init")
    cluster[1]:run(crash_child)
    cluster:settle()
    assert.equal(1, cluster[1]:run(count_running))
  end)

  it("waits for the start of a child whose node has been killed", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    cluster[1]:run(start_child)
    local holder, other = cluster[1], cluster[2]
    if holder:run(count_running) == 0 then holder, other = other, holder end
    other:run(set, "slow", "init")
    holder:kill()
    cluster:settle()
    assert.equal(1, other:run(count_running))
  end)

  it("waits for the start of a further replica", function()
    local cluster <close> = testing.cluster { nodes = 2 }
    cluster[1]:run(setup, 2)
    cluster[1]:run(start_child)
    cluster[2]:run(function()
      setup(2)
      set("slow", "init")
    end)
    cluster:settle()
    assert.equal(1, cluster[2]:run(count_running))
  end)

  it("waits for the end of a child whose stop has timed out", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    cluster[1]:run(start_child)
    cluster[1]:run(set, "slow", "terminate")
    cluster[1]:run(function() phub.stop_child("h", "c", { awaitable = true, timeout = 10 }):await() end)
    assert.equal(1, cluster[1]:run(count_running))
    cluster:settle()
    assert.equal(0, cluster[1]:run(count_running))
  end)

  it("does not wait for a child that keeps failing to start", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    cluster[1]:run(start_child)
    cluster[1]:run(set, "fails", true)
    cluster[1]:run(crash_child)
    cluster:settle()
    assert.equal(0, cluster[1]:run(count_running))
  end)
end)
