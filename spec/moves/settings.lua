-- The environment variables of `make moves`.
local plans = require "spec.moves.plan"

local function variable(name) return (os.getenv(name) or ""):match ".+" end

local settings = { skip = variable "SKIP", skipped = {}, trace = variable "TRACE" }

local seeds = variable "PHUB_SPEC_SEEDS" or (settings.trace and "1" or "100")
settings.seeds = tonumber(seeds:match "^[1-9]%d*$" or "")
if not settings.seeds then error(("PHUB_SPEC_SEEDS: a positive integer expected, got %q"):format(seeds), 0) end

for name in (settings.skip or ""):gmatch "[^,]+" do
  if not plans.can_skip(name) then error(("SKIP: no feature or step is called %q"):format(name), 0) end
  settings.skipped[name] = true
end

return settings
