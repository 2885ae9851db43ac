-- Concurrency and retries for finds. The work runs in processes of its own, so the caller's mailbox stays untouched.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local future = require "phub.future"

local task = {}

local SLICE_MS = 1
local PAUSES = backoff(1, 250)
local FINAL = { invalid_argument = true, not_supported = true, older_state = true, ruined = true, too_large = true }

---@param deadline number
---@return number ms
function task.left(deadline) return math.max(deadline - core.now(), 0) end

--- phub's own code is not preempted, so a long loop calls the result of this function, which yields now and then.
---@return fun()
function task.pacer()
  local began = core.now()
  return function()
    if core.now() - began < SLICE_MS then return end
    core.yield()
    began = core.now()
  end
end

--- Calls `fn`, and completes the future with its value or its error, whether that is returned or raised.
---@param result phub.future.object
---@param fn function
---@param ... any
function task.complete(result, fn, ...)
  local ok, value, err = pcall(fn, ...)
  if not ok then err = type(value) == "table" and value or core.error("exit", tostring(value)) end
  if err then result:reject(err) else result:resolve(value) end
end

--- The same in a new process.
---@param fn function
---@param ... any
---@return phub.future.object
function task.spawn(fn, ...)
  local result, args = future.new(), table.pack(...)
  core.spawn(function() task.complete(result, fn, table.unpack(args, 1, args.n)) end)
  return result
end

--- True for an error that no retry can avoid.
---@param err phub.error
---@return boolean
function task.is_final(err) return FINAL[err.code] or false end

--- Repeats an attempt until it has a result. A timeout of the last attempt does not hide the cause of earlier failures.
---@generic T
---@param deadline number
---@param attempt fun(): T?, phub.error?
---@return T?, phub.error?
function task.retry(deadline, attempt)
  local pause, cause = PAUSES.first, nil
  repeat
    local value, err = attempt()
    if not err or task.is_final(err) then return value, err end
    if not cause or task.left(deadline) > 0 then cause = err end
    core.sleep(math.min(pause, task.left(deadline)))
    pause = PAUSES:after(pause)
  until task.left(deadline) == 0
  return nil, cause
end

return task
