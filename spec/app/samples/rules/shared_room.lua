-- Written by 0.9.0. A small collection of a full actor makes room by itself.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare { rows = { large = { keep = 100 }, small = { keep = 100 } } }

function Case.run()
  case.log "begun"
  process.sleep(case.MINUTE)
  local large, small, megabyte = actor.rows "large", actor.rows "small", ("x"):rep(1000000)
  for _ = 1, 66 do large:append(megabyte) end
  for _ = 1, 2 do small:append(megabyte) end
  local count = small:count()
  large:clear()
  small:clear()
  if count == 1 then case.finish() end
end
