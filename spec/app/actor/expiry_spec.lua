-- Calls with a time to live, as the gateway makes them.
local actor = require "phub.actor"
local calls = require "phub.app.actor.calls"
local phub = require "phub"
local registry = require "phub.app.actor.base.registry"
local testing = require "phub.testing"

local function start()
  return testing.cluster { nodes = 2, setup = function()
    local Counter = actor("counter", { state = { n = 0 } })
    function Counter:add()
      self.n = self.n + 1
      return self.n
    end
    function Counter.compute(_)
      phub.process.sleep(100) -- the other calls arrive
      local began = phub.process.now()
      repeat until phub.process.now() > began + 60
    end
    function Counter.wait(_) phub.process.sleep(1000) end
    actor.start { cluster_size = 2 }
  end }
end

-- Calls `add` behind another method, and returns the result, or the error's code and cause.
local function add_behind(method, options)
  local def = registry.get "counter"
  actor "counter" "a":wait()
  assert(calls.invoke(def, "a", method, { n = 0 }, { cast = true }))
  local result, err = calls.invoke(def, "a", "add", { n = 0 }, options)
  return result or err.code .. " " .. err.waiting
end

describe("a call with a time to live", function()
  for _, key in ipairs { false, "k" } do
    it("is dropped on a busy node without any effect, " .. (key and "and keeps its key" or "without a key"), function()
      local c <close> = start()
      local options = { key = key or nil, ttl = 10 }
      for _, node in ipairs(c) do assert.equal("timeout overload", node:run(add_behind, "compute", options)) end
      assert.equal(1, c[1]:run(add_behind, "wait", options))
    end)
  end

  it("runs if its time is not over, and a late repetition gets its reply", function()
    local c <close> = start()
    assert.equal(1, c[1]:run(add_behind, "compute", { key = "k", ttl = 4000 }))
    assert.equal(1, c[1]:run(add_behind, "compute", { key = "k", ttl = 10 }))
  end)

  it("is never a cast, or a program's call that has timed out", function()
    local c <close> = start()
    assert.is_true(c[1]:run(add_behind, "compute", { cast = true, ttl = 10 }))
    assert.equal(3, c[1]:run(function()
      assert(not actor "counter"("a", { key = "k", timeout = 10 }):add())
      return actor "counter" "a":add()
    end))
  end)
end)
