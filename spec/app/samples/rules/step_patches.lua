-- Written by 0.9.0. A replay does not get what a step has assigned to a variable.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.tasks.run()
  local has_run = false
  process.sleep(case.MINUTE)
  actor.step("assign", function() has_run = true end)
  process.sleep(10 * case.MINUTE)
  if not has_run then case.finish() end
end
