-- Written by 0.9.0. A replay cancels a timer that it has just set.
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.tasks.run()
  local timer = process.send_after(60 * case.MINUTE, process.self(), "late")
  process.sleep(2 * case.MINUTE)
  local left = process.cancel_timer(timer)
  case.log "cancelled"
  process.sleep(10 * case.MINUTE)
  if left > 59 * case.MINUTE then case.finish() end
end
