-- A wait that ends leaves nothing behind, and no wait outlives what should answer it.
local phub = require "phub"
local inside = require "spec.support.inside"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"
local future, process = phub.future, phub.process

describe("node.connect", function()
  after_each(os_process.finish)

  it("returns at whichever moment of node.stop it is called", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local node, process = phub.node, phub.process
      phub.run(function()
        for _ = 1, 3 do
          assert(node.start { name = "stopping@127.0.0.1", listen = "127.0.0.1:0" })
          local calls, is_stopped = {}, false
          process.spawn(function()
            while not is_stopped do
              local call = phub.future.new()
              table.insert(calls, call)
              process.spawn(function() call:resolve(node.connect(node.self())) end)
              process.yield()
            end
          end)
          assert(node.stop())
          is_stopped = true
          assert(phub.future.all(calls))
        end
      end)]]
    assert.same({ code = 0 }, p:wait())
    logs.assert_empty(p.errors)
  end)
end)

describe("a future", function()
  it("forgets killed waiters, and wakes the others in order", inside(function()
    local open, woken, expected = future.new(), {}, {}
    for i = 1, 2000 do
      local pid = process.spawn(function()
        open:await()
        table.insert(woken, i)
      end)
      process.yield()
      if i % 100 == 0 then table.insert(expected, i) else process.kill(pid, "kill") end
    end
    assert.is_true(#open.waiters <= 3 * #expected, #open.waiters)
    open:resolve(true)
    inside.soon(function() return #woken >= #expected end)
    assert.same(expected, woken)
  end))
end)
