-- Spies of luassert as steps and in actor types.

describe("a spy", function()
  it("is called as a step, and is a plain member of an actor type", function()
    local cluster <close> = require "phub.testing".cluster { nodes = 1 }
    assert.same({ 7, 1, true, "table" }, { cluster[1]:run(function()
      local actor, new_spy = require "phub.actor", require "luassert.spy".new
      local Box, step = actor("box", {}), new_spy(function() return 7 end)
      Box.helper = new_spy(function() end)
      function Box.go(_) return actor.step("seven", step) end
      actor.start()
      return Box("a"):go(), #step.calls, rawget(Box.helper, "calls") ~= nil, type(Box.helper)
    end) })
  end)
end)
