-- Written by 0.10.0. The `where` of a find is a map, also after the sleep, and inside a step.
local actor = require "phub.actor"
local case = require "case"
local process = require "phub.process"

local Case = case.declare()

local Lot = actor("lot", {})

function Lot:put(status) self.status = status end

local function count_open() return assert(Lot.count { where = { status = "open" } }) end

function Case.tasks.run()
  assert(Lot "lamp":put "open")
  assert(Lot "vase":put "sold")
  case.log(assert(Lot.find { where = { status = "open" } })[1].name)
  process.sleep(case.MINUTE)
  assert(#assert(Lot.find { where = { status = "open" } }) == 1)
  assert(actor.step("count", count_open) == 1)
  case.finish()
end
