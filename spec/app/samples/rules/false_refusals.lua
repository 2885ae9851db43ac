-- Written by 0.9.0. A method returns false and a reason.
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.ask()
  case.read_time()
  process.sleep(case.MINUTE)
  return false, "closed"
end

function Case.run()
  if Case(2):ask() == false then case.finish() end
end
