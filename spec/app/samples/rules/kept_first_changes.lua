-- Written by 0.9.0. The first method of an actor changes it, and refuses.
local case = require "case"
local process = require "phub.process"

local Case = case.declare { state = { attempts = 0 } }

function Case:try()
  case.read_time()
  process.sleep(case.MINUTE)
  self.attempts = self.attempts + 1
  return nil, "closed"
end

function Case:count() return self.attempts end

function Case.run()
  Case(2):try()
  if Case(2):count() == 0 then case.finish() end
end
