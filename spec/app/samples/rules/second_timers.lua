-- Written by 0.9.0. A single timer replaces the schedule of the same call.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare { state = { rings = 0 } }

function Case.run()
  case.log "begun"
  process.sleep(case.MINUTE)
  actor.every(case.MINUTE, "ring")
  actor.after(1000, "ring")
  actor.after(10 * case.MINUTE, "check")
end

function Case:ring() self.rings = self.rings + 1 end

function Case:check()
  if self.rings == 1 then case.finish() end
end
