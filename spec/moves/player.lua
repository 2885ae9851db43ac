-- Plays one seed, and prints the rules that it breaks: lua player.lua SEED FOLDER
local checks = require "spec.moves.checks"
local plans = require "spec.moves.plan"
local Run = require "spec.moves.run"
local settings = require "spec.moves.settings"
local show = require "spec.plain.report".show

local plan = plans.draw(tonumber(arg[1]), settings.skipped)
if settings.trace then print(show(plan)) end

local run <close> = Run.new(plan, arg[2])
local has_ended, problem = pcall(run.play, run)
local journal = run:journal()

if settings.trace then
  print(run.cluster:log())
  for _, entry in ipairs(journal) do
    local is_shown = settings.trace == "1" or not entry.child or entry.child == settings.trace
    if is_shown then print(("%9.1f %-9s %s"):format(entry.at, entry.kind, show(entry))) end
  end
end

local failures = has_ended and checks.judge(plan, journal) or { "stuck: " .. tostring(problem) }
for _, failure in ipairs(failures) do print(failure) end
os.exit(#failures == 0, true)
