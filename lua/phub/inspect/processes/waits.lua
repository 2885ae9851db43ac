-- What a local process is blocked in: a call, or the await of a future.async, whose function may be blocked in turn.
local async = require "phub.internal.async"
local core = require "phub.core"

local waits = {}

local MAX_DEPTH = 8 -- functions may await each other in a cycle

---@param pid phub.pid
---@param depth integer
---@return phub.why.call?
local function find(pid, depth)
  local worker, ms = core.awaited_worker(pid)
  local job = worker and async.job_of(worker)
  if not job then return core.pending_call(pid) end
  return {
    ms = ms, process = core.text(worker), node = core.node_self(), async = async.describe(job),
    inner = depth < MAX_DEPTH and find(worker, depth + 1) or nil,
  }
end

---@param pid phub.pid
---@return phub.why.call?
function waits.of(pid) return find(pid, 1) end

--- What follows "waits for", if the wait is for a function.
---@param call phub.why.call
---@return string
function waits.text(call)
  if call.child then return ("the reply of child %s of hub %s"):format(call.child, call.hub) end
  if not call.async then return "the reply of " .. (call.process or "a process") end
  local text = ("%s (%s)"):format(call.process, call.async)
  return call.inner and ("%s, which waits for %s"):format(text, waits.text(call.inner)) or text
end

---@param ms number
---@return string
function waits.duration_text(ms)
  return ms < 1000 and ("%d ms"):format(ms // 1) or ("%d.%d s"):format(ms // 1000, ms % 1000 // 100)
end

return waits
