-- Promise 2: nodes are killed, started again, stopped, paused, added and cut off from each other at random while
-- children start and stop; once it is quiet, what was answered is what runs, once, and answers on every node, and all
-- views and registries are equal.
--
-- PHUB_SPEC_SEED=n begins with that seed; the deeds of a failed round are printed with it.
-- timeout: 400
local Storm = require "spec.support.storm"
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local ROUNDS = os.getenv "PHUB_SPEC_FULL" and 20 or 2
local STEPS = 60
local SEED = require "spec.support.seed"

describe("a cluster in a storm of failures", function()
  local c

  after_each(function()
    for _, node in ipairs(c or {}) do node.process:signal "cont" end
    if c then c:stop() end
    os_process.finish()
  end)

  for i = 0, ROUNDS - 1 do
    it("ends with what was answered, once, and equal registries (" .. i + 1 .. ")", function()
      math.randomseed(SEED + i)
      c = cluster.start(3, { node = Storm.NODE })
      tally.hubs(c)
      Storm.new(c):tell(function(storm)
        storm:note("seed %d", SEED + i)
        storm:rage(STEPS)
        storm:quiet()
      end)
      c:stop()
    end)
  end
end)
