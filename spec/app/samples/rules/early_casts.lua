-- Written by 0.10.0. A task's cast stays with it during a sleep.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()
local Relay = actor("relay", {})

function Relay.forward(_, line) case.log(line) end

function Case.tasks.run()
  Relay(1, { cast = true }):forward "arrived"
  process.sleep(case.MINUTE)
  if actor "log"(1):last() == "" then Relay(1, { cast = true }):forward "finished" end
end
