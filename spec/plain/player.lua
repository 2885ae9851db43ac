-- player.lua FIRST LAST FOLDER: plays these seeds, and writes the lines of report.lua. main.lua runs it as an OS
-- process of its own, because a node that crashes or spins takes that process with it.
local plans = require "spec.plain.plan"
local report = require "spec.plain.report"
local Run = require "spec.plain.run"
local settings = require "spec.plain.settings"

io.stdout:setvbuf(settings.is_traced and "line" or "full")
for seed = tonumber(arg[1]), tonumber(arg[2]) do
  report.begin_seed(seed)
  local plan = plans.draw(seed, settings.skipped)
  report.trace("%s", report.show(plan))
  local ok, problem = pcall(Run.play, plan, ("%s/%d"):format(arg[3], seed), settings.is_traced)
  if not ok then report.fail("%s", problem) end
  report.end_seed()
end
os.exit(true)
