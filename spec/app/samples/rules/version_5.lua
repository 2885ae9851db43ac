-- Written by 0.11.0: a journal of version 5, which is no rule. Under older rules, the cast would leave after the sleep.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()
local Relay = actor("relay", {})

function Relay.forward(_, line) case.log(line) end

function Case.tasks.run()
  case.log "began"
  Relay(1, { cast = true }):forward "arrived"
  process.sleep(case.MINUTE)
  if actor "log"(1):last() == "arrived" then case.finish() end
end
