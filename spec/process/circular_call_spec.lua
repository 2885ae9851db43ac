-- Servers that call each other in a circle.
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = require "phub.process"

describe("a call to a process that waits for the caller", function()
  -- A server that passes a list of pids on: it calls the first one with the rest.
  local passes = {
    init = function(timeout) return timeout end,
    handle_call = function(timeout, pids)
      if #pids == 0 then return "the end" end
      local reply, err = gen_server.call(pids[1], table.move(pids, 2, #pids, 1, {}), timeout)
      return reply or { code = err.code, message = err.message }
    end,
  }

  it("is no timeout, but names all that wait for each other", inside(function()
    for n = 2, 4 do
      local pids = {}
      for i = 1, n do pids[i] = assert(gen_server.start(passes, i == 1 and 20 or 10000)) end
      local way = { table.unpack(pids, 2) }
      way[n] = pids[1]
      local err = gen_server.call(pids[1], way)
      assert.equal("circular_call", err.code)
      for i = 1, n do pids[i] = tostring(pids[i]) end
      assert.equal("these processes wait for each other's replies: " .. table.concat(pids, ", "), err.message)
    end
  end))

  it("is an ordinary timeout where somebody only takes long", inside(function()
    local waits = { init = function() return {} end, handle_call = function() process.receive() end }
    local busy = assert(gen_server.start(waits))
    local pid = assert(gen_server.start(passes, 20))
    assert.equal("timeout", gen_server.call(pid, { busy }).code)
    process.kill(busy, "kill")
  end))

  it("may still be answered, when the other one's time is over first", inside(function()
    local first, second = assert(gen_server.start(passes, 20)), assert(gen_server.start(passes, 10000))
    process.spawn(gen_server.call, first, { second, first })
    process.yield()
    assert.equal("the end", gen_server.call(first, {}))
    assert.equal("the end", gen_server.call(second, {}))
  end))

  it("names the children, and is logged if there is no time limit", function()
    local p = os_process.lua [[
      local phub = require "phub"
      package.loaded.pair = { start = function(other)
        return phub.gen_server.start_link { init = function() return {} end,
          handle_call = function() return phub.call("shop", other, "go on", math.huge) end }
      end }
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "shop" })
        local specs = { { id = "order", start = { "pair", "start", { "customer" } }, shutdown = 100 },
          { id = "customer", start = { "pair", "start", { "order" } }, shutdown = 100 } }
        hub:start_children(specs, { awaitable = true }):await()
        print(select(2, hub:call("order", "go on", 20)).code)
        phub.process.wait_fd(0, "r")
      end) ]]
    p:expect_error("wait for each other's replies: <[^>]+> %(child customer of hub shop%), "
      .. "<[^>]+> %(child order of hub shop%)\n")
    p:close_stdin()
    assert.same({ code = 0 }, p:wait())
    assert.equal("timeout\n", p.out)
  end)

  for how, dest in pairs { name = "other", id = "{ hub = 'shop', child = other }" } do
    it("is logged if it is a stop by " .. how, function()
      local p = os_process.lua(([[
        local phub = require "phub"
        local pair = { init = function(other) return other end }
        function pair.start(id, other) return phub.gen_server.start_link(pair, other, { name = id }) end
        function pair.handle_cast(other)
          phub.process.yield()
          phub.gen_server.stop(%s)
        end
        package.loaded.pair = pair
        phub.run(function()
          local hub = assert(phub.start_link { hub_id = "shop" })
          local specs = { { id = "a", start = { "pair", "start", { "a", "b" } } },
            { id = "b", start = { "pair", "start", { "b", "a" } } } }
          hub:start_children(specs, { awaitable = true }):await()
          hub:cast("a", "stop the other")
          hub:cast("b", "stop the other")
          print(select(2, hub:call("a", "answer", 20)).code)
          phub.process.wait_fd(0, "r")
          phub.process.kill(hub:get_pid "a", "kill")
        end) ]]):format(dest))
      p:expect_error "without a time limit these processes wait for each other's replies"
      p:close_stdin()
      assert.same({ code = 0 }, p:wait())
      assert.equal("timeout\n", p.out)
    end)
  end
end)
