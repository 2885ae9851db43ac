-- Written by 0.9.0. A decoded object loses its null member.
local case = require "case"
local json = require "phub.json"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  case.log(json.encode((json.decode '{"a":null,"b":1}')))
  process.sleep(case.MINUTE)
  case.finish()
end
