-- Written by 0.9.0. An error quotes the wrong text.
local case = require "case"
local json = require "phub.json"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  case.log(select(2, json.decode '{"a" sesame}').message)
  process.sleep(case.MINUTE)
  case.finish()
end
