-- Written by 0.4.0. The sleep has only a note, and keeps its due time.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

function Case.tasks.run()
  local began = actor.step("time", function() return os.time() end)
  process.sleep(10 * case.MINUTE)
  local ended = actor.step("time", function() return os.time() end)
  if ended - began == 600 or ended - began == 601 then case.finish() end
end
