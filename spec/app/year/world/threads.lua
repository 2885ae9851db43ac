-- Threads of the test in simulated time. They play the clients, the operator and the faults, and outlive the nodes.

---@class year.thread
---@field coroutine thread
---@field deadline number
---@field condition? fun(): any
---@field is_over? boolean

---@class year.threads
---@field list year.thread[]
---@field now fun(): number
local Threads = {}
Threads.__index = Threads

---@param now fun(): number
---@return year.threads
function Threads.new(now) return setmetatable({ list = {}, now = now }, Threads) end

---@return year.thread
function Threads:spawn(fn)
  local thread = { coroutine = coroutine.create(fn), deadline = 0 }
  table.insert(self.list, thread)
  return thread
end

--- In a thread: waits for the condition, or for so many ms. Returns the condition's value.
---@param condition fun(): any  may depend on other threads and on requests from nodes, but not on the time
---@param ms? number
function Threads:await(condition, ms)
  if not condition() then coroutine.yield(self.now() + (ms or math.huge), condition) end
  return condition()
end

function Threads:sleep(ms) coroutine.yield(self.now() + ms) end

--- Ends the calling thread.
function Threads.exit() coroutine.yield() end

---@param thread year.thread  not the calling one
function Threads.cancel(thread)
  thread.is_over = true
  assert(coroutine.close(thread.coroutine))
end

local function resume(thread)
  local ok, result, condition = coroutine.resume(thread.coroutine)
  if not ok then error(debug.traceback(thread.coroutine, result), 0) end
  thread.deadline = result
  thread.condition = condition
  if not result or coroutine.status(thread.coroutine) == "dead" then Threads.cancel(thread) end
end

--- Runs threads until all of them wait.
---@return number  the earliest deadline
function Threads:run()
  local waiting, earliest, has_run, now = {}, math.huge, false, self.now()
  for _, thread in ipairs(self.list) do
    if not thread.is_over and (thread.deadline <= now or thread.condition and thread.condition()) then
      resume(thread)
      has_run = true
    end
    if not thread.is_over then
      table.insert(waiting, thread)
      earliest = math.min(earliest, thread.deadline)
    end
  end
  self.list = waiting
  if has_run then return self:run() end
  return earliest
end

return Threads
