-- Reads: calls that a layer above answers from a child's committed state, outside the child's mailbox, as the readers
-- of actors are. A read may be repeated at will, so its code must not act, and it needs neither ticket nor receipt.
local core = require "phub.core"
local values = require "phub.once.base.values"

local reads = {}

--- By hub: returns the outcome of a call that is a read, false for any other call, and nil if the read has to be tried
--- again. To a caller's journal a read is an ordinary call, since a replay may run code in which it is no read.
---@type table<string, fun(id: string, body: string, timeout: number, sender: string, origin?: phub.once.origin): phub.once.outcome|false|nil>
reads.transports = {}

local passive = {} ---@type table<phub.pid, true>

local Process = { __close = function(self)
  if core.alive(self.pid) then core.kill(self.pid, "kill") end
  passive[self.pid] = nil
end }

--- The outcome of a read in which phub's own code has raised, for example because a record is damaged.
---@param err any
---@return phub.once.outcome
local function failure_of(err)
  local traceback = debug.traceback(nil, 2)
  core.log("error", ("a read has failed: %s\n%s"):format(core.text(err), traceback))
  local outcome = values.failure("exit", "the read has failed", { "error", values.portable(err), traceback })
  outcome.error.rolled_back, outcome.unchanged = true, true
  return outcome
end

--- Runs fn in a process of its own, which is killed after `timeout` ms or with the caller. Returns fn's outcome, a
--- failure if fn raises, or nil if there is no outcome in time.
---@param fn fun(): phub.once.outcome?
---@param timeout number
---@return phub.once.outcome?
function reads.perform(fn, timeout)
  local done, is_intercepted = core.future_new(), core.once_is_intercepted()
  core.once_intercept(false)
  local ok, pid = pcall(core.spawn_unheld, function() done:resolve { (select(2, xpcall(fn, failure_of))) } end)
  core.once_intercept(is_intercepted)
  if not ok then error(pid, 0) end
  local _ <close> = setmetatable({ pid = assert(pid) }, Process)
  local result = done:await(timeout)
  return result and result[1]
end

local function end_passive(pid, ...)
  core.once_intercept(false)
  passive[pid] = nil
  return ...
end

--- xpcall for a program's code inside `reads.perform`. A call, a send or a request raises an error. `pairs`, `next` and
--- `table.sort` work as in a callback, so that the result does not depend on the node.
---@param fn function
---@param handler function
---@return boolean, any ...
function reads.call_passively(fn, handler)
  local pid = core.self()
  core.once_begin_reader()
  passive[pid] = true
  core.once_intercept(true)
  return end_passive(pid, xpcall(fn, handler))
end

--- Raises if the calling code is that of a read.
function reads.check_may_act()
  if not passive[core.self()] then return end
  error(core.error("invalid_argument", "a reader cannot call, send or make a request: take the method out of " ..
    "the option reads"), 0)
end

return reads
