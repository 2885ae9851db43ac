-- A function for process.offload that measures and logs.
local work = require "phub.meter".counter "work_total"

return { count = function()
  require "phub.log".info "counting"
  work:add(1)
  return "counted"
end }
