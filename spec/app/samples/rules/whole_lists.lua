-- Written by 0.9.0. A list has the first 100 rows.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare { rows = { items = {} } }

function Case.run()
  for i = 1, 101 do actor.rows "items":append(i) end
  case.log(#actor.rows "items":list())
  process.sleep(case.MINUTE)
  case.finish()
end
