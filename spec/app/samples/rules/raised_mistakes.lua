-- Written by 0.9.0. A method subscribes to a topic.
local case = require "case"
local process = require "phub.process"
local topic = require "phub.topic"

local Case = case.declare()

function Case.run()
  topic.subscribe "news"
  case.log "subscribed"
  process.sleep(case.MINUTE)
  case.finish()
end
