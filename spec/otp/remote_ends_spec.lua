-- Calls, stops and timers give the same results for a process of another node as for a local one.
local testing = require "phub.testing"
local phub = require "phub"

local gen_server, process = phub.gen_server, phub.process

-- On each node.
local function setup()
  local server = { calls = 0 }
  function server.start() return gen_server.start_link(server) end
  function server.init() return {} end
  function server.handle_cast(_, ms) process.sleep(ms) end
  function server.handle_call(_, reason)
    server.calls = server.calls + 1
    process.exit(reason)
  end
  package.loaded.server = server
  assert(phub.start_link { hub_id = "h" })
end

local function start_server() return assert(gen_server.start(package.loaded.server)) end

local function call(dest, reason)
  local _, err = gen_server.call(dest, reason)
  return { err.code, err.reason }
end

for _, reason in ipairs { "other", "noproc" } do
  describe("a server that exits with the reason " .. reason, function()
    it("fails its call with that reason on every node", function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      for caller = 1, 2 do
        assert.same({ "exit", reason }, cluster[caller]:run(call, cluster[1]:run(start_server), reason))
      end
    end)

    it("gets a call by id from another node once", function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      cluster[1]:run(function()
        assert(phub.start_child("h", { id = "a", start = { "server", "start" } }, { awaitable = true }):await())
        assert(phub.migrate_child("h", "a", phub.node.self()))
      end)
      cluster:settle()
      local result = cluster[2]:run(call, { hub = "h", child = "a" }, reason)
      assert.equal(1, cluster[1]:run(function() return package.loaded.server.calls end))
      assert.same({ "exit", reason }, result)
    end)
  end)
end

describe("gen_server.stop from another node", function()
  for _, casts in ipairs { 10, 20000 } do
    it(("waits for a server with %d unread casts"):format(casts), function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      local function stop(pid, count)
        assert(gen_server.cast(pid, 1000))
        for _ = 1, count do gen_server.cast(pid, 0, 0) end
        process.sleep(100)
        return gen_server.stop(pid)
      end
      assert.same({ true }, { cluster[2]:run(stop, cluster[1]:run(start_server), casts) })
    end)
  end
end)

describe("a timer for a name on another node", function()
  for _, restarts in ipairs { false, true } do
    it("fires " .. (restarts and "after a restart of that node" or "there"), function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      cluster[1]:run(function(node) assert(process.send_after(30000, { "alarm", node }, "ring")) end, cluster[2].name)
      if restarts then
        cluster[2]:kill()
        cluster[2]:start()
      end
      cluster:settle()
      assert.equal("ring", cluster[2]:run(function()
        assert(process.register "alarm")
        return (process.receive(35000))
      end))
    end)
  end
end)
