-- Seeds math.random for a random test: with PHUB_SPEC_SEED, or else with a fresh seed. The test's log names the seed.
return function()
  local seed = math.tointeger(os.getenv "PHUB_SPEC_SEED" or math.random(1 << 28))
  print("# PHUB_SPEC_SEED=" .. seed)
  math.randomseed(seed)
end
