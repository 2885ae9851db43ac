-- Written by 0.9.0. A method without an effect sets more timers than an actor may have.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

local TEXT, COUNT = ("x"):rep(65000), 520

function Case.run()
  case.read_time()
  process.sleep(case.MINUTE)
  local has_set_all = pcall(function()
    for i = 1, COUNT do actor.after(case.MINUTE, "ring", i, TEXT) end
  end)
  if has_set_all then case.finish() end
  actor.delete() -- which spares their commit
end

function Case.ring() end
