-- Seeds math.random for a random test. The test's log names the seed.
return function()
  local seed = require "spec.support.seed"
  print("# PHUB_SPEC_SEED=" .. seed)
  math.randomseed(seed)
end
