-- Functions that run in a process of their own for a future: future.async, and the base of node.async.
--
-- Each has two processes. The worker runs the function. Its guard kills the worker when the owner's process ends, and
-- reports how the worker has ended. So the owner gets no message and no exit signal.
local causes = require "phub.internal.causes"
local core = require "phub.core"
local errors = require "phub.internal.error"
local program = require "phub.internal.program"

local async = {}

local UNREAD_MS = 5000 -- after which a failure is logged even though its future may still be awaited

---@class phub.async.outcome
---@field value? any
---@field err? any

---@param err any
---@return phub.error
local function raised(err)
  local is_portable = err ~= nil and core.once_pack(err, "error")
  local reason = { "error", is_portable and err or core.text(err), debug.traceback(nil, 2) }
  return errors.new("raised", "the function has raised an error", { reason = reason })
end

---@param message any
---@param ref phub.ref
---@return boolean
local function is_down(message, ref) return type(message) == "table" and message[1] == "DOWN" and message[2] == ref end

--- Runs fn in a worker, with the calling process as its guard.
---@param owner_monitor phub.ref  of the calling process
---@param fn fun(): any, any
---@return phub.async.outcome?  nil: the owner has ended
function async.guard(owner_monitor, fn)
  local outcome ---@type phub.async.outcome?
  core.trap_exit(true)
  local worker, problem = core.spawn_link(function()
    local ok, value, err = xpcall(fn, raised)
    if not ok then value, err = nil, value end
    outcome = value == nil and { err = err } or { value = value }
  end)
  if not worker then return { err = problem } end
  local message = core.receive(function(message)
    return is_down(message, owner_monitor) or type(message) == "table" and message[1] == "EXIT" and message[2] == worker
  end)
  if message[1] == "EXIT" then
    return outcome or { err = errors.new("exit", "the process ended", { reason = message[3] }) }
  end
  core.kill(worker, "kill")
  return outcome
end

-- ---- Failures that nobody reads

---@class phub.async.failure
---@field err any
---@field origin string  the call, for the log
---@field is_known? true  somebody has read it, or the log has it

---@param failure phub.async.failure
local function report(failure)
  if failure.is_known then return end
  failure.is_known = true
  local err, trace = failure.err, ""
  local has_crashed = errors.is(err) and err.code == "raised" and type(err.reason) == "table"
  if has_crashed and type(err.reason[3]) == "string" then trace = "; " .. causes.trim(err.reason[3]) end
  local text = errors.is(err) and tostring(err) or core.text(err)
  core.log(has_crashed and "error" or "warn",
    ("%s has failed, and nobody has read the error: %s%s"):format(failure.origin, text, trace))
end

-- The field `unread` of a future that has failed. It is collected with the future.
local Unread = { __gc = function(unread) report(unread.failure) end }

--- Somebody gets the error of this future, so it needs no log line.
---@param future phub.future.object
function async.note_read(future)
  local unread = rawget(future, "unread")
  if unread then unread.failure.is_known = true end
end

-- ---- Futures

---@class phub.async.job
---@field future? phub.future.object  until it is done
---@field owner phub.pid
---@field origin string

---@param job phub.async.job
---@param outcome phub.async.outcome
---@return phub.async.failure?
local function complete(job, outcome)
  local future = assert(job.future)
  job.future = nil
  if outcome.err == nil then
    future:resolve(outcome.value)
    return nil
  end
  local failure = { err = outcome.err, origin = job.origin }
  rawset(future, "unread", setmetatable({ failure = failure }, Unread))
  future:reject(outcome.err)
  return failure
end

---@param job phub.async.job
---@param fn fun(): any, any
local function guard_job(job, fn)
  local monitor, problem = core.monitor(job.owner)
  local outcome = not monitor and { err = problem } or async.guard(monitor, fn)
  if not outcome then
    job.future:reject(errors.new("exit", "the process that has asked for this future has ended", { reason = "killed" }))
    return
  end
  local failure = complete(job, outcome)
  if not failure then return end
  core.yield() -- for those who wait
  if not failure.is_known and core.alive(job.owner) then
    core.receive(function(message) return is_down(message, monitor) end, UNREAD_MS)
  end
  report(failure)
end

--- Returns the future of fn(...), which runs in a new process with copies of the arguments.
---@param name string  of the public function, for the log
---@param fn fun(...): any, any
---@param ... any
---@return phub.future.object
function async.start(name, fn, ...)
  local future, place = core.future_new(), program.place()
  local job = { future = future, owner = core.self(), origin = place and place .. ": " .. name or name }
  local pid, err = core.spawn(function(...)
    local arguments = table.pack(...)
    guard_job(job, function() return fn(table.unpack(arguments, 1, arguments.n)) end)
  end, ...)
  if pid then return future end
  local is_guarded = core.spawn(function() guard_job(job, function() return nil, err end) end)
  if not is_guarded then complete(job, { err = err }) end
  return future
end

return async
