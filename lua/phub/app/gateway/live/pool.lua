-- Serves many short jobs with few processes. Another process takes over whenever a job waits or is preempted.
local core = require "phub.core"

local BATCH = 64 -- jobs that a process serves before other processes run

---@class phub.gateway.pool
---@field add fun(job: any)
---@field wake fun()  makes up for a spawn that has failed

---@param serve fun(job: any)
---@param abort fun(job: any)  is called if the process ends during that job
---@return phub.gateway.pool
return function(serve, abort)
  local queue, first, last = {}, 1, 0
  local has_spare = false -- a process has been spawned, and has not run yet
  local Guard = { __close = function(guard)
    if guard.job then abort(guard.job) end
  end }

  local work

  local function wake()
    if not has_spare and last > 0 then has_spare = core.spawn(work) ~= nil end
  end

  function work()
    has_spare = false
    local guard <close> = setmetatable({}, Guard)
    for _ = 1, BATCH do
      local job = queue[first]
      if not job then return end
      queue[first] = nil
      first = first + 1
      if first > last then first, last = 1, 0 end
      guard.job = job
      if not has_spare then wake() end
      serve(job)
      guard.job = nil
    end
  end

  local function add(job)
    queue[last + 1] = job
    last = last + 1
    if not has_spare then wake() end
  end

  return { add = add, wake = wake }
end
