-- Makes wall clocks wrong.
local clocks = {}

--- Moves a node's clock by `offset` for so many ms. False if it is wrong already.
---@param event year.event
---@param node integer
---@param offset integer
---@param ms number
---@return boolean
function clocks.step(event, node, offset, ms)
  local site, faults, subject = event.site, event.faults, "clock " .. node
  if not faults:begin { subject = subject } then return false end
  local right_at = event:now() + ms + math.max(offset, 0)
  faults.clocks_right_at = math.max(faults.clocks_right_at or 0, right_at)
  table.insert(faults.clock_steps, { began = event:now(), right_at = right_at, offset = offset })
  site.cluster[node]:set_time(site.FIRST_TIME + event:now() + offset)
  event:sleep(ms)
  site.cluster[node]:set_time(site.FIRST_TIME + event:now())
  faults:finish(subject)
  return true
end

return clocks
