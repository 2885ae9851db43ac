-- `make moves`: plays random histories of graceful moves, and judges them. See doc/dev/testing.md.
local first_seed = require "spec.support.seed"
local settings = require "spec.moves.settings"
local workspace = require "spec.support.workspace"

local CPU_SECONDS = os.getenv "LD_PRELOAD" and 600 or 120 -- for a seed, with and without a sanitizer
local PLAYER = arg[0]:gsub("main%.lua$", "player.lua")

--- Each seed has an OS process of its own, so that a crash costs no other seed.
local function passes(seed)
  local folder <close> = workspace.new()
  local limits = ("ulimit -c 0; ulimit -t %d"):format(CPU_SECONDS)
  local ok, how, status = os.execute(("%s; exec %q %q %d %q"):format(limits, arg[-1], PLAYER, seed, folder.path))
  if ok then return true end
  print(("FAILED seed %d (%s %d)"):format(seed, how, status))
  print(("  PHUB_SPEC_SEED=%d make moves TRACE=1%s"):format(seed, settings.skip and " SKIP=" .. settings.skip or ""))
  return false
end

io.stdout:setvbuf "line"
local failed, last_seed = 0, first_seed + settings.seeds - 1
for seed = first_seed, last_seed do
  if not passes(seed) then failed = failed + 1 end
end
print(("seeds %d to %d"):format(first_seed, last_seed))
print(("%d passed, %d failed"):format(settings.seeds - failed, failed))
os.exit(failed == 0)
