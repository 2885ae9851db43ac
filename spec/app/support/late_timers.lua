-- An overdue timer of the keys' clock usually precedes the call that wakes a sleeper. In a backlog of timers, the call
-- comes first. These functions cause that order in a simulated cluster.
local late_timers = {}

local DELAY_MS = 500 -- too short for a sleep

--- Sets all wall clocks to that of the first node, less `ms`. A sleeper's stored timer is then due later.
function late_timers.set_clocks_back(cluster, ms)
  local now = cluster[1]:run(function() return require "phub.core".wall() end)
  for _, node in ipairs(cluster) do node:set_time(math.floor(now - ms)) end
end

--- Delays the timer that a waking sleeper sets in place of such a late one.
function late_timers.delay(cluster)
  for _, node in ipairs(cluster) do
    node:run(function()
      local core = require "phub.core"
      local set_timer = core.server_noted_timer
      function core.server_noted_timer(name, ms, ...)
        if name == core.once_timer then ms = math.max(ms, DELAY_MS) end
        return set_timer(name, ms, ...)
      end
    end)
  end
end

return late_timers
