-- skip: valgrind (a cluster's heartbeats would be late); also: thread
-- Random links, monitors and signals, on one node and between two, against a model (spec.support.puppets).
--
-- PHUB_SPEC_SEED=n begins with that seed.
-- timeout: 300
local cluster = require "spec.support.cluster"
local inside = require "spec.support.inside"
local puppets = require "spec.support.puppets"

local SEED = require "spec.support.seed"

describe("processes that are linked and monitored end, and hear of it, as the model has it", function()
  it("on one node", inside(function()
    for i = 1, 150 do puppets.play(nil, SEED + i, 40) end
  end))

  it("on two nodes", function()
    local c = cluster.start(2, { hub = false })
    finally(function() c:stop() end)
    c:settle()
    c[2]:eval [[ require "spec.support.puppets".serve() ]]
    c[1]:eval_within(120000, [[
      local there, seed = ...
      for i = 1, 40 do require "spec.support.puppets".play(there, seed + i, 40) end ]], c[2].name, SEED)
  end)
end)
