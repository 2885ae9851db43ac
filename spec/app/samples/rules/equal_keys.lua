-- Written by 0.10.0. A method catches the error for a loop whose keys are equal.
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  pcall(function()
    for _ in pairs { [{}] = true, [{}] = true } do case.log "visited" end
  end)
  case.log "looped"
  process.sleep(case.MINUTE)
  case.finish()
end
