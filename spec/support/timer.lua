-- Asserts that something ends before a later timer of the same node, however slow the machine is.
-- The timer is a series of short sleeps, so a stall of the node delays it instead of making it due.
local process = require "phub.process"

local STEP_MS = 20

---@param ms integer
---@return fun(): boolean is_before_timer  also cancels the timer
return function(ms)
  local pid = process.spawn(function()
    for _ = 1, ms // STEP_MS do process.sleep(STEP_MS) end
  end)
  return function()
    local is_running = process.alive(pid)
    process.kill(pid, "kill")
    return is_running
  end
end
