-- Written by 0.9.0. Each library takes the other's empty object for a list.
local case = require "case"
local dkjson = require "dkjson"
local json = require "phub.json"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  case.log(json.encode((dkjson.decode "{}")) .. dkjson.encode((json.decode "{}")))
  process.sleep(case.MINUTE)
  case.finish()
end
