-- The program of hub.db, which release 0.10.0 has written with `write`. Do not change these files.
local phub = require "phub"
local graphs = require "spec.support.graphs"

local sample = {}

sample.SPECS = {
  graphs.spec("whole", "whole", { durable = true }),
  graphs.spec("versioned", "versioned", { durable = true, exactly_once = true }),
  graphs.spec("explicit", "explicit"),
}

function sample.open(folder)
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1, startup_confirm = true }
  assert(phub.start_link { hub_id = "graphs", storage = folder, partition_tolerance_strategy = quorum })
end

function sample.write(folder)
  sample.open(folder)
  for _, spec in ipairs(sample.SPECS) do assert(phub.call("graphs", spec, { share = true, set = "stored" })) end
  assert(phub.stop "graphs")
end

return sample
