-- Written by 0.9.0. A spawned process sends a POST without a key.
local case = require "case"
local future = require "phub.future"
local http = require "phub.http"
local process = require "phub.process"

local Case = case.declare()

function Case.run()
  case.log "begun"
  process.sleep(case.MINUTE)
  local answer = future.new()
  process.spawn(function() answer:resolve(http.request { url = "https://mail.test/", body = "hello" } or false) end)
  if answer:await() then case.finish() end
end
