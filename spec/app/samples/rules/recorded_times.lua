-- Written by 0.4.0. The time after a call is a note on that call.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.tasks.run()
  actor.step("pause", function() process.sleep(100) end)
  case.log(actor.now())
  process.sleep(10 * case.MINUTE)
  case.finish()
end
