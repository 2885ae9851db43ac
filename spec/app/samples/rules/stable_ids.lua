-- Written by 0.9.0. The id of a task is random.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  case.log(actor.task "idle")
  process.sleep(case.MINUTE)
  case.finish()
end

function Case.tasks.idle() end
