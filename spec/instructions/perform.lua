-- perform.lua NAME: performs one of the operations. main.lua runs this program under callgrind, which writes a profile
-- at each call of the C library's difftime. phub has no use for that function, so it marks the part that counts.
local phub = require "phub"
local testing = require "phub.testing"

local function mark() os.difftime(0, 0) end

local function start_hub() assert(phub.start_link { hub_id = "h" }) end

local function run_marked(run, count, prepared)
  collectgarbage()
  mark()
  run(count, prepared)
  collectgarbage() -- the garbage is a part of the cost
  mark()
end

for _, operation in ipairs(require "spec.instructions.operations") do
  if operation.name == arg[1] then
    local cluster <close> = testing.cluster { nodes = operation.nodes, seed = 1, setup = start_hub }
    local prepared = operation.prepare and cluster[1]:run(operation.prepare, operation.count)
    cluster:settle()
    cluster[1]:run(run_marked, operation.run, operation.count, prepared)
  end
end
