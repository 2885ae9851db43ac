-- Lets so many milliseconds pass. The pipes of OS processes are read meanwhile.
local uv = require "luv"

-- The timer repeats, because libuv before 1.45 runs a timer that is already due, and then waits for another event.
return function(ms)
  local timer, is_over = uv.new_timer(), false
  uv.update_time()
  timer:start(ms, 1, function() is_over = true end)
  while not is_over do uv.run "once" end
  timer:close()
end
