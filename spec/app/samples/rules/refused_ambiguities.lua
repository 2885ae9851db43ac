-- Written by 0.10.0. A method that a program has called sets a field of `defaults` to nil, before any effect.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare { defaults = { coupon = 10 } }

function Case.run()
  process.spawn(function() Case(2, { key = "redeem" }):redeem() end)
end

function Case:redeem()
  case.read_time()
  process.sleep(case.MINUTE)
  self.coupon = nil
  actor.after(1, "finish")
end

function Case.finish() case.finish() end
