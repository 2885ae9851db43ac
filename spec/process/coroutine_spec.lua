-- coroutine.*, pcall and xpcall, which phub replaces: programs cannot tell them from Lua's own, nor that
-- they are preempted.
local wanderer = require "spec.support.wanderer"
local SLOWER = require "spec.support.slower"

local FIRST = require "spec.support.seed"
local LAST = FIRST + math.max(5, 60 // SLOWER) - 1
local SPIN = 20000 -- a program takes several slices then

describe("random programs of coroutines, errors and <close> variables", function()
  it("do under phub, preempted again and again, what they do in plain Lua", function()
    assert.is_nil(package.loaded["phub.core"]) -- it would have replaced them
    local plain = {}
    for seed = FIRST, LAST do plain[seed] = wanderer(seed, 0) end
    local phub = require "phub"
    phub.run(function()
      phub.process.spawn_link(function() while true do phub.process.yield() end end)
      for seed = FIRST, LAST do assert.equal(plain[seed], wanderer(seed, SPIN), "seed " .. seed) end
    end)
  end)
end)
