-- Random programs of timers, pipes and TCP streams observe the same with phub.luv as with luv.
-- PHUB_SPEC_SEED sets the first seed, and PHUB_SPEC_SEEDS their number.
local programs = require "spec.loops.luv_programs"
local size = require "spec.support.size"

local FIRST = require "spec.support.seed"
local COUNT = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(100, 1000)

describe("a random program", function()
  it("gets the same results and bytes from phub.luv as from luv", function()
    for seed = FIRST, FIRST + COUNT - 1 do
      local expected = programs.with_luv(seed)
      assert.is_nil(expected.hangs, "PHUB_SPEC_SEED=" .. seed)
      assert.same(expected, programs.with_phub(seed), "PHUB_SPEC_SEED=" .. seed)
    end
  end)
end)
